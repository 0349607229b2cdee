#!/bin/bash
# Generic mount options and remount, through mount(8).
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

[ "$(id -u)" = 0 ] || skip "mount(8) needs root"
vs_unshare
# mount(8) does not pass PATH on to its helpers.
mount --bind "$VS_BIN" /usr/local/bin || skip "cannot mount over /usr/local/bin"

expect_flags() # FLAG or -FLAG...
{
	local flag options
	options=,$(findmnt -no OPTIONS "$MNT"),
	for flag; do
		case $flag in
		-*) [[ $options != *,"${flag#-}",* ]] ;;
		*) [[ $options == *,"$flag",* ]] ;;
		esac || fail "expected $flag in $options"
	done
}

head -c 1M /dev/urandom >"$T/file"
while read -r options flags; do
	vs_mount "segment=4M,$options"
	# shellcheck disable=SC2086 # a list
	expect_flags $flags
	vs_expect 0 '' cp "$T/file" "$MNT/file"
	vs_expect 0 '' cmp "$T/file" "$MNT/file"
	vs_unmount
done <<'END'
relatime,acl,user_xattr,iversion,silent,ro,rw rw relatime nosuid nodev
lazytime,nodiratime,nosymfollow,noexec,suid lazytime nodiratime nosymfollow noexec nodev -nosuid
strictatime,sync,dirsync -relatime -noatime sync dirsync
max_read=64K,noatime max_read=65536 noatime
END

# The file has not been read since it was written.  Each row: does a read update its atime?
for row in noatime:no relatime:yes relatime:no strictatime:yes; do
	vs_mount "${row%:*}"
	before=$(stat -c %x "$MNT/file")
	cat "$MNT/file" >/dev/null
	updated=yes
	[ "$(stat --cached=never -c %x "$MNT/file")" != "$before" ] || updated=no
	[ $updated = "${row#*:}" ] || fail "atime with $row"
	vs_unmount
done

vs_mount cache=16M,noexec
exec 3>>"$MNT/file"
vs_expect 1 'open for writing' mount -o remount,ro "$MNT"
exec 3>&-
vs_expect 0 '' mount -o remount,ro,noatime "$MNT"
expect_flags ro noatime noexec nosuid
vs_expect 1 'Read-only' touch "$MNT/new"
vs_expect 0 read-only vs_admin health
vs_expect 1 'cannot change option cache' mount -o remount,rw,cache=32M "$MNT"
expect_flags ro
vs_expect 0 '' mount -o remount,rw,atime,exec,cache=16M "$MNT"
expect_flags rw relatime -noexec
vs_expect 0 '' touch "$MNT/new"
vs_expect 0 healthy vs_admin health
