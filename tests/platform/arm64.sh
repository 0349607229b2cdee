#!/bin/bash
# arm64.sh [MAKE ARGUMENT...]: cross-build for arm64, and open the format fixtures, which were
# written on x86-64, under qemu-user.  Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=$PWD/build/arm64
sysroot=$dir/sysroot triplet=aarch64-linux-gnu
programs=(veristore veristore-admin veristore-bench)

sh tests/deps.sh mount
sh tests/deps.sh arm64
mkdir -p "$dir/bin"
if [ ! -d "$sysroot" ]; then
	rm -rf "$sysroot.new"
	mmdebstrap --quiet --variant=extract --architectures=arm64 --include="libc6-dev $(sh tests/deps.sh libraries)" \
		"$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$sysroot.new"
	[ -e "$sysroot.new/lib" ] || ln -s usr/lib "$sysroot.new/lib"
	# An absolute link would lead to this machine's files.
	find "$sysroot.new" -name '*.so*' -lname '/*' | while read -r link; do
		ln -sfr "$sysroot.new$(readlink "$link")" "$link"
	done
	mv "$sysroot.new" "$sysroot"
fi

make B=build/arm64 CC="$triplet-gcc --sysroot=$sysroot" FUSE_CFLAGS=-I=/usr/include/fuse3 \
	LDFLAGS="-L=/usr/lib/$triplet" "$@" "${programs[@]/#/build/arm64/}"

for program in "${programs[@]}"; do
	printf '#!/bin/bash\nexec qemu-aarch64 -cpu cortex-a72 -L %q %q "$@"\n' "$sysroot" "$dir/$program" >"$dir/bin/$program"
	chmod +x "$dir/bin/$program"
done
# A test does not recognize an emulated daemon as its own, but the PID namespace ends it.
for test in formats/compat admin/admin_backup_key; do
	VS_BIN=$dir/bin timeout -s KILL 1800 unshare --pid --kill-child --mount-proc bash "tests/mount/$test.sh"
	echo "PASS mount/$test on arm64"
done
