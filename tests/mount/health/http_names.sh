#!/bin/bash
# The HTTP server has no authentication, so it shows none of the files that status names.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need curl

shows_only_cause() # PORT CAUSE
{
	local path
	for path in / /metrics /health /activity.json /status.json; do
		curl -sS --noproxy '*' -m 60 -o "$T/body" "http://$CL_IP:$1$path" || fail "cannot get $path"
		! grep -o '.\{0,60\}secret' "$T/body" || fail "$path names a file for $2"
	done
	[ "$(jq -r .cause "$T/body")" = "$2" ] || fail "the cause is not $2: $(cat "$T/body")"
}

status_names() # FILE
{
	[[ $(vs_admin status --json) == *"$1"* ]]
}

cl_form 1 "http=$CL_IP:8001"
client_start a 1 "http=$CL_IP:8002"

touch "$T/a/secret.lock"
exec 9<"$T/a/secret.lock"
flock 9 || fail "cannot lock"
vs_expect 0 evicted cl_admin 1 client evict "$(client_field a session)"
client_reports a lock-lost
vs_expect 3 secret.lock client_admin a status
shows_only_cause 8002 lock-lost
exec 9<&-

vs_mount "segment=4M,http=$CL_IP:8003,s3=$CL_IP:9000,s3-public"
eval "$(vs_admin key create owner --user "$UID" --env 2>/dev/null)"
vs_expect 0 '' curl -sSf --noproxy '*' -m 60 --aws-sigv4 aws:amz:us-east-1:s3 \
	--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
	-H 'x-amz-acl: public-read' -X PUT "http://$CL_IP:9000/secret-bucket"
status_names secret-bucket || fail "status does not name the public bucket"
{ echo marker && head -c 100K /dev/urandom; } >"$MNT/secret.txt"
IFS=: read -r segment offset _ < <(grep -Habo marker "$DATA"/log/*)
echo broken | dd of="$segment" bs=1 seek="$offset" conv=notrunc,fsync status=none || fail "cannot damage the log"
vs_expect 3 secret.txt vs_admin scrub
vs_wait 60 status_names secret.txt || fail "status does not name the damaged file"
shows_only_cause 8003 data-damaged
