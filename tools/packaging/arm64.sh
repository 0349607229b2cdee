#!/bin/bash
# arm64.sh [MAKE ARGUMENT...]: cross-build the programs in build/arm64.  Their libraries, and what
# else an image needs, are unpacked in build/arm64/sysroot, with a database for dpkg-query.
set -euo pipefail
sysroot=$PWD/build/arm64/sysroot triplet=aarch64-linux-gnu

register() # ROOT PACKAGE_FILE
{
	dpkg-deb -f "$2" | sed '1a Status: install ok installed' >>"$1/var/lib/dpkg/status"
	echo >>"$1/var/lib/dpkg/status"
	dpkg-deb --fsys-tarfile "$2" | tar -t | sed 's,^\.,,; s,^/$,/.,; s,/$,,' \
		>"$1/var/lib/dpkg/info/$(dpkg-deb -f "$2" Package).list"
}

create_sysroot() # ROOT
{
	local link package
	rm -rf "$1" "$1.packages"
	mkdir -p "$1.packages"
	mmdebstrap --quiet --variant=extract --architectures=arm64 \
		--include="libc6-dev busybox-static curl fuse3 $(sh tests/deps.sh libraries)" \
		--extract-hook="sync-out /var/cache/apt/archives '$1.packages'" \
		"$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$1"
	for link in bin lib; do
		[ -e "$1/$link" ] || ln -s "usr/$link" "$1/$link"
	done
	# An absolute link would lead to this machine's files.
	find "$1" -name '*.so*' -lname '/*' | while read -r link; do
		ln -sfr "$1$(readlink "$link")" "$link"
	done
	mkdir -p "$1/var/lib/dpkg/info"
	for package in "$1.packages"/*.deb; do
		register "$1" "$package"
	done
	rm -r "$1.packages"
}

sh tests/deps.sh arm64
if [ ! -s "$sysroot/var/lib/dpkg/status" ]; then
	create_sysroot "$sysroot.new"
	rm -rf "$sysroot"
	mv "$sysroot.new" "$sysroot"
fi
make B=build/arm64 CC="$triplet-gcc --sysroot=$sysroot" FUSE_CFLAGS=-I=/usr/include/fuse3 \
	LDFLAGS="-L=/usr/lib/$triplet" "$@" build/arm64/veristore{,-admin,-csi,-bench}
