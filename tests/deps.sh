#!/bin/sh
# Install the Debian packages that building and testing need.
#
#   deps.sh flags FILE
#                   install nothing: name what the programs lack, or write FILE, the make
#                   fragment that says which libraries there are
#   deps.sh build   packages for building the programs and the tests
#   deps.sh mount   packages for the mount tests, promtool and PostgreSQL
#   deps.sh long    a browser and packaging tools, for the long tests
#   deps.sh s3      an S3 server and clients, for make test-s3
#   deps.sh peers   MooseFS, CephFS and GlusterFS, for make bench-peers
#   deps.sh containers
#                   podman, Samba and Ganesha, for make test-containers
#   deps.sh chart   Helm and Kubernetes from conda-forge, for make test-chart
#   deps.sh kubernetes
#                   the same and a container runtime, for make test-kubernetes
#   deps.sh guest   qemu and tools, for make test-guest
#   deps.sh root    packages that install Debian into a directory
#   deps.sh arm64   a cross compiler and an emulator, for make test-arm64
#   deps.sh kernel VERSION DIR
#                   download the packages of Linux VERSION and of busybox to DIR
#   deps.sh libraries
#                   print the packages of the libraries
#   deps.sh deb     packages for make deb
#   deps.sh image   packages for make image
#   deps.sh check   packages for make check and make fuzz
#
# DEPS=skip installs nothing: parts whose library is missing are left out.
set -eu

# program:package, and make variable:pkg-config name:package
TOOLS='cc:gcc pkg-config:pkg-config protoc-c:protobuf-c-compiler'
LIBRARIES='FUSE:fuse3:libfuse3-dev ISAL:libisal:libisal-dev XXHASH:libxxhash:libxxhash-dev SSL:openssl:libssl-dev
	JSON:jansson:libjansson-dev HTTP:libmicrohttpd:libmicrohttpd-dev EDIT:libedit:libedit-dev
	ZSTD:libzstd:libzstd-dev CURL:libcurl:libcurl4-openssl-dev XML:expat:libexpat1-dev
	HTTP2:libnghttp2:libnghttp2-dev PROTOBUF:libprotobuf-c:libprotobuf-c-dev'
MOUNT='xfsprogs btrfs-progs faketime acl attr sqlite3 git openssl curl jq iproute2 zstd rsync e2fsprogs strace
	python3 vim libcap2-bin systemd lmdb-utils libpq5 libxml2 procps python3-grpcio python3-protobuf'
LONG='chromium dpkg-dev debhelper lintian rclone python3-boto3'
S3='radosgw ceph-mon ceph-osd rclone s3cmd rsync s3fs curl jq openssl iproute2 restic awscli python3-boto3'
PEERS='moosefs-master moosefs-chunkserver moosefs-client ceph-mon ceph-mgr ceph-osd ceph-mds ceph-fuse ceph-common
	glusterfs-server glusterfs-client iproute2 git rsync sqlite3'
KUBERNETES='containerd runc containernetworking-plugins dnsmasq-base iproute2 openssl procps sqlite3 jq python3
	python3-grpcio python3-protobuf'
GUEST='qemu-system-x86 kmod e2fsprogs xz-utils'
CHECK='clang clang-format clang-tidy cppcheck shellcheck flake8 libclang-rt-dev'
APT_FAILED=100 # sudo fails with 1

missing()
{
	for p; do
		dpkg-query -W -f '${Status}\n' "$p" 2>/dev/null | grep -q '^install ok installed' ||
			echo "$p"
	done
}

# Whether apt can run as root.  sudo asks for a password only at a terminal.
may_install()
{
	[ "$(id -u)" = 0 ] || sudo -n true 2>/dev/null || { command -v sudo >/dev/null && at_terminal; }
}

# A parallel make gives its standard input to one job only, and sudo reads from /dev/tty anyway.
at_terminal()
{
	[ -t 2 ] && (: </dev/tty) 2>/dev/null
}

# Wait for another apt.  DPkg::Lock::Timeout would not cover the locks of the lists and downloads.
apt()
{
	set -- env DEBIAN_FRONTEND=noninteractive LC_ALL=C apt-get -qq "$@"
	[ "$(id -u)" = 0 ] || set -- sudo "$@"
	holder=
	until errors=$("$@" 2>&1 >/dev/null); do
		status=$?
		lock=$(echo "$errors" | grep 'Could not get lock') || {
			echo "$errors" >&2
			return $status
		}
		[ "$lock" = "$holder" ] || echo "waiting for another apt: ${lock#E: }"
		holder=$lock
		sleep 2
	done
}

