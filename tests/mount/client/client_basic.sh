#!/bin/bash
# A client of a cluster of one: mounting and its mistakes, the cache, status, remounts, and each
# way to end.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need curl promtool

refused() # TEXT SOURCE [ARGUMENT...]
{
	vs_expect 1 "$1" timeout 60 veristore "$2" "$MNT" "${@:3}"
	! vs_mounted || fail "$2 was mounted"
}

mounted_with() # NAME OPTION
{
	findmnt -no VFS-OPTIONS --mountpoint "$T/$1" | grep -qw "$2" || fail "client $1 lacks $2"
}

cl_form 1
source=veristore://$(cl_addr 1)

refused 'the port is missing' veristore://alpha
refused 'option chunk does not apply to a client' "$source" -o chunk=64K
refused "$(cl_addr 9)" "veristore://$(cl_addr 9)" -o timeout=1
refused "$T/none" "$source" -o "tls-ca=$T/none,tls-cert=$T/none,tls-key=$T/none"
refused 'inside the mount point' "$source" -o "log=$MNT/log"
vs_expect 1 'does not exist' veristore "$source" "$T/none"

# A signal ends the wait for a member.
veristore "veristore://$(cl_addr 9)" "$MNT" -f -o timeout=1h 2>"$T/waiting.err" &
vs_wait 60 grep -q VS7002 "$T/waiting.err" || fail "the client does not say that it waits"
kill $! && vs_wait 60 vs_gone $! || fail "a waiting client ignores SIGTERM"
grep -q interrupted "$T/waiting.err" || fail "the client does not say why it ends"

# A new mount's first sweep follows a second later, and fetches a few keys.
has_swept()
{
	local before
	before=$(client_field a requests)
	sleep 1
	[ "$before" -gt 0 ] && [ "$(client_field a requests)" = "$before" ]
}

# Mounting takes as many requests with many files as with none.
client_start a 1
vs_wait 60 has_swept || fail "an idle client does not come to rest"
empty=$(client_field a fetches)
client_stop a
mkdir "$T"/m1/dir{1..20} && touch "$T"/m1/dir{1..20}/{1..25} || fail "cannot create files"
client_start a 1 "http=$CL_IP:8000"
vs_wait 60 has_swept || fail "an idle client does not come to rest"
[ "$(client_field a fetches)" -le $((empty + 3)) ] && [ "$(client_field a requests)" -le 50 ] ||
	fail "mounting took $empty fetches, and now: $(client_admin a status)"
[ "$(findmnt -no SOURCE,FSTYPE --mountpoint "$T/a")" = "$source fuse.veristore" ] || fail "wrong source"
vs_expect 1 'is already mounted on' veristore "$source" "$T/a"

# One seed that answers is enough.
mkdir "$T/b"
vs_mount_client "veristore://$(cl_addr 9)+$(cl_addr 1)/" "$T/b" noatime

for from in a b m1; do
	head -c 3M /dev/urandom >"$T/large"
	cp "$T/large" "$T/$from/large" && echo $from >"$T/$from/small" || fail "cannot write on $from"
	for to in a b m1; do
		cmp "$T/large" "$T/$to/large" || fail "$to does not read what $from wrote"
		client_holds $to small $from
	done
done

# A stall of this machine can lapse the lease, which costs barriers, so one quiet round suffices.
rereads_quietly()
{
	local before
	before=$(client_field b requests)
	ls -lR "$T/b" >/dev/null && cat "$T/b"/{small,large} >/dev/null && ! stat "$T/b/none" 2>/dev/null ||
		fail "cannot read"
	client_is b requests "$before"
}
vs_wait 60 rereads_quietly || fail "rereading causes requests: $(client_admin b status)"

# The 500 files come in groups, without a listing.  That too needs the lease.
scans_cheaply()
{
	local requests
	client_start scan 1
	stat "$T"/scan/dir{1..20}/{1..25} >/dev/null || fail "cannot stat"
	requests=$(client_field scan requests)
	client_stop scan
	[ "$requests" -le 200 ]
}
vs_wait 60 scans_cheaply || fail "a scan takes a request for each file"

