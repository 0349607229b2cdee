#!/bin/bash
# debian.sh RELEASE: in a fresh Debian, follow the README as a sudo user and as root, then build
# and install the package.  Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
release=${1:?usage: debian.sh RELEASE}
root=$(mktemp -d /var/tmp/veristore-debian.XXXXXX)
trap 'rm -rf --one-file-system "$root"' EXIT
chmod 755 "$root"

run() # USER SCRIPT
{
	echo "$release, $1: $2"
	bash tests/platform/root.sh run "$root" "$1" env WERROR=-Werror sh -ec "$2"
}

try='make run; mountpoint mnt; cp README.md mnt; make stop; make run; cmp README.md mnt/README.md; make stop'
bash tests/platform/root.sh create "$root" "$release"
run user "$try; make test"
run root "$try; CI=true make test-long ONLY='short ci'"
run root 'make deb; apt-get -qq install ./build/veristore_*.deb; veristore --version'
