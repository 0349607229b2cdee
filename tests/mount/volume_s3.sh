#!/bin/bash
# A volume is a bucket whose objects and unfinished uploads count towards its quota.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq curl ip
vs_unshare --net

s3() # STATUS PATH CURL_OPTIONS...
{
	vs_expect 0 "status $1" curl -sS --noproxy '*' -w 'status %{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
		"${@:3}" "http://127.0.0.1:9000/$2"
}

head -c 5M /dev/urandom >"$T/object"
vs_mount s3=9000
eval "$(vs_admin key create me --user 0 --env)"
vs_expect 0 '' vs_admin volume create vol --size 8M
s3 403 vol -X DELETE
s3 200 vol/dir/one -T "$T/object"
s3 507 vol/two -T "$T/object"
s3 204 vol/dir/one -X DELETE
s3 200 'vol/parts?uploads=' -X POST
id=$(sed -n 's/.*<UploadId>\([0-9a-f]*\).*/\1/p' "$T/out")
s3 200 "vol/parts?partNumber=1&uploadId=$id" -T "$T/object"
s3 507 "vol/parts?partNumber=2&uploadId=$id" -T "$T/object"
etag=$(md5sum <"$T/object")
s3 200 "vol/parts?uploadId=$id" -H content-type:application/xml --data-binary \
	"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag%% *}</ETag></Part></CompleteMultipartUpload>"
cmp "$T/object" "$MNT/vol/parts" || fail "the completed upload differs"
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
