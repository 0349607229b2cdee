# shellcheck shell=bash
# P7 over S3: on a full disk a PUT gets 507, reads and deletes go on, and service resumes.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need python3
vs_unshare

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000
mkdir "$T/disk"
mount -t tmpfs -o size=80M tmpfs "$T/disk" || skip "cannot mount a small disk"
DATA=$T/disk/data
vs_mount "segment=8M,s3=$S3"
cp "$DATA/veristore.pid" "$T/daemon.pid" # where vs_cleanup finds it
python3 -B "$SRC/tests/mount/s3/gateway_single.py" "$S3" "$DATA" "$MNT" full_disk || fail "case full_disk"
vs_unmount
