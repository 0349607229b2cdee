# shellcheck shell=bash
# What the guests have in common: Debian's kernel, an initial RAM disk, and qemu's options.
set -eu
export LC_ALL=C
PATH=$PATH:/usr/sbin:/sbin

SRC=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
KERNEL=${KERNEL:-6.1}
KERNEL_DIR=$SRC/build/guest/linux-$KERNEL
MODULES='virtio_pci virtio_blk 9pnet_virtio 9p crc32c ext4 overlay fuse loop veth bridge
	unix_diag tcp_diag'

# Software emulation, so that no privilege is needed.  The guest has no network device.
# A processor without AVX, and fixed addresses (norandmaps), make the emulation faster.
# shellcheck disable=SC2034,SC2054
QEMU=(qemu-system-x86_64 -accel tcg,thread=multi -cpu Westmere -smp 2 -m 3G
	-nic none -display none -vga none -monitor none -no-reboot -kernel "$KERNEL_DIR/vmlinuz")
# On a busy machine the kernel would distrust the TSC, and its timer check would fail.
# shellcheck disable=SC2034
KERNEL_OPTIONS='console=ttyS0 quiet oops=panic panic=-1 mitigations=off
	tsc=reliable clocksource=tsc no_timer_check norandmaps'

die()
{
	echo "guest: $*" >&2
	exit 125
}

# Fill KERNEL_DIR with vmlinuz, its release, and in initrd/ busybox and the modules in load order.
kernel_unpack()
(
	work=$KERNEL_DIR/packages
	rm -rf "$KERNEL_DIR"
	mkdir -p "$work" "$KERNEL_DIR"/initrd/{bin,modules}
	sh "$SRC/tests/deps.sh" kernel "$KERNEL" "$work"
	cd "$work"
	mkdir -p usr/lib usr/bin
	ln -s usr/lib usr/bin .
	for package in ./*.deb; do
		dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink
	done
	release=$(ls lib/modules)
	depmod -b . "$release"
	# shellcheck disable=SC2086
	modprobe -C /dev/null -d . -S "$release" --show-depends -a $MODULES >order
	awk '$1 == "insmod" && !seen[$2]++ {print 100 + NR, $2}' order | while read -r n file; do
		xz -dcf "$file" >"../initrd/modules/$n-$(basename "$file" .xz)"
	done
	cp bin/busybox ../initrd/bin/
	cp "$(find . -type f -name 'vmlinuz*')" ../vmlinuz
	cd ..
	rm -rf "$work"
	echo "$release" >release
)

# Install qemu, and download the kernel unless it is cached.
guest_prepare()
{
	[ "$(uname -m)" = x86_64 ] || die "the guest runs this machine's programs, which must be for x86-64"
	(cd "$SRC" && sh tests/deps.sh guest) >&2
	mkdir -p "$SRC/build/guest"
	{
		flock 9
		[ "$KERNEL_DIR/release" -nt "$SRC/tests/guest/lib.sh" ] || kernel_unpack >&2
	} 9>"$SRC/build/guest/lock"
}

# make_initrd INIT FILE: write a RAM disk that starts the script INIT.
make_initrd()
{
	cp -r "$KERNEL_DIR/initrd" "$2.d"
	install -m 755 "$1" "$2.d/init"
	(cd "$2.d" && find . | bin/busybox cpio -o -H newc) >"$2" 2>/dev/null
	rm -r "$2.d"
}

# show_console FILE
show_console()
{
	echo "--- end of the guest's console"
	tail -n 60 "$1" | tr -d '\r'
} >&2
