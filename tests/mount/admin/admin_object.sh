# veristore-admin object and bucket: the same objects are files in the mount, at
# once and both ways; whole or not at all; any size; without a daemon, too.
. "$(dirname "$0")/../lib.sh"

O="veristore-admin --timeout 100 -s $DATA object"
B="veristore-admin --timeout 100 -s $DATA bucket"

# refuses STATUS TEXT CMD...
refuses()
{
	local want=$1 text=$2 rc
	shift 2
	"$@" >"$T/out" 2>&1 </dev/null
	rc=$?
	[ $rc = "$want" ] || fail "status $rc instead of $want: $* ($(cat "$T/out"))"
	grep -qF -- "$text" "$T/out" || fail "\"$text\" is not in: $(cat "$T/out") ($*)"
}

head -c 7000123 /dev/urandom >"$T/large"
: >"$T/empty"
echo small >"$T/small"
head -c 5000 "$T/large" >"$T/middle"

# --- the kernel's caches are warm, and hear of every change
vs_mount
$B create photos || fail "bucket create"
$B create photos/old || fail "bucket in a bucket"
[ -d "$MNT/photos/old" ] || fail "a bucket is no directory"
[ -z "$(ls "$MNT/photos/old")" ] || fail "new bucket is not empty"
stat "$MNT/photos/large" >/dev/null 2>&1 && fail "there before it was put"
for f in large empty small middle; do
	$O put photos/$f "$T/$f" >/dev/null || fail "put $f"
	cmp "$T/$f" "$MNT/photos/$f" || fail "$f differs in the mount"
	$O get photos/$f "$T/got" || fail "get $f"
	cmp "$T/$f" "$T/got" || fail "$f differs by get"
done
[ "$(ls "$MNT/photos" | tr '\n' ' ')" = "empty large middle old small " ] || fail "listing of the mount"
# replaced as a whole; who has it open keeps the old one
chmod 640 "$MNT/photos/large"
exec 5<"$MNT/photos/large"
cat "$T/small" | $O put photos/large - >/dev/null || fail "overwrite from a pipe"
cmp "$T/small" "$MNT/photos/large" || fail "the mount shows the old one"
[ "$(stat -c %a "$MNT/photos/large")" = 640 ] || fail "mode of a replaced file"
cmp "$T/large" - <&5 || fail "an open file changed under its reader"
exec 5<&-
# the other way round
cp "$T/large" "$MNT/photos/by-cp"
$O get photos/by-cp >"$T/got" || fail "get to a pipe"
cmp "$T/large" "$T/got" || fail "a file of the mount differs"
mv "$MNT/photos/by-cp" "$MNT/photos/moved"
refuses 4 "photos/by-cp: no such object" $O get photos/by-cp

# --- listing
[ "$($O list photos --prefix m | tr -s ' ')" = " 5000 middle
 7000123 moved" ] || fail "prefix: $($O list photos --prefix m)"
[ "$($O list photos --start-after large --limit 2 | tr -s ' ')" = " 5000 middle
 7000123 moved" ] || fail "start-after: $($O list photos --start-after large --limit 2)"
[ "$($B list photos | tr -s ' ')" = " bucket old/" ] || fail "bucket list"
[ "$($O list photos --json --limit 1)" = '{"name": "empty", "type": "object", "size": 0}' ] ||
	fail "list --json"
mkdir "$MNT/many"
(cd "$MNT/many" && seq 10000 10999 | xargs touch)
[ "$($O list many | wc -l)" = 1000 ] || fail "a long listing"
[ "$($O list many --limit 777 | tail -n 1 | tr -d ' ')" = 010776 ] || fail "--limit over pages"
rm -r "$MNT/many"
$O head photos/middle | grep -q 'size      5000 bytes' || fail "head"

# --- deleting
$O delete photos/middle || fail "delete"
[ -e "$MNT/photos/middle" ] && fail "deleted, but in the mount"
refuses 4 "no such object" $O delete photos/middle
refuses 3 "is not empty" $B delete photos
$B delete photos/old || fail "bucket delete"
[ -e "$MNT/photos/old" ] && fail "a deleted bucket is in the mount"

# --- wrong
refuses 4 "nowhere: no such bucket; make it with" $O put nowhere/x "$T/small"
$O get nowhere/x 2>&1 | grep -q 'nowhere: no such bucket$' || fail "a get advises making the bucket"
refuses 3 "is a bucket" $O put photos "$T/small"
$B create photos --json | jq -e '.changed == 0' >/dev/null || fail "a repeated create"
refuses 3 "photos/small/x: a path component is an object" $O put photos/small/x "$T/small"
refuses 3 "cannot be opened" $O put photos/x "$T/nothing"
refuses 1 "usage:" $O frobnicate x
refuses 0 "usage:" $O --help

# --- interrupted: nothing was changed and nothing stays
mkfifo "$T/fifo"
exec 6<>"$T/fifo"
# begin_put NAME: starts a put that has sent 7 MB and waits for more; $put is its process
begin_put()
{
	$O put "photos/$1" - <"$T/fifo" >/dev/null 2>"$T/put.err" &
	put=$!
	cat "$T/large" >&6
	vs_wait 60 grep -q '^rchar: [0-9]\{7\}' "/proc/$put/io" || fail "put does not read"
}
begin_put small
kill -INT "$put"
wait "$put"
[ $? = 130 ] || fail "status of an interrupted put: $(cat "$T/put.err")"
cmp "$T/small" "$MNT/photos/small" || fail "an interrupted put changed the object"
begin_put killed
vs_remount
wait "$put"
[ $? = 2 ] || fail "put does not say that the daemon is gone: $(cat "$T/put.err")"
exec 6<&-
[ "$(ls "$MNT/photos" | tr '\n' ' ')" = "empty large moved small " ] ||
	fail "after kill -9: $(ls "$MNT/photos")"

# --- many at once
puts=
for i in $(seq 60); do
	$O put photos/same "$T/large" >"$T/many.$i" 2>&1 &
	puts="$puts $!"
done
for p in $puts; do
	wait "$p" || fail "one of many failed: $(cat "$T"/many.*)"
done
cmp "$T/large" "$MNT/photos/same" || fail "many at once"
vs_scrub_clean
vs_admin gc >/dev/null || fail gc

# --- without a daemon, and after a kill -9: reading changes nothing
sums()
{
	find "$DATA" -type f | sort | xargs md5sum
}
vs_kill
sums >"$T/before"
$O get photos/same | cmp - "$T/large" || fail "get after kill -9"
$O list photos >/dev/null && $O head photos/same >/dev/null && $B list >/dev/null || fail "reading"
[ "$(vs_admin kv size)" = 0 ] || fail "kv size"
sums | cmp - "$T/before" || fail "reading changed the store"
vs_mount
vs_unmount
$O get photos/same | cmp - "$T/large" || fail "get without a daemon"
$O put photos/offline "$T/middle" >/dev/null || fail "put without a daemon"
$O delete photos/same || fail "delete without a daemon"
vs_mount
cmp "$T/middle" "$MNT/photos/offline" || fail "what was put without a daemon"
[ -e "$MNT/photos/same" ] && fail "deleted without a daemon, but there"
vs_scrub_clean
vs_unmount
