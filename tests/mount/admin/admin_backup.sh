# veristore-admin backup and restore: the whole tree comes back, with everything
# that a file system keeps; while programs write, without a daemon, in steps, with
# damage, interrupted.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"

# What a tree is, apart from the names of the mount: contents, kinds, modes, owners, times,
# links, holes, attributes.
tree() # DIR
{
	(cd "$1" && find . -path ./busy -prune -o -printf '%P|%y|%m|%U|%G|%s|%b|%n|%T@|%l\n' | sort &&
		find . -path ./busy -prune -o -type f -print0 | sort -z | xargs -0 -r sha256sum &&
		getfattr -R -h -d -m - -e hex . 2>/dev/null | grep -v '^# file: busy')
}

# admin STATUS ARGS...: veristore-admin ends with STATUS; what it says is in $T/out
admin()
{
	local want=$1 rc
	shift
	timeout 300 veristore-admin "$@" >"$T/out" 2>&1 </dev/null
	rc=$?
	[ $rc = "$want" ] || fail "status $rc instead of $want: $* ($(cat "$T/out"))"
}

# restored DIR EXPECTED: what a daemon shows on store DIR is EXPECTED
restored()
{
	local data=$DATA mnt=$MNT
	DATA=$1
	MNT=$T/restored
	mkdir -p "$MNT"
	vs_mount
	tree "$MNT" >"$T/is" || fail "cannot read the restored tree"
	diff "$2" "$T/is" >"$T/diff" || fail "restored otherwise: $(head -n 20 "$T/diff")"
	vs_scrub_clean
	vs_unmount
	DATA=$data
	MNT=$mnt
}

vs_mount segment=4M
mkdir -p "$MNT/d/e/empty" "$MNT/busy"
echo small >"$MNT/d/small"
head -c 3000000 /dev/urandom >"$MNT/d/big"
ln "$MNT/d/big" "$MNT/d/e/same"
ln -s ../small "$MNT/d/e/link"
mkfifo -m 640 "$MNT/d/fifo"
truncate -s 50M "$MNT/d/sparse"
printf x | dd of="$MNT/d/sparse" bs=1 seek=30000000 conv=notrunc status=none
: >"$MNT/d/"$'a\nb\\ c'
chmod 4751 "$MNT/d/small"
setfattr -n user.short -v value "$MNT/d/small" || skip "no setfattr here"
setfattr -n user.long -v "0x$(head -c 20000 /dev/urandom | od -An -v -tx1 | tr -d ' \n')" "$MNT/d/big"
touch -d '2001-02-03 04:05:06.789' "$MNT/d/e" "$MNT/d/small"
vs_admin kv PUT key value >"$T/out" || fail "kv PUT"
tree "$MNT" >"$T/first"

# --- while programs write, replace and delete
(
	i=0
	while [ ! -e "$T/enough" ]; do
		i=$((i + 1))
		head -c 200000 /dev/urandom >"$MNT/busy/$((i % 20))" || exit 1
	done
) &
writer=$!
admin 0 -s "$MNT" backup "$T/one"
grep -q 'as of index' "$T/out" || fail "backup does not say of when: $(cat "$T/out")"
veristore-admin -s "$DATA" backup - 2>"$T/out" | cat >"$T/piped" || fail "backup to a pipe: $(cat "$T/out")"
touch "$T/enough"
wait "$writer" || fail "the writer failed beside the backup"
admin 0 restore "$T/one" "$T/r1"
restored "$T/r1" "$T/first"
admin 0 -s "$T/r1" kv GET key
grep -q value "$T/out" || fail "the key is not in the restored store"
admin 0 restore "$T/piped" "$T/r2"
restored "$T/r2" "$T/first"
admin 0 backup --list "$T/one"
grep -q ' 3000000 .*  d/big$' "$T/out" || fail "--list lacks a file: $(head "$T/out")"
grep -qF 'd/a\x0ab\x5c c' "$T/out" || fail "--list: a name with a line feed"

