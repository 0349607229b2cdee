#!/bin/bash
# A copy of an object whose pack is missing fails, and does not replace its target.
# So does a copy on the mount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need curl

copy() # SOURCE TARGET
{
	curl -sS --noproxy '*' -w 'status %{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
		-H "x-amz-copy-source: files/$1" -X PUT "http://$CL_IP:9001/files/$2"
}

bucket_start
vs_mount "$(bucket_tier 9000),s3=$CL_IP:9001,timeout=2"
eval "$(vs_admin key create owner --user "$UID" --env 2>/dev/null)"
mkdir "$MNT/files"
head -c 3M /dev/urandom >"$MNT/files/lost"
vs_expect 0 evicted vs_admin tier evict /
packs=("$BUCKET"/files/*/packs/*)
head -c 3M /dev/urandom | tee "$T/good" >"$MNT/files/good"
rm "${packs[@]}"
vs_expect 0 '<Error>' copy lost good # nobody has noticed the loss yet
vs_expect 3 '' vs_admin scrub

vs_expect 0 '<Error>' copy lost new
vs_expect 0 '<Error>' copy lost good
cmp "$T/good" "$MNT/files/good" || fail "the target was replaced"
vs_expect 0 CopyObjectResult copy good other
cmp "$T/good" "$MNT/files/other" || fail "an intact object cannot be copied"

vs_expect 1 'Input/output error' cp "$MNT/files/lost" "$MNT/files/by-cp"
vs_expect 0 '' cp "$MNT/files/good" "$MNT/files/by-cp"
cmp "$T/good" "$MNT/files/by-cp" || fail "an intact file cannot be copied"
