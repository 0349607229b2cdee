#!/bin/bash
# systemd.sh BUILD_DIR: test the Debian package in an emulated Debian 12 with systemd.
#
# The guest boots three times, and each time runs a part of systemd_cases.sh.  The first boot ends
# with a reboot and the second with a power cut.
#
# Environment: KERNEL (6.1), GUEST_SECONDS for each boot (1200).
# shellcheck source=lib.sh
. "$(dirname "$0")/lib.sh"

[ $# = 1 ] || die "usage: $0 BUILD_DIR"
[ "$(id -u)" = 0 ] || die "building the guest's root file system needs root"
build=$(realpath "$1") limit=${GUEST_SECONDS:-1200}
cd "$SRC"
guest_prepare
sh tests/deps.sh root

job=$(mktemp -d)
share=$job/share
qemu=
finish()
{
	[ -z "$qemu" ] || kill "$qemu" 2>/dev/null || true
	wait
	rm -rf --one-file-system "$job"
}
trap finish EXIT
trap 'exit 130' INT TERM HUP

# Unpack a minimal Debian with the package's dependencies into $job/root.
make_root()
{
	local packages archive
	packages=systemd,systemd-sysv,udev,dbus,$(dpkg-deb -f "$share"/*.deb Depends |
		sed -E 's/\([^)]*\)//g; s/ //g')
	archive=build/guest/root-$(cksum <<<"$packages" | cut -d' ' -f1).tar
	if [ ! -e "$archive" ]; then
		echo "installing Debian 12 for the guest"
		mmdebstrap --quiet --variant=apt --format=tar --include="$packages" bookworm "$archive.new"
		mv "$archive.new" "$archive"
	fi
	mkdir "$job/root"
	tar -x -f "$archive" -C "$job/root"
}

configure_root()
(
	cd "$job/root"
	mkdir job srv/disk
	cat >etc/fstab <<-END
		/dev/vda /         ext4 defaults 0 0
		/dev/vdb /srv/disk ext4 defaults 0 0
		job      /job      9p   trans=virtio,msize=512000 0 0
	END
	cat >etc/systemd/system/cases.service <<-END
		[Unit]
		RequiresMountsFor=/job
		SuccessAction=reboot
		FailureAction=reboot
		[Service]
		ExecStart=/bin/bash /job/systemd_cases.sh
		StandardOutput=append:/job/output
	END
	ln -s ../cases.service etc/systemd/system/multi-user.target.wants/
	# Nobody logs in, and logind's start can time out under emulation.
	ln -s /dev/null etc/systemd/system/systemd-logind.service
	ln -s /dev/null etc/systemd/system/getty.target
)

# boot PART: run the guest until it ends, or asks for a power cut.  False if the part did not finish.
boot()
{
	local end=$((SECONDS + limit))
	echo "$1" >"$share/part"
	: >"$share/output"
	rm -f "$share"/{finished,cut-power}
	"${QEMU[@]}" -initrd "$job/initrd" -append "$KERNEL_OPTIONS" -serial "file:$job/console" \
		-drive "file=$job/root.img,format=raw,if=virtio" -drive "file=$job/data.img,format=raw,if=virtio" \
		-virtfs "local,path=$share,mount_tag=job,security_model=none" </dev/null &
	qemu=$!
	tail -n +1 -s 0.2 -f --pid="$qemu" "$share/output" | tee -a "$job/results" &
	while kill -0 "$qemu" && [ ! -e "$share/cut-power" ] && [ $SECONDS -lt $end ]; do
		sleep 0.2
	done 2>/dev/null
	{
		kill -KILL "$qemu" || true
		wait "$qemu"
	} 2>/dev/null
	qemu=
	wait
	[ $SECONDS -lt $end ] || echo "the guest did not stop in $limit seconds (GUEST_SECONDS)"
	[ $SECONDS -lt $end ] && [ -e "$share/finished" ]
}

mkdir "$share"
DPKG_DEB_COMPRESSOR_LEVEL=0 bash tools/packaging/deb.sh "$build" "$share" >/dev/null
cp tests/guest/systemd_cases.sh "$share/"
make_root
configure_root
mke2fs -q -t ext4 -d "$job/root" "$job/root.img" 4G >/dev/null
mke2fs -q -t ext4 "$job/data.img" 8G >/dev/null
make_initrd tests/guest/systemd_init.sh "$job/initrd"

failed=0
for part in first_boot after_reboot after_power_cut; do
	boot $part && continue
	show_console "$job/console"
	failed=1
	break
done
echo "$(grep -c '^PASS ' "$job/results") passed, $failed failed"
exit $failed
