#!/bin/bash
# arm64.sh [MAKE ARGUMENT...]: cross-build for arm64, and open the format fixtures, which were
# written on x86-64, under qemu-user.  Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
dir=$PWD/build/arm64
sysroot=$dir/sysroot
programs=(veristore veristore-admin veristore-bench)

sh tests/deps.sh mount
bash tools/packaging/arm64.sh "$@"
mkdir -p "$dir/bin"
for program in "${programs[@]}"; do
	printf '#!/bin/bash\nexec qemu-aarch64 -cpu cortex-a72 -L %q %q "$@"\n' "$sysroot" "$dir/$program" >"$dir/bin/$program"
	chmod +x "$dir/bin/$program"
done
# A test does not recognize an emulated daemon as its own, but the PID namespace ends it.
for test in formats/compat admin/admin_backup_key; do
	VS_BIN=$dir/bin timeout -s KILL 1800 unshare --pid --kill-child --mount-proc bash "tests/mount/$test.sh"
	echo "PASS mount/$test on arm64"
done

# This machine has no arm64 libraries, so the image must hold all that its programs need.
SYSROOT=$sysroot bash tools/packaging/image/image.sh "$dir" "$dir/image"
for program in veristore veristore-admin veristore-csi curl fusermount3; do
	qemu-aarch64 -L "$dir/image/root" "$dir/image/root/usr/bin/$program" --version
done
qemu-aarch64 "$dir/image/root/bin/sh" -c :
echo "PASS the image on arm64"
