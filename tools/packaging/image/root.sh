#!/bin/bash
# root.sh DIRECTORY PROGRAM...: create the root file system of an image, from this Debian system.
# It holds the programs, their libraries, busybox, and the licences of all.  Does not need root.
# With SYSROOT, they come from the arm64 system that arm64.sh has unpacked there.
set -euo pipefail
export LC_ALL=C
umask 022
root=$1
shift
system=${SYSROOT:+$(realpath "$SYSROOT")}
triplet=${SYSROOT:+aarch64-linux-gnu}
triplet=${triplet:-$(gcc -dumpmachine)}
export DPKG_ADMINDIR=$system/var/lib/dpkg

# The package that installed a file, which dpkg knows with or without /usr.
package_of() # FILE
{
	local path
	path=$(realpath "$1")
	path=${path#"$system"}
	{ dpkg-query -S "$path" "${path#/usr}" 2>/dev/null || true; } | sed -n '/^diversion/!{s/: .*//p;q}'
}

# Vulnerability scanners read status.d.
credit() # PACKAGE
{
	local name=${1%:*}
	install -D -m 644 "$system/usr/share/doc/$name/copyright" "$root/usr/share/doc/$name/copyright"
	dpkg-query -s "$1" >"$root/var/lib/dpkg/status.d/$name"
}

add() # FILE DESTINATION
{
	local package
	install -D "$1" "$root$2"
	package=$(package_of "$1")
	if [ -n "$package" ]; then credit "$package"; else "$triplet-strip" "$root$2"; fi
	add_needs "$1"
}

add_library() # NAME
{
	local dir
	[ ! -e "$root/usr/lib/$triplet/$1" ] || return 0
	for dir in "$system"/{usr/,}"lib/$triplet"; do
		[ ! -e "$dir/$1" ] || {
			add "$dir/$1" "/usr/lib/$triplet/$1"
			return
		}
	done
	echo "cannot create $root: the library $1 is missing" >&2
	exit 1
}

# The loader and the libraries that a file names.  glibc loads libgcc_s when it unwinds a stack.
add_needs() # FILE
{
	local name
	for name in $(readelf -lW "$1" | sed -n 's/.*interpreter: \(.*\)]$/\1/p'); do
		[ -e "$root$name" ] || add "$system$name" "$name"
		add_library libgcc_s.so.1
	done
	for name in $(readelf -dW "$1" | sed -n '/\[ld-/d; s/.*(NEEDED).*\[\(.*\)]$/\1/p'); do
		add_library "$name"
	done
}

mkdir "$root"
mkdir -p "$root"/{etc/ssl/certs,run,var/lib/dpkg/status.d}
mkdir -m 1777 "$root/tmp"
for dir in bin lib lib64; do
	mkdir -p "$root/usr/$dir"
	ln -s usr/$dir "$root/$dir"
done

for program in "$@" "$system/bin/busybox"; do
	add "$program" "/usr/bin/${program##*/}"
done
for applet in $(/bin/busybox --list); do
	[ -e "$root/usr/bin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"
done

# Not this machine's bundle, which may hold private authorities.
cat /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
system='' DPKG_ADMINDIR=/var/lib/dpkg credit ca-certificates
install -m 644 /etc/os-release "$root/etc/"
printf '%s\n' root:x:0:0::/:/bin/sh veristore:x:7000:7000::/:/bin/sh >"$root/etc/passwd"
printf '%s\n' root:x:0: veristore:x:7000: >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
