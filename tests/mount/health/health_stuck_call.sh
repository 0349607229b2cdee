#!/bin/bash
# Health reports a call or an S3 request that has not returned within timeout=.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need mkfs.ext4 fsfreeze curl
[ "$(id -u)" = 0 ] || skip "only root can mount a disk"

is_stuck()
{
	vs_admin health | grep -q 'has not returned'
}

expect_report() # KIND COMMAND...
{
	local kind=$1 status
	shift
	fsfreeze -f "$DATA" || fail "cannot freeze the disk"
	"$@" &
	vs_wait 20 is_stuck
	status=$?
	vs_admin health --json >"$T/health"
	fsfreeze -u "$DATA"
	[ $status = 0 ] && grep -q call-stuck "$T/health" && grep -qE "a call \(($kind)\)" "$T/health" ||
		fail "$kind is not reported: $(cat "$T/health")"
	wait $! || fail "$kind has failed"
	! is_stuck || fail "$kind is still reported"
}

put() # PATH [OPTION...]
{
	curl -sSf --noproxy '*' -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "http://$S3/$1"
}

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000
mkdir "$DATA"
mkfs.ext4 -qF "$T/disk" 200M && mount -o loop "$T/disk" "$DATA" || skip "cannot mount an image"
vs_mount "timeout=1,s3=$S3"
eval "$(vs_admin key create owner --user "$UID" --env 2>/dev/null)"
vs_expect 0 '' put bucket
expect_report 'S3 request' put bucket/object --data-binary content
expect_report '[a-z]+' dd if=/dev/zero of="$MNT/f" count=100 conv=fsync status=none
vs_unmount