vs_expect 0 healthy client_admin a health
vs_expect 0 "healthy  $source on $T/a" veristore-admin -s "$T/a/dir1" status
grep -qF "node 1 ($(cl_addr 1))" "$T/out" || fail "the status lacks the member: $(cat "$T/out")"
client_is a role client && client_is a members "1@$(cl_addr 1)" || fail "wrong status"
vs_expect 0 'veristore_mount_connected 1' client_admin a metrics
vs_expect 0 'veristore_mount_connected 1' curl -sf --noproxy '*' "http://$CL_IP:8000/metrics"
vs_expect 0 '' promtool check metrics < <(client_admin a metrics)
vs_expect 0 healthy curl -sf --noproxy '*' "http://$CL_IP:8000/health"
vs_expect 0 '' client_admin a sync
vs_expect 0 ops/s client_admin a top --count 1
for command in scrub gc 'member list' 'snapshot create s' 'bucket list' 'key list' 'client list' "backup $T/backup" 'tier status'; do
	# shellcheck disable=SC2086
	vs_expect 2 'needs a member' client_admin a $command
done
vs_expect 1 'needs --identity' veristore-admin -s "$source" status
names=$(ls -A "$T/a")
for command in 'fsck @' 'fsck --repair @' '-s @ fsck' 'dump @/dir1' "repair @ $T/repaired"; do
	# shellcheck disable=SC2086
	vs_expect 3 "needs a member's data directory" veristore-admin ${command/@/$T/a}
done
for command in 'force-new-cluster @ --yes' 'confirm-move @ --yes' "readdress @ $CL_MEMBERS"; do
	# shellcheck disable=SC2086
	vs_expect 2 "needs a member's data directory" veristore-admin ${command/@/$T/a}
done
vs_expect 3 "needs its data directory, $T/d1" veristore-admin fsck "$T/m1"
vs_expect 3 'is an address' veristore-admin fsck "$source"
[ "$(ls -A "$T/a")" = "$names" ] && [ ! -e "$T/repaired" ] || fail "a refused command leaves files"

if [ "$(id -u)" = 0 ]; then
	vs_expect 2 'only the daemon' setpriv --reuid=65534 --regid=65534 --clear-groups \
		"$(install -D "$VS_BIN/veristore-admin" "$T/bin/admin" && chmod 711 "$T" && echo "$T/bin/admin")" -s "$T/a" status
	vs_expect 0 '' veristore "$source" "$T/a" -o remount,ro
	mounted_with a ro
	vs_expect 1 Read-only touch "$T/a/small"
	vs_expect 0 read-only client_admin a health
	vs_expect 0 '' veristore "$source" "$T/a" -o remount,rw
	vs_expect 0 '' touch "$T/a/small"
	vs_expect 1 'cannot change option cache' veristore "$source" "$T/a" -o remount,cache=8M
fi

# SIGTERM commits a new file that is still open, and ends the session.
exec 3>"$T/a/open"
echo open >&3
kill "$(<"$T/a.pid")"
client_await_end a
exec 3>&-
! findmnt --mountpoint "$T/a" >/dev/null || fail "SIGTERM leaves the mount"
client_holds b open open

client_signal b KILL
client_await_end b
vs_expect 2 'is not running' client_admin b health
client_start b 1 ro,timeout=5
grep -q VS1006 "$T/b.err" || fail "the stale mount was not reported"
mounted_with b ro
client_holds b small m1

# Without a member, calls fail after timeout=, status answers, and the client can still end.
client_start a 1 timeout=1h
cl_kill 1
client_reports b no-member
vs_expect 1 'Input/output error' cat "$T/b/dir7/7"
client_signal a TERM
client_await_end a
cl_start 1
vs_wait 60 cat "$T/b/dir7/7" 2>/dev/null || fail "the client does not return to its member"
client_stop b
