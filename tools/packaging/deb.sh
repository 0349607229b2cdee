#!/bin/bash
# deb.sh BUILD_DIR OUTPUT_DIR: package the built programs for Debian.  Does not need root.
set -euo pipefail
umask 022
build=$1 output=$(realpath "$2") source=$PWD/tools/packaging/debian

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
root=$work/debian/veristore
doc=$root/usr/share/doc/veristore

version=$(dpkg-parsechangelog -l "$source/changelog" -S Version)
if ! grep -qF "\"$version\"" tools/common/version.h; then
	echo "version $version in $source/changelog differs from tools/common/version.h" >&2
	exit 1
fi

# The package depends on this release's libraries.  The suffix sorts as the releases do.
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "${ID/#debian/deb}${VERSION_ID:-${VERSION_CODENAME:-}}" | tr -cd a-z0-9.)

# Debian 13 forbids packages to use /lib and /sbin.  Follow the system's own packages.
base=
! dpkg-query -S /usr/bin/bash >/dev/null 2>&1 || base=/usr

env -i PATH="$PATH" DESTDIR="$root" prefix=/usr helperdir="$base/sbin" unitdir="$base/lib/systemd/system" \
	bash tools/packaging/install.sh install "$build"
cp "$source/control" "$work/debian/"
sed "1s/)/+$release)/" "$source/changelog" >"$work/debian/changelog"
install -d "$root/DEBIAN" "$root/etc/veristore"
install -m 755 "$source"/{postinst,prerm,postrm} "$root/DEBIAN/"
install -m 644 "$source/copyright" "$work/debian/changelog" "$doc/"
strip --remove-section=.comment "$root"/usr/bin/*
gzip -9n "$doc/changelog" "$root"/usr/share/man/*/*
for type in veristore fuse.veristore; do
	ln -s veristore.8.gz "$root/usr/share/man/man8/mount.$type.8.gz"
done

cd "$work"
(cd "$root" && find . -path ./DEBIAN -prune -o -type f -printf '%P\0' | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
dpkg-shlibdeps "$root"/usr/bin/*
dpkg-gencontrol -P"$root"
dpkg-deb --root-owner-group --build "$root" "$output"
