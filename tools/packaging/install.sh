#!/bin/bash
# install.sh install|uninstall BUILD_DIR: the work of `make install` and `make uninstall`.
# DESTDIR, prefix and the directories below come from the environment.
set -euo pipefail
shopt -s nullglob
action=$1 build=$2 here=tools/packaging

# mount(8) looks for helpers only in /sbin, but a prefix that the user names is never left.
[ -n "${prefix+given}" ] || : "${helperdir:=/sbin}"
prefix=${prefix-/usr/local}
[ -z "$prefix" ] || prefix=$(realpath -ms -- "${prefix/#\~\//${HOME:-}/}")
: "${bindir:=$prefix/bin}"
: "${helperdir:=$prefix/sbin}"
: "${libexecdir:=$prefix/libexec}"
: "${datadir:=$prefix/share}"
: "${mandir:=$datadir/man}"
: "${completiondir:=$datadir/bash-completion/completions}"
: "${unitdir:=$prefix/lib/systemd/system}"

put() # MODE SOURCE DESTINATION
{
	if [ "$action" = install ]; then
		install -D -m "$1" "$2" "${DESTDIR:-}$3"
	else
		rm -f "${DESTDIR:-}$3"
	fi
}

put_template() # MODE SOURCE DESTINATION
{
	local text
	text=$(<"$2")
	text=${text//@bindir@/"$bindir"}
	put "$1" /dev/stdin "$3" <<<"${text//@libexecdir@/"$libexecdir/veristore"}"
}

for name in veristore veristore-admin veristore-csi; do
	put 755 "$build/$name" "$bindir/$name"
done
for file in tools/man/*; do
	put 644 "$file" "$mandir/man${file##*.}/${file##*/}"
done
for file in "$here"/completion/*; do
	put 644 "$file" "$completiondir/${file##*/}"
done
for file in "$here"/helm/monitoring/*; do
	put 644 "$file" "$datadir/veristore/${file##*/}"
done
for file in README.md CHANGELOG.md CONTRIBUTING.md docs/*.* docs/*/*.*; do
	put 644 "$file" "$datadir/doc/veristore/$file"
done
for type in veristore fuse.veristore; do
	put_template 755 $here/mount.veristore "$helperdir/mount.$type"
done
put 755 $here/umount.veristore "$helperdir/umount.veristore"
put_template 644 $here/veristore@.service "$unitdir/veristore@.service"
put 755 $here/veristore-generator.sh "${unitdir%/}-generators/veristore-generator"
put 755 $here/mount-point.sh "$libexecdir/veristore/mount-point"
put_template 755 $here/unit.sh "$libexecdir/veristore/unit"
