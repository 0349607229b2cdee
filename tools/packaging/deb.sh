#!/bin/bash
# deb.sh BUILD_DIR OUTPUT_DIR: package the built programs by debian/rules, and leave the source tree
# as it is.  Does not need root.
set -euo pipefail
umask 022
build=$(realpath "$1") output=$(realpath "$2")

version=$(dpkg-parsechangelog -S Version)
if ! grep -qF "\"$version\"" tools/common/version.h; then
	echo "version $version in debian/changelog differs from tools/common/version.h" >&2
	exit 1
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/source"
cp -r debian "$work/source/"
ln -s "$PWD"/{tools,docs,README.md,CHANGELOG.md,CONTRIBUTING.md} "$work/source/"
cd "$work/source"
dh_clean

# The package depends on this release's libraries.  The suffix sorts as the releases do.
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "${ID/#debian/deb}${VERSION_ID:-${VERSION_CODENAME:-}}" | tr -cd a-z0-9.)
sed -i "1s/)/+$release)/" debian/changelog

MAKEFLAGS='' PROGRAMS=$build DH_QUIET=1 DEB_RULES_REQUIRES_ROOT=no debian/rules binary
cp ../veristore_*.deb "$output"