# --- only what is new
echo more >>"$MNT/d/small"
head -c 1000000 /dev/urandom >"$MNT/d/new"
rm -r "$MNT/busy"
mkdir "$MNT/busy"
tree "$MNT" >"$T/second"
admin 0 -s "$MNT" backup --since "$T/one" "$T/two"
rm "$MNT/d/e/same"
echo last >"$MNT/d/last"
tree "$MNT" >"$T/third"
admin 0 -s "$MNT" backup --since "$T/two" "$T/three"
[ "$(stat -c %s "$T/three")" -lt 500000 ] || fail "--since stored everything again"
admin 3 restore "$T/two" "$T/no"
grep -q 'builds on' "$T/out" || fail "a part alone was restored: $(cat "$T/out")"
admin 0 restore "$T/two" "$T/one" "$T/r3"
restored "$T/r3" "$T/second"
admin 0 restore "$T/one" "$T/two" "$T/three" "$T/r4"
restored "$T/r4" "$T/third"
admin 3 -s "$T/r4" backup --since "$T/three" "$T/no"
grep -q 'another store' "$T/out" || fail "a restored store is taken for the old one: $(cat "$T/out")"
[ ! -e "$T/no" ] || fail "a failed backup left a file"

# --- without a daemon: nothing on disk changes
vs_kill
(cd "$DATA" && find . -type f ! -name 'veristore.*' -exec sha256sum {} + | sort) >"$T/before"
admin 0 -s "$DATA" backup "$T/offline"
(cd "$DATA" && find . -type f ! -name 'veristore.*' -exec sha256sum {} + | sort) >"$T/after"
diff "$T/before" "$T/after" || fail "an offline backup changed the store"
admin 0 restore "$T/offline" "$T/r5"
restored "$T/r5" "$T/third"

# --- places and files that are not right
admin 3 restore "$T/offline" "$T/r5"
grep -q 'holds a store already' "$T/out" || fail "restored over a store: $(cat "$T/out")"
admin 4 restore "$T/nowhere" "$T/no"
admin 3 restore "$T/first" "$T/no"
head -c 2000000 "$T/one" >"$T/cut"
admin 3 restore "$T/cut" "$T/r6"
admin 3 backup --list "$T/cut"
timeout 60 veristore "$T/r6" "$MNT" >"$T/out" 2>&1 && fail "a daemon runs on half a store"
grep -q 'interrupted; run it again' "$T/out" || fail "half a store: $(cat "$T/out")"
admin 0 restore "$T/offline" "$T/r6"
restored "$T/r6" "$T/third"

# --- a full disk and Ctrl-C
admin 3 -s "$DATA" backup /dev/full
grep -q 'No space left' "$T/out" || fail "backup to a full disk: $(cat "$T/out")"
# a reader that stops halfway holds the backup up until the signal comes
mkfifo "$T/slow"
veristore-admin restore "$T/slow" "$T/r7" >"$T/out" 2>&1 &
pid=$!
exec 9>"$T/slow"
head -c 1500000 "$T/one" >&9
vs_wait 60 test -e "$T/r7/building" || fail "the restore did not begin: $(cat "$T/out")"
kill -INT "$pid"
exec 9>&-
wait "$pid"
rc=$?
[ $rc = 130 ] || fail "an interrupted restore ends with $rc: $(cat "$T/out")"

# --- damage: the rest is saved, the file is named
vs_mount
yes 'a line that is easy to find' | head -c 300000 >"$MNT/d/marked"
tree "$MNT" | grep -v d/marked >"$T/fourth"
vs_unmount
at=$(grep -abo 'a line that is easy to find' "$DATA"/log/* | sed -n 5000p | cut -d: -f1,2)
[ -n "$at" ] || fail "the data is not in the log"
printf '\377' | dd of="${at%:*}" bs=1 seek="${at##*:}" conv=notrunc status=none
admin 3 -s "$DATA" backup "$T/damaged"
grep -q '^  d/marked$' "$T/out" || fail "the damaged file is not named: $(cat "$T/out")"
[ "$(grep -c '^  ' "$T/out")" = 1 ] || fail "more than one file is named: $(cat "$T/out")"
admin 0 backup --list "$T/damaged"
grep -q 'DAMAGED d/marked$' "$T/out" || fail "--list does not show the damage"
admin 3 restore "$T/damaged" "$T/r8"
DATA=$T/r8
vs_mount
cat "$MNT/d/marked" >"$T/marked" 2>/dev/null && fail "damaged data was read"
rm "$MNT/d/marked"
touch -r "$MNT/d/new" "$MNT/d"
tree "$MNT" 2>/dev/null | grep -v '^d|' >"$T/is"
grep -v '^d|' "$T/fourth" | diff - "$T/is" >"$T/diff" || fail "beside the damage: $(head "$T/diff")"
vs_unmount
