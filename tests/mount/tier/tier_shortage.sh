#!/bin/bash
# P8: with an encrypted tier, repair, fsck and restore take no shortage for damage.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_shortage.sh
. "$SRC/tests/mount/lib_shortage.sh"

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
DATA=$T/server
vs_mount "s3=$CL_IP:9000,segment=4M"
mkdir "$MNT/bucket" tiered.mnt
eval "$(vs_admin key create tier --user "$UID" --env)"
DATA=$T/tiered MNT=$T/tiered.mnt
tier=tier-endpoint=http://$CL_IP:9000,tier-key=$T/key
fill "tier=s3://bucket/files,$tier"
vs_expect 0 '' vs_admin tier backup
vs_expect 0 '' vs_admin tier evict /
vs_unmount
each_fails new admin --key key repair work new
each_fails work admin --key key fsck work
each_fails new admin restore -o "$tier" s3://bucket/files new
