#!/bin/sh
# Look after the mount point of veristore@.service while nothing is mounted on it.
#
#   mount-point protect RECORD MOUNTPOINT   make the bare directory immutable
#   mount-point stopped RECORD MOUNTPOINT   the same, after the daemon has exited
#   mount-point release RECORD              undo it
#
# The immutable flag stops root too, and unlike a placeholder mount it is already there at boot.
# RECORD is a symbolic link to the directory whose flag this script has set.
# DATA_DIR and EXIT_STATUS come from the environment of the unit.
set -eu
action=$1 record=$2

type_mounted_on()
{
	findmnt --noheadings --output FSTYPE --mountpoint "$1" | tail -n 1
}

is_bare()
{
	case $(type_mounted_on "$1") in
	fuse | fuse.*) return 1 ;;
	esac
	[ -d "$1" ]
}

is_immutable()
{
	lsattr -d "$1" 2>/dev/null | cut -d' ' -f1 | grep -q i
}

release()
{
	[ -L "$record" ] || return 0
	old=$(readlink "$record")
	if is_bare "$old"; then
		chattr -i "$old" || echo "warning: $old is still immutable" >&2
	fi
	rm "$record"
}

protect()
{
	[ "$(readlink "$record")" = "$point" ] || release
	# The daemon refuses a data directory inside the mount point, and says so.
	case $(realpath -m -- "$DATA_DIR")/ in
	"${point%/}"/*) return 0 ;;
	esac
	is_bare "$point" || return 0
	[ -z "$(ls -A "$point")" ] || echo "warning: the mount hides the files in $point" >&2
	! is_immutable "$point" || return 0
	if chattr +i "$point"; then
		ln -sfn "$point" "$record"
		sync "$point" "$(dirname "$record")"
	else
		echo "warning: cannot make $point immutable; programs can write there while it is not mounted" >&2
	fi
}

case $action:${3:-} in
release:* | *:--no-mount)
	release
	;;
protect:?*)
	point=$(realpath -m -- "$3")
	protect
	;;
stopped:?*)
	point=$(realpath -m -- "$3")
	# After other failures the dead mount stays until the restart, which reaches the
	# dependent units only through an active mount unit.
	if [ "${EXIT_STATUS:-}" = 3 ] && [ "$(type_mounted_on "$point")" = fuse.veristore ]; then
		umount --lazy --no-canonicalize "$point"
	fi
	protect
	;;
*)
	echo "MOUNTPOINT is not set" >&2
	exit 1
	;;
esac
