#!/bin/bash
# A minimal Debian in a directory, on this machine's kernel.  Needs root.
#
#   root.sh create DIR RELEASE       install it, with make, sudo and the sudo user "user"
#   root.sh run DIR USER COMMAND...  copy the tracked sources and history to /src, and run COMMAND there
#
# As in a container, /sys is read-only, and every process and mount ends with COMMAND.
set -euo pipefail
self=$(realpath "$0")
source=${self%/tests/*}

die()
{
	echo "root.sh: $*" >&2
	exit 125
}

create() # RELEASE
{
	(cd "$source" && sh tests/deps.sh root)
	mmdebstrap --quiet --variant=minbase --include=make,sudo --dpkgopt=force-unsafe-io "$1" "$root"
	chroot "$root" useradd --create-home user
	echo 'user ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/user"
	cp /etc/hosts "$root/etc/"
}

# Unchanged files keep their times, so that a second run builds only what has changed.
copy_sources() # USER
{
	local stage=$root/src.new
	rm -rf "$stage"
	mkdir "$stage"
	# The upgrade tests build the last release from the history.
	git clone --quiet --no-checkout --no-local "$source" "$stage"
	git -C "$stage" reset --quiet
	git -C "$source" ls-files -z | tar -C "$source" --null -T - -c | tar -C "$stage" -x
	rsync -rlp --checksum --delete --exclude=/build "$stage/" "$root/src"
	rm -r "$stage"
	chroot "$root" chown -R "$1:" /src
}

# The first process of the new namespaces.  After chroot, the kernel would refuse user namespaces.
enter() # USER COMMAND...
{
	mount --bind "$root" "$root"
	cd "$root"
	mount -t proc proc proc
	mount -t sysfs -o ro sys sys
	mount -t tmpfs -o mode=755 run run
	# Debian 13 keeps /tmp in memory.
	grep -q '^12\.' etc/debian_version || mount -t tmpfs tmp tmp
	mount --rbind /dev dev
	mount -t tmpfs shm dev/shm
	# The mode that udev gives it on an installed system.
	mknod -m 666 run/fuse c 10 229
	mount --bind run/fuse dev/fuse
	pivot_root . mnt
	umount -l /mnt
	cd /src
	setpriv --reuid="$1" --regid="$1" --init-groups --reset-env "${@:2}"
}

[ $# -ge 3 ] || die "usage: $0 create DIR RELEASE | run DIR USER COMMAND..."
[ "$(id -u)" = 0 ] || die "needs root"
root=$(realpath -m "$2")
case $1 in
create) create "$3" ;;
run)
	[ -e "$root/etc/sudoers.d/user" ] && [ "$root" != / ] || die "$root was not made by 'root.sh create'"
	exec 9<"$root"
	flock -n 9 || die "$root is in use"
	copy_sources "$3"
	unshare --mount --pid --fork --kill-child --propagation private bash "$self" enter "$root" "${@:3}" 9<&-
	;;
enter)
	[ $$ = 1 ] || die "'enter' is a step of 'run'"
	enter "${@:3}"
	;;
*) die "unknown command '$1'" ;;
esac
