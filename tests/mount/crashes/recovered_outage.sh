#!/bin/bash
# A disk that fills while the bucket is down, or that another program fills, costs no entry of .recovered.
# The tier is the S3 endpoint of another store.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000
vs_mount "s3=$S3,segment=4M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
server=$(vs_pid)

DATA=$T/tiered MNT=$T/tiered-mnt
mkdir "$DATA" "$MNT"
mount -t tmpfs -o size=48M small "$DATA" 2>/dev/null || skip "no small disk can be mounted here"
no_proxy='*' vs_mount "tier=s3://bucket/fs,tier-endpoint=http://$S3,segment=1M,chunk=64K,timeout=2"
mkdir "$MNT/project"
vs_expect 0 '' vs_admin snapshot create empty
echo work >"$MNT/project/notes"
vs_expect 0 restored vs_admin snapshot restore empty project
vs_wait 60 vs_admin tier flush >"$T/out" 2>&1 || fail "the tier does not work: $(cat "$T/out")"
kill "$server"
vs_wait 60 vs_gone "$server" || fail "the tier's server does not stop"
vs_expect 1 'No space left' dd if=/dev/urandom of="$MNT/large" bs=1M count=48
[ "$(cat "$MNT"/.recovered/*/project/notes)" = work ] || fail "the outage has emptied .recovered"

DATA=$T/plain/data MNT=$T/plain-mnt
mkdir "$T/plain" "$MNT"
mount -t tmpfs -o size=48M small "$T/plain" || fail "cannot mount a second small disk"
vs_mount segment=1M,chunk=64K
head -c 20M /dev/urandom >"$MNT/kept"
mkdir "$MNT/project"
vs_expect 0 '' vs_admin snapshot create empty
echo work >"$MNT/project/notes"
vs_expect 0 restored vs_admin snapshot restore empty project
vs_expect 1 'No space left' dd if=/dev/zero of="$T/plain/other" bs=1M count=48
# More than the daemon admits without measuring the space.
vs_expect 1 'No space left' fallocate -l 17M "$MNT/large"
[ "$(cat "$MNT"/.recovered/*/project/notes)" = work ] || fail "another program has emptied .recovered"

DATA=$T/tiny MNT=$T/tiny-mnt
mkdir "$DATA" "$MNT"
mount -t tmpfs -o size=16M small "$DATA" || fail "cannot mount a third small disk"
vs_mount segment=1M,chunk=64K
mkdir "$MNT/project"
vs_expect 0 '' vs_admin snapshot create empty
echo work >"$MNT/project/notes"
vs_expect 0 restored vs_admin snapshot restore empty project
vs_expect 1 'No space left' fallocate -l 16M "$MNT/large"
[ "$(cat "$MNT"/.recovered/*/project/notes)" = work ] || fail "a request that cannot fit has emptied .recovered"
