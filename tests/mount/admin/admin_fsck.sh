# veristore-admin fsck, dump and repair: a clean store, one in use, damaged data,
# damaged names, missing files; what is saved is what was there.
. "$(dirname "$0")/../lib.sh"
need strace

tree() # DIR
{
	(cd "$1" && find . -name lost+found -prune -o -printf '%P|%y|%m|%U|%G|%s|%n|%T@|%l\n' | sort &&
		find . -type f -print0 | sort -z | xargs -0 -r sha256sum)
}

# admin STATUS TEXT ARGS...: veristore-admin ends with STATUS and says TEXT
admin()
{
	local want=$1 text=$2 rc
	shift 2
	timeout 300 veristore-admin "$@" >"$T/out" 2>&1 </dev/null
	rc=$?
	[ $rc = "$want" ] || fail "status $rc instead of $want: $* ($(cat "$T/out"))"
	grep -qF -- "$text" "$T/out" || fail "\"$text\" is not in: $(cat "$T/out") ($*)"
}

sums()
{
	(cd "$1" && find . -type f ! -name 'veristore.*' -exec sha256sum {} + | sort)
}

# flip FILE OFFSET
flip()
{
	printf '\x5a\xa5' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none
}

# show DIR: the tree of the store in DIR, to $T/is
show()
{
	local data=$DATA
	DATA=$1
	vs_mount
	tree "$MNT" >"$T/is" 2>"$T/read.err"
	vs_unmount
	DATA=$data
}

# saved DIR: the store in DIR is sound, and all of it is there
saved()
{
	admin 0 clean fsck "$1"
	show "$1"
	diff "$T/was" "$T/is" >"$T/diff" || fail "saved otherwise: $(head -n 20 "$T/diff")"
}

vs_mount segment=4M
for i in $(seq 300); do
	mkdir -p "$MNT/d/$((i % 17))"
	head -c $((i * 100)) /dev/urandom >"$MNT/d/$((i % 17))/$i"
done
yes 'a line that is easy to find' | head -c 300000 >"$MNT/d/marked"
ln "$MNT/d/1/1" "$MNT/d/2/link"
admin 2 'in use' fsck "$DATA"
admin 2 'in use' repair "$DATA" "$T/no"
rm -rf "$T/no"
vs_kill
sums "$DATA" >"$T/before"
admin 0 clean fsck "$DATA"
admin 0 'root page' dump "$DATA"
admin 0 'txn' dump "$DATA" segment 00000000
admin 4 'no such file' dump "$T/nowhere"
admin 4 'no such file' fsck "$T/nowhere"
sums "$DATA" | diff "$T/before" - || fail "looking changed the store"
vs_mount
tree "$MNT" >"$T/was"
vs_unmount
admin 0 clean fsck --repair "$DATA"
[ -e "$DATA/veristore.fsck" ] || fail "no report was kept"

# --- files that are missing: the tree has it all
cp -r "$DATA" "$T/c1"
rm "$T/c1/super"
timeout 60 veristore "$T/c1" "$MNT" >"$T/out" 2>&1 && fail "started without a superblock"
grep -q 'veristore-admin repair' "$T/out" || fail "no advice: $(cat "$T/out")"
admin 3 'veristore-admin repair' fsck "$T/c1"
admin 3 'no superblock is valid' repair "$T/c1" "$T/r1"
grep -q 'no superblock is valid' "$T/r1/veristore.fsck" || fail "the report does not say it"
saved "$T/r1"
admin 3 'holds a store already' repair "$T/c1" "$T/r1"
cp -r "$DATA" "$T/c2"
rm "$T/c2"/segments.*
admin 3 'veristore-admin repair' fsck "$T/c2"
admin 0 'the state as of index' repair "$T/c2" "$T/r2"
saved "$T/r2"

