#!/bin/bash
# However many calls wait for stalled packs, other files stay usable, also evicted ones.  The calls
# succeed when the packs return, and otherwise fail.  On a single node, a member and a client.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
mkdir "$T/stalled"
for name in read{1..150} write{1..70}; do
	head -c 60K /dev/urandom >"$T/stalled/$name"
done
head -c 3M /dev/urandom >"$T/stalled/changed"
head -c 5M /dev/urandom >"$T/healthy"

start() # TIMEOUT
{
	local options
	options=$(bucket_tier 9001),segment=8M,tier-backup=0,timeout=$1
	case $kind in
	single) vs_mount "$options" ;;
	member) vs_mount "$options,node=1,cluster=1@$(cl_addr 1)" ;;
	client)
		vs_expect 0 '' veristore "$DATA" --no-mount -o "$options,node=1,cluster=1@$(cl_addr 1)"
		vs_mount_client "veristore://$(cl_addr 1)" "$MNT" "timeout=$1"
		;;
	esac
}

stop()
{
	if [ "$kind" = client ]; then VS_CLIENT=1 vs_unmount; else vs_unmount; fi
}

evict()
{
	vs_wait 60 vs_admin tier evict / >"$T/out" 2>&1 || fail "$kind: not evicted: $(cat "$T/out")"
}

# A call that waits in the daemon may not be killable, so this does not wait for its end.
must_return() # COMMAND...
{
	"$@" >"$T/out" 2>&1 &
	vs_wait 60 vs_gone $! || { bucket_rules 9001; fail "$kind: $* hangs"; }
	wait $! || fail "$kind: $*: $(cat "$T/out")"
}

for kind in single member client; do
	DATA=$T/$kind
	rm -rf "$BUCKET/files" "$T/ready"
	start 600
	cp -r "$T/stalled" "$MNT"
	evict
	mapfile -t rules < <(find "$BUCKET"/files/*/packs -type f -printf 'GET %f stall\n')
	cp "$T/healthy" "$MNT"
	evict
	stop

	start 600
	bucket_rules 9001 "${rules[@]}"
	python3 "$SRC/tests/mount/tier/stalled_users.py" "$MNT/stalled" "$T/stalled" "$T/ready" 2>"$T/users.err" &
	users=$!
	vs_wait 60 test -e "$T/ready" || fail "$kind: the users do not start"
	sleep 1 # their requests reach the daemon
	must_return cmp "$T/healthy" "$MNT/healthy"
	must_return cp "$T/healthy" "$MNT/new"
	vs_gone $users && fail "$kind: the packs did not stall"
	bucket_rules 9001
	wait $users || fail "$kind: a call failed although its pack has returned"
	evict
	stop

	start 2
	bucket_rules 9001 "${rules[@]}"
	must_return bash -c "! printf '%s\n' '$MNT'/stalled/read* | xargs -P 150 -n 1 cat >'$T/read'"
	[ "$(grep -o 'Input/output error' "$T/out" | wc -l)" = 150 ] || fail "$kind: $(cat "$T/out")"
	bucket_rules 9001
	stop
done
