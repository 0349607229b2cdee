#!/bin/bash
# A supervised single node: open files (V18, V19, V20), upgrades, a crash loop, and each way to end it.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
need python3 jq

field()
{
	vs_admin status --json 2>/dev/null | jq -r ".$1"
}

start()
{
	vs_mount supervise,commit=1h
	supervisor=$(field supervisor_pid)
}

ends()
{
	vs_wait 60 vs_gone "$supervisor" || fail "the supervisor stays after $1"
}

vs_mount
vs_expect 3 "not mounted with the option supervise" vs_admin restart
vs_unmount

mkdir "$T/bin"
cp "$VS_BIN/veristore" "$T/bin"
PATH=$T/bin:$PATH
start
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" || fail "a case failed"
python3 "$SRC/tests/mount/supervise/supervise_cases.py" "$MNT" "$MNT" busy_log_goes_on || fail "an append failed"

echo text >"$MNT/file"
exec 7<"$MNT/file"
install /bin/false "$T/bin/veristore"
vs_expect 3 "the next start would fail" vs_admin restart
vs_expect 3 "did not take over" vs_admin restart --force
install /bin/false "$T/bin/veristore"
vs_expect 3 "installed program has failed" vs_admin health
install "$VS_BIN/veristore" "$T/bin"
vs_expect 0 healthy vs_admin health
vs_expect 0 "restarted as version" vs_admin restart
[ "/proc/$(vs_pid)/exe" -ef "$T/bin/veristore" ] || fail "the old program still runs"
[ "$(cat <&7)" = text ] || fail "a descriptor did not survive the upgrade"
exec 7<&-
vs_unmount
ends "an unmount"
vs_expect 0 "" veristore-admin fsck "$DATA"

start
rm "$T/bin/veristore"
vs_expect 3 "the program file is missing" vs_admin health
vs_expect 3 "the next start would fail" vs_admin restart
vs_expect 3 "did not take over" vs_admin restart --force
vs_expect 0 "cannot execute" grep VS1011 "$DATA/veristore.log"
head -c 100k "$VS_BIN/veristore" | install /dev/stdin "$T/bin/veristore"
vs_expect 3 "the program file is missing" vs_admin health
install "$VS_BIN/veristore" "$T/bin"
vs_expect 0 "" vs_admin restart
kill -TERM "$supervisor"
ends SIGTERM
! vs_mounted || fail "SIGTERM did not unmount"

start
kill -KILL "$supervisor"
vs_wait 60 vs_gone "$(vs_pid)" || fail "the worker outlives its supervisor"

start
mv "$DATA/super" "$T/super"
vs_expect 3 "the next start would fail" veristore-admin -s "$MNT" restart
vs_expect 0 text cat "$MNT/file"
vs_expect 2 "no daemon" timeout 60 veristore-admin -s "$MNT" restart --force
ends "a crash loop"
vs_expect 0 "5 failures in a row" grep VS1013 "$DATA/veristore.log"
vs_expect 1 "not connected" stat -f "$MNT"