need()
{
	[ "${DEPS:-}" != skip ] && command -v dpkg-query >/dev/null || return 0
	lack=$(missing "$@" | xargs)
	[ -n "$lack" ] || return 0
	if may_install; then
		echo "installing: $lack"
		# The lists may be out of date.  A source that cannot be reached need not be one of ours.
		apt update || [ $? = $APT_FAILED ] &&
			apt install -y --no-install-recommends $lack && return 0
	fi
	cat >&2 <<-END
		Packages are missing.  Install them with this command, or set DEPS=skip to go without:
		  sudo apt-get install --no-install-recommends $lack
	END
	return 1
}

# Fail unless the programs can be built.
check_build()
{
	lack=
	for row in $TOOLS; do
		command -v "${row%:*}" >/dev/null || lack="$lack ${row#*:}"
	done
	for row in $LIBRARIES; do
		pc=${row#*:}
		pkg-config --exists "${pc%:*}" 2>/dev/null || lack="$lack ${row##*:}"
	done
	[ -n "$lack" ] && [ "${DEPS:-}" != skip ] || return 0
	cat >&2 <<-END
		Packages are missing.  On Debian, \`make deps\` installs them, and so does this command:
		  sudo apt-get install --no-install-recommends$lack
	END
	return 1
}

flags()
{
	for row in $LIBRARIES; do
		pc=${row#*:}
		pc=${pc%:*}
		if pkg-config --exists "$pc"; then
			echo "${row%%:*}_CFLAGS := $(pkg-config --cflags "$pc")"
			echo "${row%%:*}_LIBS := $(pkg-config --libs "$pc")"
		fi
	done
}

packages() # ROW...
{
	for row; do echo "${row##*:}"; done
}

# In Debian 12, promtool is part of a package that would start a server.
fetch_promtool()
{
	if [ "${DEPS:-}" = skip ] || [ -x build/promtool ] || command -v promtool >/dev/null; then
		return 0
	fi
	dir=$(mktemp -d)
	(cd "$dir" && { apt-get -qq download promtool || apt-get -qq download prometheus; } &&
		dpkg-deb -x ./*.deb .) >/dev/null 2>&1 &&
		mkdir -p build && cp "$dir/usr/bin/promtool" build/promtool ||
		echo "cannot download promtool: the tests that need it will be skipped" >&2
	rm -rf "$dir"
}

# Unpacked, because installing it would create a database and start a server.
fetch_postgresql()
{
	for program in /usr/lib/postgresql/*/bin/pgbench build/postgresql/usr/lib/postgresql/*/bin/pgbench; do
		[ "${DEPS:-}" != skip ] && [ ! -x "$program" ] || return 0
	done
	dir=$(mktemp -d)
	server=$(apt-cache depends postgresql 2>/dev/null | awk '/Depends: postgresql-[0-9]/ {print $2; exit}')
	(cd "$dir" && apt-get -qq download "$server" "postgresql-client-${server#*-}" &&
		for deb in *.deb; do dpkg-deb -x "$deb" root; done) >/dev/null 2>&1 &&
		rm -rf build/postgresql && mv "$dir/root" build/postgresql ||
		echo "cannot download PostgreSQL: the test that needs it will be skipped" >&2
	rm -rf "$dir"
}

# Debian's aws CLI and boto3 predate conditional writes and trailing checksums.
fetch_s3_clients()
{
	if [ "${DEPS:-}" = skip ] || [ -x build/s3-clients/bin/aws ] || ! command -v micromamba >/dev/null; then
		return 0
	fi
	timeout 300 micromamba create -y -q -p "$PWD/build/s3-clients" -c conda-forge \
		awscli=2.36.47 boto3=1.43.107 >/dev/null || {
		echo "cannot install a current aws CLI and boto3: the tests will use Debian's" >&2
		rm -rf build/s3-clients
	}
}

# Debian has neither Helm nor the servers of Kubernetes.
fetch_kubernetes()
{
	[ "${DEPS:-}" != skip ] && [ ! -x build/kubernetes/bin/helm ] || return 0
	if ! command -v micromamba >/dev/null; then
		echo "cannot install Kubernetes and Helm from conda-forge: micromamba is missing." \
			"Install it, or put helm, kubectl, etcd, kubelet and the kube-* servers into PATH and set DEPS=skip." >&2
		exit 1
	fi
	echo "installing: Kubernetes and Helm, into build/kubernetes"
	micromamba create -y -q -p "$PWD/build/kubernetes" -c conda-forge kubernetes-server=1.34 kubernetes-node=1.34 \
		kubernetes-client=1.34 kubernetes-helm=4 etcd >/dev/null || {
		rm -rf build/kubernetes
		exit 1
	}
}

# Make apt read Debian 12, 13 and its backports from this machine's mirror.  The package lists
# stay in the current directory, so the machine's own do not change.
use_kernel_suites()
{
	# shellcheck disable=SC2016
	mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' 'Component: main' |
		awk '$2 ~ /^(bookworm|trixie|(old)*stable)$/ {print $1; exit}')
	[ -n "$mirror" ] || {
		echo "cannot download a kernel: apt has no Debian mirror" >&2
		exit 1
	}
	mkdir -p apt/lists/partial apt/none
	for suite in bookworm trixie trixie-backports; do
		echo "deb [arch=amd64 signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main"
	done >apt/sources.list
	cat >apt/conf <<-END
		Dir::Etc::SourceList "$PWD/apt/sources.list";
		Dir::Etc::SourceParts "$PWD/apt/none";
		Dir::State::Lists "$PWD/apt/lists";
		Dir::Cache "$PWD/apt";
	END
	export APT_CONFIG="$PWD/apt/conf"
	apt-get -qq -o APT::Sandbox::User="$(id -un)" update
}

# download_kernel VERSION: the latest build, into the current directory.  Newer builds are split
# into several packages.
download_kernel()
{
	build=$(apt-cache pkgnames "linux-image-$1." | sed -n 's/^linux-image-\(.*[0-9]-amd64\)$/\1/p' |
		sort -V | tail -n 1)
	[ -n "$build" ] && echo "downloading: Linux $build" &&
		apt-cache pkgnames linux- | grep -Fx "$(printf "linux-%s-$build\n" image base binary modules)" |
		xargs apt-get -qq -o APT::Sandbox::User="$(id -un)" download busybox-static
}

# A stamp newer than this script says that a set was complete.
once()
{
	set=$1
	shift
	stamp=build/deps.$set
	if [ -e "$stamp" ] && [ "$stamp" -nt "$0" ]; then
		return 0
	fi
	[ "${DEPS:-}" != skip ] || return 0
	need "$@"
	mkdir -p build
	touch "$stamp"
}

# shellcheck disable=SC2086
case ${1:?usage: deps.sh flags|build|mount|long|s3|peers|containers|chart|kubernetes|guest|root|arm64|kernel|libraries|deb|image|check} in
mount)
	once mount $MOUNT
	fetch_promtool
	fetch_postgresql
	;;
long) once long $LONG ;;
s3)
	once s3 $S3
	fetch_s3_clients
	;;
peers) once peers $PEERS ;;
containers) once containers podman podman-compose netavark aardvark-dns iptables curl runc busybox-static samba smbclient nfs-ganesha-vfs libnfs-utils jq iproute2 python3 ;;
chart)
	fetch_kubernetes
	once chart jq
	fetch_promtool
	;;
kubernetes)
	fetch_kubernetes
	once kubernetes $KUBERNETES
	fetch_promtool
	;;
guest) once guest $GUEST ;;
root) once root mmdebstrap dpkg-dev git rsync ;;
arm64) once arm64 gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user mmdebstrap ;;
kernel)
	cd "$3"
	# This machine's package lists may be empty, out of date, or of an older release.
	download_kernel "$2" || { may_install && apt update && download_kernel "$2"; } ||
		{ use_kernel_suites && download_kernel "$2"; } || {
		echo "cannot download Linux $2: Debian 12, 13 and its backports have no such kernel" >&2
		exit 1
	}
	;;
libraries) packages $LIBRARIES libcmocka-dev | xargs ;;
deb) once package dpkg-dev debhelper ;;
image) once image busybox-static ca-certificates curl jq ;;
check) once check $CHECK ;;
build)
	set=$(packages $TOOLS $LIBRARIES)
	once build $set make fuse3 libcmocka-dev
	;;
flags)
	check_build
	mkdir -p "$(dirname "$2")"
	flags >"$2.tmp"
	mv "$2.tmp" "$2"
	;;
*)
	echo "deps.sh: unknown set $1" >&2
	exit 2
	;;
esac
