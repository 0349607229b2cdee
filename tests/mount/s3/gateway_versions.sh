# shellcheck shell=bash
# Versioning and object lock on one node, and what mounts, snapshots, backups and volumes make of them.
# The cases are in gateway_versions.py.
. "$(dirname "$0")/../lib.sh"
need python3 ip setfacl faketime zstd
vs_unshare --net

cases()
{
	python3 -B "$SRC/tests/mount/s3/gateway_versions.py" "$DATA" "$MNT" "${SHIFT_S:-0}" "$@" || fail "cases $*"
}

on_day() # DAY CASE...: start at noon UTC, so that no case straddles a midnight
{
	SHIFT_S=$(($1 * 86400 + NOON - $(date +%s)))
	FAKETIME=+$SHIFT_S DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
		LD_PRELOAD=$(vs_libfaketime) veristore "$DATA" "$MNT" -o "s3=9000,s3-lock=30d,s3-access-log=$T/access.log" ||
		fail "no start on day $1"
	cases "${@:2}"
	vs_unmount
}

vs_mount s3=9000
cases no_locks_by_default private_buckets ignored_parts
vs_remount "s3=9000,s3-public,s3-lock=30d,s3-access-log=$T/access.log"
cases versions suspension awkward_keys conditions copies many_deletes locks permissions readers public access_log
cases mounts snapshots volumes backups
vs_unmount
vs_expect 0 '' veristore-admin fsck "$DATA"

NOON=$((($(date +%s) / 86400 + 1) * 86400 + 43200))
on_day 0 set_rules
on_day 3 noncurrent_expiry
on_day 12 current_expiry

# Version 1 of the settings, of the names and of the attribute of a version.
SHIFT_S=0 DATA=$T/fixture
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/versions-1.backup" "$DATA"
vs_mount s3=9000
cases fixture
vs_unmount

# The tier is the endpoint of another store.
DATA=$T/server
vs_mount s3=9001
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env 2>/dev/null)"
DATA=$T/tiered MNT=$T/tiered-mnt
mkdir "$MNT"
AWS_EC2_METADATA_DISABLED=true no_proxy='*' vs_mount s3=9000,tier=s3://bucket/fs,tier-endpoint=http://127.0.0.1:9001
cases tier
