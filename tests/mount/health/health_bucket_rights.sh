#!/bin/bash
# An idle node finds that it cannot upload to one of the tier's folders.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
bucket_credentials_file
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
# The last rule spares the uploads with a wrong checksum, as a server with a full disk does.
for rule in /{owners,packs,metadata,backups}"/ AccessDenied" \
	"/backups/ 400" "/packs/ 500" "E6lYkLXwlH1vBYypwwo+AQ== 507"; do
	bucket_rules 9001 "PUT $rule"
	bucket_new_credentials
	cl_await_health "$DATA" 'denies'
	bucket_rules 9001
	cl_await_health "$DATA" healthy
done
# A restart does not make the node healthy for a while.
bucket_rules 9001 "PUT /packs/ AccessDenied"
vs_remount "$(bucket_tier 9001)"
vs_expect 3 '' vs_admin health
cl_await_health "$DATA" 'denies'
bucket_rules 9001
cl_await_health "$DATA" healthy
vs_expect 0 '' test -z "$(find "$BUCKET" -name '*probe*')"
