#!/bin/bash
# A volume is a bucket whose objects and unfinished uploads count towards its quota.  A confined key
# reaches no other bucket.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_volume.sh"
need jq curl ip
vs_unshare --net

s3() # STATUS PATH CURL_OPTIONS...
{
	vs_expect 0 "status $1" curl "${CURL[@]}" "${@:3}" "http://127.0.0.1:9000/$2"
}

head -c 5M /dev/urandom >"$T/object"
vs_mount s3=9000
vs_expect 0 '' vs_admin volume create vol --size 8M
vs_expect 4 'no volume has the name other' vs_admin key create me --user 0 --volume other
vs_expect 1 'does not go with --bucket' vs_admin key create me --user 0 --volume vol --bucket other
eval "$(vs_admin key create me --user 0 --volume vol --env)"
CURL=(-sS --noproxy '*' -w 'status %{http_code}' --aws-sigv4 aws:amz:us-east-1:s3
	--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H x-amz-content-sha256:UNSIGNED-PAYLOAD)
vs_expect 0 'kept the existing key' vs_admin key create me --user 0 --volume vol
vs_expect 0 '"volume": "vol"' eval 'vs_admin key list --json | jq .'
s3 403 vol -X DELETE
s3 200 vol/dir/one -T "$T/object"
s3 507 vol/two -T "$T/object" -w 'status %{http_code} after %{size_upload} bytes' --expect100-timeout 60
grep -q 'after 0 bytes' "$T/out" || fail "the refusal comes late: $(cat "$T/out")"
s3 200 vol/dir/one -T "$T/object" # a replacement needs no room for both
s3 204 vol/dir/one -X DELETE
s3 200 'vol/parts?uploads=' -X POST
id=$(sed -n 's/.*<UploadId>\([0-9a-f]*\).*/\1/p' "$T/out")
s3 200 "vol/parts?partNumber=1&uploadId=$id" -T "$T/object"
s3 507 "vol/parts?partNumber=2&uploadId=$id" -T "$T/object"
s3 200 "vol/parts?partNumber=[2-300]&uploadId=$id" -X PUT --data-binary unused
etag=$(md5sum <"$T/object")
head -c $(((3 << 20) - 4096)) /dev/urandom >"$T/rest"
# With the reply, all that the upload took is free: the next request can fill the volume to its last block.
s3 '200status 200' vol/rest -o /dev/null -H content-type:application/xml --data-binary \
	"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag%% *}</ETag></Part></CompleteMultipartUpload>" \
	"http://127.0.0.1:9000/vol/parts?uploadId=$id" --next "${CURL[@]}" -T "$T/rest"
cmp "$T/object" "$MNT/vol/parts" || fail "the completed upload differs"
s3 204 vol/rest -X DELETE
s3 200 'vol/aborted?uploads=' -X POST
id=$(sed -n 's/.*<UploadId>\([0-9a-f]*\).*/\1/p' "$T/out")
s3 200 "vol/aborted?partNumber=[1-300]&uploadId=$id" -X PUT --data-binary unused
s3 '204status 200' vol/rest -X DELETE "http://127.0.0.1:9000/vol/aborted?uploadId=$id" --next "${CURL[@]}" -T "$T/rest"
[ "$(volume_field vol used_bytes) $(volume_field vol files)" = "$((8 << 20)) 3" ] || fail "wrong usage: $(vs_admin volume list)"
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
vs_mount s3=9000
s3 204 vol/rest -X DELETE

mkdir "$MNT/other"
echo secret >"$MNT/other/file"
ln -s ../other "$MNT/vol/out"
s3 200 ''
[ "$(grep -o '<Name>[^<]*' "$T/out")" = '<Name>vol' ] || fail "it lists: $(cat "$T/out")"
for path in other other/file 'other?uploads=' 'other?policy=' missing; do
	s3 403 "$path"
done
s3 403 new -X PUT
s3 403 other/file -X DELETE
s3 403 vol/copy -X PUT -H x-amz-copy-source:other/file
s3 404 vol/out/file
s3 200 'vol/parts?uploads=' -X POST
id=$(sed -n 's/.*<UploadId>\([0-9a-f]*\).*/\1/p' "$T/out")
s3 403 "vol/parts?partNumber=1&uploadId=$id" -X PUT -H x-amz-copy-source:other/file

# Neither a later volume nor a directory of that name is the key's.
vs_expect 0 '' vs_admin volume delete vol --yes
s3 403 vol -X PUT
vs_expect 0 '' vs_admin volume create vol --size 8M
s3 403 vol/late -T "$MNT/other/file"
s3 200 ''
! grep -q '<Name>' "$T/out" || fail "it lists: $(cat "$T/out")"
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"
