#!/bin/bash
# No endpoint expires a multipart upload while one of them receives a part of it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl

request() # QUERY OPTION...
{
	curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$CL_IP:9001/bucket/object?$1" "${@:2}"
}

CL_COUNT=2
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)
for id in 1 2; do
	cl_start $id "s3=$CL_IP:900$id,s3-upload-expiry=4"
done
mkdir "$T/m1/bucket" || fail "no bucket"
vs_wait 120 cl_admin 1 key create test --user "$UID" --env >"$T/key" || fail "no key"
eval "$(cat "$T/key")"
head -c 1M /dev/zero >"$T/part"
upload=$(request uploads= -X POST | grep -oP '<UploadId>\K[^<]*') || fail "no upload"
vs_expect 0 '' request "partNumber=1&uploadId=$upload" -T "$T/part" --limit-rate 100k
vs_wait 60 grep -q VS6006 "$T"/d[12]/veristore.log || fail "the abandoned upload does not expire"
