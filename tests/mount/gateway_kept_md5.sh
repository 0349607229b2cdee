#!/bin/bash
# The MD5 of an evicted file outlasts a rename, a copy and a restore, so a HEAD needs no tier.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need curl

request() # KEY CURL_OPTION...
{
	curl -sS --noproxy '*' -A rclone/v1.60.1 --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
		"${@:2}" "http://$CL_IP:9001/files/$1"
}

has_md5() # KEY CONTENT
{
	local md5
	md5=$(request "$1" -I | tee "$T/head" | sed -n 's/^x-amz-meta-md5chksum: \(.*\)\r/\1/p' |
		base64 -d | od -An -tx1 | tr -d ' ')
	[ "$md5  -" = "$(md5sum <"$T/$2")" ] || fail "$1 lacks its MD5: $(cat "$T/head")"
}

bucket_start
vs_mount "$(bucket_tier 9000),s3=$CL_IP:9001,timeout=2"
eval "$(vs_admin key create owner --env 2>/dev/null)"
F=$MNT/files
mkdir "$F"
for name in moved copied deleted overwritten upload other; do
	head -c 3000001 /dev/urandom >"$T/$name"
done
touch "$T/empty"
cp "$T"/{moved,copied,deleted,overwritten,empty} "$F"
vs_expect 0 '' request upload -f -T "$T/upload"
vs_expect 0 evicted vs_admin tier evict /
vs_expect 0 '' vs_admin snapshot create before

# Storing MD5s removes those that nothing needs any more.
rm "$F/deleted"
cp "$T/other" "$F/overwritten"
for n in 1 2 3; do
	cp "$T/other" "$F/other.$n"
done
vs_expect 0 evicted vs_admin tier evict /
rm "$BUCKET"/files/*/packs/*

mv "$F/moved" "$F/renamed"
for name in copied upload; do
	vs_expect 0 '' cp "$F/$name" "$F/$name.cp"
done
vs_expect 0 CopyObjectResult request copied.s3 -X PUT -H 'x-amz-copy-source: files/copied'
has_md5 renamed moved
has_md5 empty empty
has_md5 copied.cp copied
has_md5 upload.cp upload
has_md5 overwritten other
grep -q "$(md5sum <"$T/copied" | cut -c-32)" "$T/out" || fail "the copy's ETag is not its MD5"

# Other content on the same chunks has no MD5.
truncate -s 2M "$F/copied.cp"
vs_expect 0 'HTTP/1.1 50' request copied.cp -I

vs_expect 0 '' vs_admin snapshot restore before files
for name in moved deleted overwritten; do
	has_md5 "$name" "$name"
done
