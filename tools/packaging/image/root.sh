#!/bin/bash
# root.sh DIRECTORY PROGRAM...: create the root file system of an image, from this Debian system.
# It holds the programs, their libraries, busybox, and the licences of all.  Does not need root.
set -euo pipefail
umask 022
root=$1
shift

# The package that installed a file, which dpkg knows with or without /usr.
package_of() # FILE
{
	local path
	path=$(realpath "$1")
	{ dpkg-query -S "$path" "${path#/usr}" 2>/dev/null || true; } | sed -n '/^diversion/!{s/: .*//p;q}'
}

# Vulnerability scanners read status.d.
credit() # PACKAGE
{
	local name=${1%:*}
	install -D -m 644 "/usr/share/doc/$name/copyright" "$root/usr/share/doc/$name/copyright"
	dpkg-query -s "$1" >"$root/var/lib/dpkg/status.d/$name"
}

add() # FILE DESTINATION
{
	local package
	install -D "$1" "$root$2"
	package=$(package_of "$1")
	if [ -n "$package" ]; then credit "$package"; else strip "$root$2"; fi
}

mkdir "$root"
mkdir -p "$root"/{etc/ssl/certs,run,var/lib/dpkg/status.d}
mkdir -m 1777 "$root/tmp"
for dir in bin lib lib64; do
	mkdir -p "$root/usr/$dir"
	ln -s usr/$dir "$root/$dir"
done

programs=("$@" /bin/busybox)
for program in "${programs[@]}"; do
	add "$program" "/usr/bin/${program##*/}"
done
# ldd fails for a static program.  glibc loads libgcc_s only when it unwinds a stack.
libraries=$(ldd "${programs[@]}" /bin/sh 2>/dev/null || true)
if grep 'not found' <<<"$libraries" >&2; then
	echo "cannot create $root: these libraries are missing" >&2
	exit 1
fi
while read -r library; do
	add "$library" "$library"
	[ "${library##*/}" != libc.so.6 ] || add "${library%/*}/libgcc_s.so.1" "${library%/*}/libgcc_s.so.1"
done < <(sed -n 's,^\t\(.* => \)\?\(/[^ ]*\) (.*,\2,p' <<<"$libraries" | sort -u)
for applet in $(/bin/busybox --list); do
	[ -e "$root/usr/bin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"
done

# Not this machine's bundle, which may hold private authorities.
cat /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
credit ca-certificates
install -m 644 /etc/os-release "$root/etc/"
printf '%s\n' root:x:0:0::/:/bin/sh veristore:x:7000:7000::/:/bin/sh >"$root/etc/passwd"
printf '%s\n' root:x:0: veristore:x:7000: >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"
