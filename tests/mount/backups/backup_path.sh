#!/bin/bash
# restore --path brings back one file or directory with all its attributes, and nothing else.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need setfattr setfacl perl
[ "$(id -u)" = 0 ] || skip "needs root, to set owners"

describe() # DIRECTORY
{
	(cd "$1" && find . -printf '%P|%y|%m|%U|%G|%n|%T@|%l\n' | sort &&
		find . -type f -print0 | sort -z | xargs -0 md5sum &&
		find . -print0 | sort -z | xargs -0 getfattr -h -d -m '^(user|system)[.]' -e hex)
}

restore()
{
	vs_admin restore --path "$@"
}

cd "$T" || exit 1
vs_mount segment=4M
d=$MNT/home/ann
mkdir -p "$d/sub/empty" "$MNT/home/bob"
echo small >"$d/small"
head -c 3000000 /dev/urandom >"$d/big"
ln "$d/big" "$d/sub/same"
ln -s ../small "$d/sub/link"
mkfifo -m 640 "$d/fifo"
printf x | dd of="$d/sparse" bs=1 seek=30000000 status=none
: >"$d/"$'a\nb\\ c'
chown -hR 1234:99 "$d"
chmod 4751 "$d/small"
setfattr -n user.long -v "0x$(head -c 20000 /dev/urandom | od -An -v -tx1 | tr -d ' \n')" "$d/big"
setfacl -m u:77:r,d:u:78:rx "$d/sub"
setfacl -m d:u:79:rwx "$MNT/home"
touch -d '1961-02-03 04:05:06.789' "$d/sub" "$d/small"
vs_expect 0 '' vs_admin backup full
printf changed | dd of="$d/big" bs=1 seek=2000001 conv=notrunc status=none
vs_expect 0 '' vs_admin backup --since full next
describe "$d" >expected

vs_expect 3 'add --force' restore home/ann full next
vs_expect 4 'no such path' restore home/nobody full next
vs_expect 1 'invalid path' restore home/../home full next
vs_expect 1 'invalid path' restore '' full next
vs_expect 1 'root cannot be replaced' restore / --force full next
vs_expect 3 'regular file' restore home/ann --to piped - < <(cat full)

rm -r "$d"
echo later >"$MNT/home/bob/later"
vs_expect 0 'restored home/ann: 10 entries' restore home/ann next full
describe "$d" | diff expected - || fail "the directory differs"
[ "$(stat -c %b "$d/sparse")" -lt 100 ] || fail "a hole was filled"
[ -e "$MNT/home/bob/later" ] || fail "something else has changed"

# --force replaces a tree of any depth, and does not follow its links.
ln -s "$MNT/home/bob" "$d/bob"
(cd "$d" && perl -e '$d = "d" x 255; mkdir $d and chdir $d or die $! for 1 .. 30') || fail "no deep tree"
vs_expect 0 '' vs_admin backup deep
vs_expect 0 '41 entries' restore home/ann --to "$MNT/deep" deep
inode=$(stat -c %i "$d")
setfacl -m u:80:r "$d"
vs_expect 0 restored restore "$d/" --force full next
[ "$(stat -c %i "$d")" = "$inode" ] || fail "a bind mount of the directory would show nothing"
describe "$d" | diff expected - || fail "the replaced directory differs"
[ "$(ls -A "$MNT/home")" = $'ann\nbob' ] && [ -e "$MNT/home/bob/later" ] || fail "$(ls -AR "$MNT/home")"

echo newer >"$d/small"
vs_expect 0 '1 entry' restore home/ann/small --force full next
[ "$(cat "$d/small")" = small ] || fail "the file is not replaced"
mkdir "$MNT/empty"
vs_expect 0 '10 entries' restore home/ann --to "$MNT/empty" full next
describe "$MNT/empty" | diff expected - || fail "the filled directory differs"

# --force deletes no directory that was meant as with cp, no input and no part of a store.
mkdir safe
vs_expect 3 'name the copy itself' restore home/ann/small --to safe full
cp full safe/full
vs_expect 3 'name the copy itself' restore home/ann/small --to safe/ --force full
vs_expect 3 'name the copy itself' restore home/ann --to safe --force full
vs_expect 3 'name the copy itself' restore home/ann --to "$DATA" --force full
vs_expect 3 'part of the store' restore home/ann/small --to "$DATA/super" --force full
vs_expect 3 'would delete' restore home/ann/small --to safe/full --force safe/full
cmp full safe/full || fail "the backup is gone"
printf '%064d\n' 1 >key
vs_expect 3 'would delete' restore home/ann/small --to key --force --key key full
cp full "$d/sub/full"
vs_expect 3 'would delete' restore home/ann --force "$d/sub/full"
rm "$d/sub/full"

# These are mistakes for --list and --verify, and a new backup would look like their success.
vs_expect 1 'backup --verify' vs_admin backup verify
vs_expect 1 'backup --list' vs_admin backup list full

# Missing parents come back with only that file.  A link in their place is not followed.
rm -r "$d"
ln -s bob "$d"
vs_expect 3 'no longer a directory' restore home/ann/sub/same full next
rm "$d"
vs_expect 0 '3 entries' restore home/ann/sub/same full next
[ "$(find "$d" -printf '%P:%U ')" = ':1234 sub:1234 sub/same:1234 ' ] || fail "$(find "$d" -ls)"

# A copy needs no store.  A file that was damaged in the backup is left out, and replaces nothing.
yes 'a line that is easy to find' | head -c 300000 >"$MNT/home/bob/marked"
vs_unmount
vs_expect 0 '1 entry' veristore-admin restore --path home/ann/small --to small full
[ "$(cat small)" = small ] || fail "the copy differs"
IFS=: read -r file at _ < <(grep -aboH 'easy to find' "$DATA"/log/* | sed -n 5000p)
printf '\377' | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
vs_expect 3 marked vs_admin backup damaged
vs_expect 3 'marked is left out' veristore-admin restore --path home/bob --to bob damaged
[ "$(ls -A bob)" = later ] || fail "restored: $(ls -A bob)"
vs_expect 3 'stays as it is' veristore-admin restore --path home/bob/marked --to small --force damaged
[ "$(cat small)" = small ] || fail "a good file was replaced"
