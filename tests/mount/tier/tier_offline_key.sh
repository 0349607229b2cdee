#!/bin/bash
# A key that is deleted while the daemon is stopped leaves the metadata backup at the next start.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_bucket.sh
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
vs_mount "$(bucket_tier 9000)"
vs_expect 0 '' vs_admin key create leaked --user "$UID"
vs_expect 0 '' vs_admin key create kept --user "$UID"
vs_wait 60 vs_admin tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_unmount
vs_expect 0 'would admit this key' vs_admin key delete leaked

vs_mount "$(bucket_tier 9000)"
cl_await_health "$DATA" healthy
restores_without_it()
{
	rm -rf "$T/restored"
	veristore-admin restore -o "tier-endpoint=http://$CL_IP:9000" s3://bucket/files "$T/restored" >"$T/out" 2>&1 &&
		veristore-admin -s "$T/restored" key list >"$T/out" && ! grep -q leaked "$T/out"
}
restores_without_it || fail "a restore admits the key: $(cat "$T/out")"
grep -q kept "$T/out" || fail "the other key is gone"
vs_unmount
