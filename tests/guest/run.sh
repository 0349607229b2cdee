#!/bin/bash
# Run a command on Debian's kernel, as root in the current directory of an emulated guest.
#
#   run.sh COMMAND [ARG...]
#
# The guest sees this machine's files, except those in /run and /dev, and its changes to them are
# discarded.  TMPDIR is an empty ext4 file system, and VS_GUEST is 1.  Of the environment, the
# guest gets VS_*, VARIANT, JOBS and TEST_SECONDS.
#
# Environment: KERNEL (6.1), GUEST_SECONDS for the whole run (9000).
# The exit status is the command's, or 125 if the guest did not finish it.
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"

[ $# -gt 0 ] || die "usage: $0 COMMAND [ARG...]"
limit=${GUEST_SECONDS:-9000}
guest_prepare

job=$(mktemp -d)
qemu=
finish()
{
	[ -z "$qemu" ] || kill "$qemu" 2>/dev/null || true
	wait
	rm -rf "$job"
}
trap finish EXIT
trap 'exit 130' INT TERM HUP

# Print the script that the guest runs.
guest_command()
{
	local name dir
	echo 'set -e'
	# A case that takes 4 s on the host can take two minutes.
	echo 'export VS_WAIT_SECONDS=600 TEST_SECONDS=3000'
	for name in $(compgen -e | grep -xE 'VS_.*|VARIANT|JOBS|TEST_SECONDS'); do
		printf 'export %s=%q\n' "$name" "${!name}"
	done
	echo 'export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TMPDIR=/guest/tmp VS_GUEST=1'
	# The guest's own /run and /dev would hide these.
	for dir in "$(realpath "$SRC")" "$(pwd -P)"; do
		case $dir in
		/run/* | /dev/*) printf 'mount --mkdir --bind %q %q\n' "/guest/root$dir" "$dir" ;;
		esac
	done
	printf 'cd %q\nexpected=%q\n' "$(pwd -P)" "$KERNEL"
	cat <<-'END'
		echo "guest: Linux $(uname -r)" >&2
		[[ $(uname -r) == "$expected".* ]] || { echo "guest: expected Linux $expected"; exit 125; }
	END
	printf '%q ' "$@"
}

mkdir "$job/share"
guest_command "$@" >"$job/share/command"
touch "$job/share/output" "$job/console"
make_initrd "$SRC/tests/guest/init.sh" "$job/initrd"
mke2fs -q -t ext4 -E lazy_journal_init=1 "$job/disk" 16G >/dev/null

timeout -k 10 "$limit" "${QEMU[@]}" -initrd "$job/initrd" -append "$KERNEL_OPTIONS" \
	-serial "file:$job/console" -drive "file=$job/disk,format=raw,if=virtio,cache=unsafe" \
	-virtfs local,path=/,mount_tag=host,security_model=none,readonly=on,multidevs=remap \
	-virtfs "local,path=$job/share,mount_tag=job,security_model=none" </dev/null &
qemu=$!
tail -n +1 -s 0.2 -f --pid="$qemu" "$job/share/output" &
ended=0
wait "$qemu" || ended=$?
qemu=
wait

if [ ! -s "$job/share/status" ]; then
	show_console "$job/console"
	[ $ended != 124 ] || die "the command did not finish in $limit seconds (GUEST_SECONDS)"
	die "the guest stopped before the command finished (qemu's exit status is $ended)"
fi
exit "$(cat "$job/share/status")"
