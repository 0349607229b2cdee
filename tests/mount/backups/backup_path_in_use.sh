#!/bin/bash
# restore --path with files that are open or protected, now or in the backup, and with volumes.
# shellcheck disable=SC2317 # functions are called by vs_expect
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need chattr python3 jq
[ "$(id -u)" = 0 ] || skip "needs root, for chattr"

restore()
{
	vs_admin restore --path "$@"
}

expect_no_leftovers()
{
	[ -z "$(find "$MNT" -name '.veristore-restore-*')" ] || fail "left behind: $(find "$MNT")"
}

limits()
{
	vs_admin volume list --json | jq -c '.volumes[] | [.name, .size_bytes, .max_files]'
}

cd "$T" || exit 1
vs_mount segment=4M
d=$MNT/app
mkdir -p "$d/sub"
for name in a log sub/log z; do
	echo old >"$d/$name"
done
vs_expect 0 '' vs_admin backup full

# A write to a replaced file fails, and what was written before is kept.  Directories stay.
exec 5>>"$d/log" 6>>"$d/sub/log" 7>"$d/sub/new"
echo before >&6
inode=$(stat -c %i "$d/sub")
vs_expect 0 'is in .recovered/' restore app --force full
for fd in 5 6 7; do
	! { echo after >&"$fd"; } 2>/dev/null || fail "a write to the replaced file $fd has succeeded"
done
exec 5>&- 6>&- 7>&-
[ "$(cat "$d/sub/log" "$MNT"/.recovered/*/app/sub/log)" = $'old\nold\nbefore' ] || fail "$(grep -r . "$MNT/.recovered")"
[ "$(stat -c %i "$d/sub")" = "$inode" ] || fail "a bind mount of the subdirectory would show nothing"
for target in '' "--to=$d/log"; do
	exec 5>>"$d/log"
	vs_expect 0 '1 entry' restore app/log ${target:+"$target"} --force full
	! echo after 2>/dev/null >&5 || fail "a write to a replaced file has succeeded: $target"
	exec 5>&-
done

# A protected file or directory stops it before anything changes.
echo new | tee "$d/a" >"$d/z"
for protected in "i $d/log" "a $d/sub/log" "a $d/sub" "i $d" "a $d"; do
	chattr "+${protected%% *}" "${protected#* }"
	vs_expect 3 'immutable or append-only' restore app --force full
	chattr "-${protected%% *}" "${protected#* }"
done
rm "$d/log"
chattr +a "$d"
vs_expect 3 'immutable or append-only' restore app/log full
chattr -a "$d"
[ "$(cat "$d/a" "$d/z")" = $'new\nnew' ] || fail "a refused restore has replaced files"
expect_no_leftovers

# Files that are being overwritten, by a program and by a shell, are as after a full restore.
seq 20000 | tee "$d/program" "$d/shell" >previous
mkfifo hold
python3 -c '
import os, sys
os.write(os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC), b"half")
open("hold").read()' "$d/program" &
writer=$!
exec 6>hold 5>"$d/shell"
printf half >&5
vs_expect 0 '' vs_admin backup --since full open
exec 5>&- 6>&-
wait $writer
vs_expect 0 '' vs_admin backup --list open
[ "$(awk '$NF ~ /app.(program|shell)$/ {printf "%s ", $4}' "$T/out")" = '4 4 108894 108894 ' ] || fail "$(cat "$T/out")"
vs_expect 0 'program was being overwritten' restore app --to copy open
[ "$(cat copy/program copy/shell)" = halfhalf ] || fail "the copy is not what a reader saw"
vs_expect 3 'with --to' restore .recovered open
vs_expect 0 '' restore .recovered --to recovered open
cmp previous recovered/*/app/program && cmp previous recovered/*/app/shell || fail "no previous versions"
vs_expect 3 'would delete' restore app/a --to full --force open

# A volume comes back with its limits, even if it had reached them.
vs_expect 0 '' vs_admin volume create vol --size 2M --files 4
for name in 1 2 3 4; do
	{ head -c 600000 /dev/urandom >"$MNT/vol/$name"; } 2>/dev/null
done
chown 77 "$MNT/vol"
cp -a "$MNT/vol" expected
expected=$(limits)
vs_expect 0 '' vs_admin backup volume
vs_expect 0 '' vs_admin volume delete vol --yes
mkdir "$MNT/vol"
vs_expect 3 'was a volume' restore vol --force volume
rmdir "$MNT/vol"
vs_expect 0 'restored vol' restore vol volume
diff -r expected "$MNT/vol" && [ "$(stat -c %u "$MNT/vol") $(limits)" = "77 $expected" ] || fail "$(limits)"
vs_expect 3 'quota' restore vol --force volume
diff -r expected "$MNT/vol" || fail "a restore that did not fit has changed the volume"
vs_expect 0 '' vs_admin volume resize vol --size 8M --files none
echo new >"$MNT/vol/1"
vs_expect 0 'is in vol/.recovered/' restore vol --force volume
diff -r expected "$MNT/vol" || fail "the volume is not replaced"
vs_expect 0 '' vs_admin volume delete vol --yes
vs_expect 0 'restored vol/2' restore vol/2 volume
[ "$(ls -A "$MNT/vol") $(limits)" = "2 $expected" ] || fail "$(ls -A "$MNT/vol") $(limits)"
expect_no_leftovers

vs_unmount
vs_expect 0 clean veristore-admin fsck "$DATA"
DATA=$T/restored
vs_expect 0 '' veristore-admin restore full open "$DATA"
vs_mount
cmp previous "$MNT"/.recovered/*/app/program && cmp previous "$MNT"/.recovered/*/app/shell ||
	fail "a full restore lacks a previous version"

# A client cannot make the writes to a replaced file fail, so it only adds files.
vs_unmount
VS_CLIENT=1
vs_mount
vs_expect 3 'a client cannot replace' veristore-admin -s "$MNT" restore --path app --force full
vs_expect 3 'a client cannot restore a volume' veristore-admin -s "$MNT" restore --path vol volume
vs_expect 0 '' vs_admin volume create vol --size 8M
vs_expect 0 restored veristore-admin restore --path vol --to "$MNT/vol" volume
diff -r expected "$MNT/vol" || fail "the volume differs"
mv "$d" "$d.old"
vs_expect 0 'restored app' veristore-admin -s "$MNT" restore --path app full
