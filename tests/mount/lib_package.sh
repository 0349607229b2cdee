#!/bin/bash
# For cases that install the Debian package; source it after lib.sh.  The case restarts in
# its own mount and network namespaces, where changes to the system go to an overlay in memory.
#
#   package_install    build $T/veristore_*.deb and install it; PATH then finds its programs

[ "$(id -u)" = 0 ] || skip "installing a package needs root"
need dpkg-buildpackage dh
vs_unshare --net

mkdir "$T/overlay"
mount -t tmpfs none "$T/overlay" || skip "cannot mount a tmpfs"
for dir in /etc /usr /lib /sbin /var/lib /var/log /var/cache; do
	[ ! -L $dir ] || continue
	layer=$T/overlay$dir
	mkdir -p "$layer"/{upper,work}
	mount -t overlay overlay -o "lowerdir=$dir,upperdir=$layer/upper,workdir=$layer/work" $dir ||
		skip "cannot mount an overlay on $dir"
done
# Hides the machine's systemd from the maintainer scripts, and keeps `ip netns` private.
mount -t tmpfs none /run || skip "cannot mount a tmpfs on /run"
rm -rf /usr/local/bin/veristore* /etc/veristore /var/lib/veristore-units

package_install()
{
	vs_expect 0 '' env -C "$SRC" DPKG_DEB_COMPRESSOR_LEVEL=0 bash tools/packaging/deb.sh "$VS_BIN" "$T"
	PATH=/usr/sbin:/usr/bin:/sbin:/bin
	vs_expect 0 '' dpkg --no-triggers --install "$T"/veristore_*.deb
}
