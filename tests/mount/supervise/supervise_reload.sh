#!/bin/bash
# reload applies options or names those that need a new mount; --check finds what a start would.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need jq curl
cd "$T" || exit 1

field() # NAME
{
	veristore-admin -s "$MNT" status --json 2>/dev/null | jq -r ".$1"
}

has_dirty_limit() # MIB
{
	[ "$(field dirty_limit_bytes)" = $(($1 << 20)) ]
}

reload() # STATUS TEXT OPTIONS
{
	vs_expect "$1" "$2" veristore-admin -s "$MNT" reload -o "$3"
}

serves_http() # PORT
{
	curl -sSf --noproxy '*' -m 60 -o /dev/null "http://$CL_IP:$1/health"
}

# A check creates nothing.
vs_expect 0 '' veristore "$DATA" "$MNT" --check
[ ! -e "$DATA" ] && ! vs_mounted || fail "the check has changed something"
vs_expect 1 'holds no store' veristore "$DATA" "$MNT" --check -o create=no
vs_expect 1 'does not exist' veristore "$DATA" missing --check
vs_expect 1 'cannot read the key file' veristore "$DATA" --no-mount --check -o "node=1,cluster=1@$(cl_addr 1),tier-key=none"

veristore "$T/member" --no-mount -o "segment=4M,node=1,cluster=1@$(cl_addr 1),http=$CL_IP:8009" || fail "no member"
vs_expect 0 '' veristore "$T/member" --no-mount --check -o "node=1,cluster=1@$(cl_addr 1),http=$CL_IP:8009"
vs_expect 1 'cannot listen' veristore "$DATA" "$MNT" --check -o "http=$CL_IP:8009"
vs_expect 3 'supervise can reload, so these options need a restart of the service or a new mount: cache, http' \
	veristore-admin -s member reload -o "segment=4M,node=1,cluster=1@$(cl_addr 1),cache=8M"

for source in data "veristore://$(cl_addr 1)"; do
	own=supervise,log=$T/mount.err
	vs_expect 0 '' veristore "$source" "$MNT" -o "$own,dirty=32M"
	field pid >mount.pid
	vs_expect 0 '' veristore "$source" "$MNT" --check -o "$own"
	vs_expect 1 'already mounted' veristore other "$MNT" --check
	exec 7>"$MNT/file"
	echo before >&7

	reload 0 restarted "$own,dirty=48M,http=$CL_IP:8001"
	has_dirty_limit 48 && serves_http 8001 || fail "the options were not applied"
	reload 0 restarted "$own,dirty=64M,http=$CL_IP:8002"
	has_dirty_limit 64 && serves_http 8002 || fail "the second options were not applied"

	reload 3 'new mount: lease, generic mount options' "$own,dirty=40M,lease=1s,noexec"
	reload 3 'omits these: http;' "$own,dirty=40M"
	reload 3 "unknown option 'dirt'" "$own,dirt=40M"
	reload 3 'previous options' "$own,dirty=40M,http=$CL_IP:8009"
	has_dirty_limit 64 && serves_http 8002 || fail "a failed reload has changed the options"

	echo after >&7
	exec 7>&-
	vs_expect 0 restarted veristore-admin -s "$MNT" restart
	kill -KILL "$(field pid)"
	[ "$(xargs <"$MNT/file")" = 'before after' ] || fail "the open file has lost data"
	vs_wait 60 has_dirty_limit 64 || fail "the options did not outlast a restart and a crash"
	field pid >mount.pid
	vs_wait 60 fusermount3 -u "$MNT" && vs_wait 60 vs_gone "$(cat mount.pid)" || fail "the mount does not end"
done

vs_mount supervise
reload 3 's3-tls-key= is missing' "supervise,s3=$CL_IP:9000,s3-tls-cert=none"
reload 3 'TLS files are unusable' "supervise,s3=$CL_IP:9000,s3-tls-cert=none,s3-tls-key=none"
reload 3 'previous options' "supervise,s3=$CL_IP:8009"
reload 0 restarted "supervise,s3=$CL_IP:9000"
vs_expect 0 '' curl -sSf --noproxy '*' -m 60 "http://$CL_IP:9000/minio/health/ready"
reload 3 'omits these: s3;' supervise,cache=32M
reload 0 restarted "supervise,s3=off,http=$CL_IP:8001"
vs_expect 0 restarted veristore-admin -s "$MNT" reload --reset -o supervise
! serves_http 8001 2>/dev/null || fail "--reset has kept an option"
