#!/bin/bash
# image.sh BUILD_DIR OUTPUT_DIR: the work of `make image`.  It leaves the files in OUTPUT_DIR/root,
# and the image in OUTPUT_DIR/veristore.tar.  With SYSROOT (see root.sh), the image is for arm64.
set -euo pipefail
build=$1 output=$2 here=tools/packaging/image
name=localhost/veristore:$(sed -n 's/^#define VS_VERSION "\(.*\)"$/\1/p' tools/common/version.h)

mkdir -p "$output"
rm -rf "$output/root"
# The Helm chart stores its certificates with curl.
bash $here/root.sh "$output/root" "$build"/veristore{,-admin,-csi} "${SYSROOT:-}"/{bin/fusermount3,usr/bin/curl}
install -D -m 644 debian/copyright "$output/root/usr/share/doc/veristore/copyright"
install $here/veristore-s3.sh "$output/root/usr/bin/veristore-s3"
mkdir "$output/root/data"
ARCH=${SYSROOT:+arm64} CONFIG=$(<$here/config.json) bash $here/archive.sh "$name" "$output/root" >"$output/veristore.tar.new"
mv "$output/veristore.tar.new" "$output/veristore.tar"
echo "$output/veristore.tar holds the image $name ($(du -m "$output/veristore.tar" | cut -f1) MiB)"
