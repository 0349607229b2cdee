#!/bin/bash
# Health reports a lifecycle rule that will delete packs or backups, until it is removed.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
bucket_credentials_file

vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
for folder in backups metadata packs; do
	bucket_rules 9001 "HEAD /$folder/ expire"
	vs_unmount
	vs_mount ro
	cl_await_health "$DATA" 'lifecycle rule'
	vs_expect 3 '"tier-expires"' vs_admin health --json
done
vs_unmount
vs_mount
cl_await_health "$DATA" 'lifecycle rule'
bucket_rules 9001
bucket_new_credentials
cl_await_health "$DATA" healthy