# --- names: what is saved is as it was
cp -r "$DATA" "$T/c3"
root=$(veristore-admin dump "$DATA" | sed -n 's/.*root page \([0-9]*\),.*/\1/p' | tail -n1)
leaf=$(veristore-admin dump "$DATA" page "$root" | sed -n 's/.*-> page \([0-9]*\) .*/\1/p' | tail -n1)
[ -n "$leaf" ] || fail "no leaf below page $root"
flip "$T/c3/tree" $((leaf * 16384 + 9000))
admin 3 'damaged' fsck "$T/c3"
admin 3 'of level 0 is damaged' dump "$T/c3"
# It is killed just before it checks the files, which is when it asks for its group.
strace -f -o /dev/null -e trace=getegid -e inject=getegid:signal=KILL veristore-admin repair "$T/c3" "$T/r3" >"$T/out" 2>&1
timeout 60 veristore "$T/r3" "$MNT" >"$T/out" 2>&1 && fail "an interrupted repair was mounted"
grep -q 'repair into the data directory was interrupted' "$T/out" || fail "no advice: $(cat "$T/out")"
admin 3 'could not be saved' repair "$T/c3" "$T/r3"
admin 3 'damaged file: ' fsck "$T/r3"
show "$T/r3"
grep '^[0-9a-f]\{64\} ' "$T/is" | cut -d' ' -f1 | sort >"$T/sums"
grep '^[0-9a-f]\{64\} ' "$T/was" | cut -d' ' -f1 | sort >"$T/old"
comm -13 "$T/old" "$T/sums" | grep -q . && fail "a file was saved that never was"
[ -s "$T/sums" ] || fail "no file can be read: $(head -n 5 "$T/read.err")"
# that page had places of data: the names are all there, and what is lost does not read as zeros
[ "$(grep -c '|f|' "$T/is")" = "$(grep -c '|f|' "$T/was")" ] || fail "names are missing"
grep -v 'Input/output error' "$T/read.err" | grep -q . && fail "$(head -n 5 "$T/read.err")"

# --- data
at=$(grep -abo 'a line that is easy to find' "$DATA"/log/* | sed -n 5000p | cut -d: -f1,2)
[ -n "$at" ] || fail "the data is not in the log"
flip "${at%:*}" "${at##*:}"
admin 3 'damaged file: d/marked' fsck "$DATA"
admin 3 'damaged file: d/marked' repair "$DATA" "$T/r4"
show "$T/r4"
grep -q marked "$T/read.err" || fail "damaged data was read"
grep -v '  ./d/marked$' "$T/was" | diff - "$T/is" >"$T/diff" || fail "beside it: $(head "$T/diff")"

# bad_blocks DIR: print the blocks of d/marked that the store in DIR does not return as they were
bad_blocks()
{
	local DATA=$1 n
	vs_mount
	for n in $(seq 0 73); do
		dd if="$MNT/d/marked" bs=4096 skip="$n" count=1 status=none 2>/dev/null |
			cmp -s - <(dd if="$T/marked" bs=4096 skip="$n" count=1 status=none) || echo "$n"
	done
	vs_unmount
}

# A copy of the store leaves out a damaged chunk as a whole, so its intact blocks need their own.
yes 'a line that is easy to find' | head -c 300000 >"$T/marked"
admin 3 'd/marked' -s "$T/r4" backup "$T/backup4"
admin 3 '' restore "$T/backup4" "$T/b4"
[ "$(bad_blocks "$T/b4")" = 34 ] || fail "a backup lacks the blocks $(bad_blocks "$T/b4" | xargs)"
vs_mount
dd if="$T/marked" of="$MNT/d/marked" bs=4096 skip=34 seek=34 count=1 conv=notrunc status=none
vs_unmount
admin 3 'damaged file: d/marked' fsck "$DATA"
admin 0 'copied out of damaged chunks' fsck --repair "$DATA"
admin 0 clean fsck "$DATA"
[ -z "$(bad_blocks "$DATA")" ] || fail "fsck has changed the file"

# --- a record behind the checkpoint, which later ones show to have been durable
rm -r "$DATA"
vs_mount segment=4M
for name in before small after; do
	printf 'content-of-%s' $name | dd of="$MNT/$name" status=none
done
vs_kill
cp -r "$DATA" "$T/c6"
truncate -s -1 "$T"/c6/log/*
admin 3 'later changes are lost' repair "$T/c6" "$T/r6"
cp -r "$DATA" "$T/c7"
at=$(grep -abo content-of-after "$T"/c7/log/* /dev/null | cut -d: -f1,2)
flip "${at%:*}" "${at##*:}"
admin 0 'the latest changes may be lost' repair "$T/c7" "$T/r7"
at=$(grep -abo content-of-small "$DATA"/log/* /dev/null | cut -d: -f1,2)
flip "${at%:*}" "${at##*:}"
admin 3 'later changes are lost' repair "$DATA" "$T/r5"
admin 0 content-of-before -s "$T/r5" object get before
[ -z "$(veristore-admin -s "$T/r5" object get small)" ] || fail "a damaged record was applied"
