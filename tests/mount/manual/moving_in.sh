#!/bin/bash
# The commands of docs/moving-in.md.  OLD_SERVER can start another S3 server, on port 9001 with the key app.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need rclone rsync jq curl setfacl setfattr
python3 -c 'import boto3' || skip "boto3 is not installed"
vs_unshare --net
cd "$T" || exit 1

block() # NAME
{
	awk -v mark="<!-- $1 -->" '$0 == mark {on = 1; next} on && /^    / {print substr($0, 5); seen = 1; next} on && seen {exit}' \
		"$SRC/docs/moving-in.md" | sed "s,/srv/veristore,$DATA,; s,/mnt/files,$MNT,; s,/mnt/old,$T/old,"
}

follow() # NAME
{
	[ -n "$(block "$1")" ] || fail "the page has no block $1"
	vs_expect 0 '' bash -ec "$(block "$1")"
}

unset AWS_CA_BUNDLE
export AWS_EC2_METADATA_DISABLED=true RCLONE_CONFIG=$T/rclone.conf NO_PROXY=127.0.0.1 no_proxy=127.0.0.1
export OLD=http://127.0.0.1:9001 NEW=http://127.0.0.1:9000 AWS_ACCESS_KEY_ID=app AWS_SECRET_ACCESS_KEY=app-secret AWS_DEFAULT_REGION=us-east-1
for remote in old:9001 new:9000; do
	printf '%s\n' "[${remote%:*}]" 'type = s3' 'provider = Other' 'list_url_encode = true' 'access_key_id = app' \
		'secret_access_key = app-secret' "endpoint = http://127.0.0.1:${remote#*:}"
done >rclone.conf
echo app-secret >secret
VERISTORE_ACCESS_KEY=app VERISTORE_SECRET_KEY=app-secret VERISTORE_OPTIONS=s3=9001 \
	${OLD_SERVER:-sh "$SRC/tools/packaging/image/veristore-s3.sh" "$T/source" "$T/none"} >source.err 2>&1 &
vs_wait 60 curl -sf http://127.0.0.1:9001/minio/health/cluster || fail "the old server does not start"
vs_mount s3=9000

mkdir -p objects/a/b
head -c 12M /dev/urandom >objects/a/b/large
echo one >'objects/a/ü + %41'
echo gone >objects/removed
vs_expect 0 '' rclone copy --s3-upload-cutoff 5M --metadata --metadata-set colour=blue objects old:uploads
follow key
follow objects
# Neither change shows in a size or an MD5.
python3 - <<-'END' || fail "cannot change the objects"
	import boto3, io, os
	old = boto3.client("s3", endpoint_url=os.environ["OLD"])
	open("objects/a/b/large", "wb").write(data := os.urandom(12 << 20))
	old.upload_fileobj(io.BytesIO(data), "uploads", "a/b/large", {"Metadata": {"colour": "blue"}})
	old.put_object(Bucket="uploads", Key="a/ü + %41", Body=b"one\n", ContentType="text/x-later", Tagging="a%20b=c%2Bd")
END
echo two | vs_expect 0 '' rclone rcat old:uploads/later
vs_expect 0 '' rclone deletefile old:uploads/removed
follow objects
[ "$(cat "$MNT/uploads/later")" = two ] && [ ! -e "$MNT/uploads/removed" ] || fail "the last pass has missed a change"
vs_expect 0 '' diff -r objects/a "$MNT/uploads/a"
vs_expect 0 '"colour":"blue"' rclone lsjson --metadata new:uploads/a/b
vs_expect 0 text/x-later rclone lsjson new:uploads/a
follow tags
vs_expect 0 "[{'Key': 'a b', 'Value': 'c+d'}]" python3 -c "import boto3
print(boto3.client('s3', endpoint_url='$NEW').get_object_tagging(Bucket='uploads', Key='a/ü + %41')['TagSet'])"

# Neither server could hold this listing.
jq -n '{Contents: [("a", "a/b", "c//d", "e/../f", "folder/", "folder/x", "g", "g/", "h" * 256, "fine/too") | {Key: .}]}' >listing
vs_expect 0 '' bash -ec "aws() { cat listing; }; $(block conflicts)"
[ "$(cut -c-8 "$T/out" | xargs)" = 'a c//d e/../f g hhhhhhhh' ] || fail "wrong conflicts: $(cat "$T/out")"

mkdir -p old/dir
echo text >old/dir/file
ln old/dir/file old/link
ln -s dir/file old/symlink
truncate -s 16M old/sparse
chown 1234:5678 old/dir/file && setfacl -m u:99:r old/dir/file && setfattr -n user.note -v kept old/dir/file || fail "cannot set attributes"
follow files
[ ! -s "$T/out" ] || fail "the trees differ: $(cat "$T/out")"
[ "$(stat -c '%u %h' "$MNT/data/link") $(stat -c %b "$MNT/data/sparse")" = '1234 2 0' ] || fail "the copy lacks an owner, a link or a hole"
vs_expect 0 user:99:r getfacl -n "$MNT/data/link"
