# shellcheck shell=bash
# The longest s3-upload-expiry= of the endpoints applies, even while that member is stopped.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl

request() # NODE METHOD PATH
{
	curl -sSf --noproxy '*' -X "$2" -o "$T/reply" --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$CL_IP:900$1/$3"
}

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
cl_start 1 "s3=$CL_IP:9001,s3-upload-expiry=1"
cl_start 2
cl_start 3 "s3=$CL_IP:9003"
cl_leader >/dev/null
mkdir "$T/m3/bucket" || fail "no bucket"
vs_wait 120 cl_admin 3 key create test --user "$UID" --env >"$T/key" || fail "no key"
eval "$(cat "$T/key")"
vs_wait 120 request 3 POST 'bucket/object?uploads=' || fail "no upload"
cl_stop 3
sleep 5 # nothing may happen, for longer than the expiry needs
vs_wait 120 request 1 GET 'bucket?uploads=' || fail "no listing"
grep -q '<UploadId>' "$T/reply" || fail "a shorter s3-upload-expiry= deletes what node 3 keeps"

# Members without an endpoint do not count.
cl_start 3
cl_logged 1 VS6006
cl_stop 1 2 3
