#!/bin/bash
# A store for which backups were asked, but could not be set up, is not healthy.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
unset "${!AWS_@}"
export HOME=$T no_proxy='*' AWS_ACCESS_KEY_ID=key AWS_SECRET_ACCESS_KEY=secret

schedule()
{
	vs_admin backup schedule "$@"
}

is_reported() # CAUSE ARGUMENT...
{
	vs_expect 3 "$1" schedule "${@:2}"
	vs_expect 3 "could not be set up: $1" vs_admin health
	vs_expect 3 '"backup-failing"' vs_admin health --json
	vs_expect 0 'veristore_backup_failing 1' vs_admin metrics
	vs_expect 0 "failed     $1" schedule
}

vs_mount "segment=4M,s3=$(cl_addr 1)"
vs_expect 3 'no backup schedule' schedule --now
vs_expect 0 healthy vs_admin health

is_reported 'cannot use s3://missing' s3://missing/files -o "tier-endpoint=http://$(cl_addr 1)"
is_reported 'cannot read the key file' vault --key missing.key
is_reported 'all counts would be 0' vault --hourly 0 --daily 0 --weekly 0
is_reported 'cannot create' missing/vault
vs_remount segment=4M
vs_expect 3 'could not be set up' vs_admin health
vs_expect 0 'no backups are scheduled' schedule --off
vs_expect 0 healthy vs_admin health

is_reported 'cannot create' missing/vault
mkdir missing
vs_expect 0 'last good  2' schedule missing/vault --now
vs_expect 0 healthy vs_admin health

# The schedule that works goes on.
vs_expect 3 'cannot create' schedule gone/vault
vs_expect 0 healthy vs_admin health
vs_unmount
