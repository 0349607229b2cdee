#!/bin/bash
# A paused client fails no request, even if timeout= ends before its member disconnects it (P6).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl

request() # CURL OPTION...
{
	curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$@" "http://$CL_IP:9001/bucket/file"
}

CL_NO_MOUNT=1 cl_form 1 "s3=$CL_IP:9001,timeout=3"
vs_wait 120 cl_admin 1 key create test --user "$UID" --umask 077 --env >"$T/key" 2>"$T/out" || fail "no key"
eval "$(cat "$T/key")"
vs_mount_client "veristore://$(cl_addr 1)" "$MNT" timeout=60
mkdir "$MNT/bucket"
for method in GET PUT DELETE; do
	options=()
	[ $method != PUT ] || options=(-H 'If-Match: *' -H 'Content-Length: 0')
	cp "$SRC/README.md" "$MNT/bucket/file" || fail "cannot write"
	kill -STOP "$(cat "$MNT.pid")"
	request -X $method "${options[@]}" -o /dev/null
	status=$?
	kill -CONT "$(cat "$MNT.pid")"
	[ $status = 0 ] || fail "$method fails beside a paused client"
done
[ ! -e "$MNT/bucket/file" ] || fail "the object was not deleted"

# Nor does the time for which the endpoint itself is paused count against the client.
cp "$SRC/README.md" "$MNT/bucket/file" || fail "cannot write"
kill -STOP "$(cat "$MNT.pid")"
request -o "$T/got" &
get=$!
sleep 1
kill -STOP "$(cat "$T/d1/veristore.pid")"
sleep 8
kill -CONT "$(cat "$T/d1/veristore.pid")"
wait $get
status=$?
kill -CONT "$(cat "$MNT.pid")"
[ $status = 0 ] && cmp "$SRC/README.md" "$T/got" || fail "GET fails after a pause of the endpoint"
