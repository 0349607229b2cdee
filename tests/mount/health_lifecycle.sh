#!/bin/bash
# Health reports a lifecycle rule that will delete packs or backups, until it is removed.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
# New credentials make the node ask at once.
set_credentials()
{
	printf '[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n' "$1" "$2" >"$T/credentials.new"
	mv "$T/credentials.new" "$T/credentials"
}
set_credentials "$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY"
eval "$(veristore-admin -s "$BUCKET" key create second --env 2>/dev/null)"
second=("$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY")
unset "${!AWS_@}"
export AWS_SHARED_CREDENTIALS_FILE=$T/credentials

vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup
for folder in backups metadata packs; do
	bucket_rules 9001 "HEAD /$folder/ expire"
	vs_unmount
	vs_mount ro
	cl_await_health "$DATA" 'lifecycle rule'
done
vs_unmount
vs_mount
cl_await_health "$DATA" 'lifecycle rule'
bucket_rules 9001
set_credentials "${second[@]}"
cl_await_health "$DATA" healthy
