# mount -t fuse.veristore, mount -t veristore through the helper, an fstab line,
# and the options that mount(8), fstab and systemd write there.
. "$(dirname "$0")/../lib.sh"

[ "$(id -u)" = 0 ] || skip "mount(8) wants root"
command -v mount.fuse3 >/dev/null || [ -x /sbin/mount.fuse3 ] || skip "no mount.fuse3 here"
vs_unshare
# mount(8) hands no PATH on: put the programs where a shell looks without one
mkdir "$T/local"
cp "$VS_BIN/veristore" "$VS_BIN/veristore-admin" "$T/local/"
mount --bind "$T/local" /usr/local/bin 2>/dev/null || skip "nothing can be mounted over /usr/local/bin"

# Only this helper, whatever is installed.
helper=$SRC/tools/packaging/mount.veristore
mkdir "$T/sbin"
cp -aL /sbin/mount.fuse* "$T/sbin/"
cp "$helper" "$T/sbin/mount.veristore"
cp "$helper" "$T/sbin/mount.fuse.veristore"
mount --bind "$T/sbin" /sbin || skip "nothing can be mounted over /sbin"

mounted_with() # OPTION...: all of them in the mount's options
{
	local o
	for o; do
		awk -v m="$MNT" '$5 == m {print "," $6 ","}' /proc/self/mountinfo |
			grep -q ",$o," || fail "option $o is not set: $(grep " $MNT " /proc/self/mountinfo)"
	done
}

off()
{
	local pid
	pid=$(vs_pid)
	umount "$MNT" || fail "umount"
	vs_wait 60 vs_gone "$pid" || fail "the daemon does not end"
}

# Without its disk, a line of fstab creates no store.
for type in veristore fuse.veristore; do
	echo "$DATA $MNT $type nofail 0 0" >"$T/fstab"
	vs_expect 1 'holds no store' mount -T "$T/fstab" "$MNT"
	[ ! -e "$DATA" ] || fail "$type has created the data directory"
	mkdir "$DATA"
	vs_expect 1 'holds no store' mount -T "$T/fstab" "$MNT"
	rmdir "$DATA" || fail "$type has created a store"
done
mount -T "$T/fstab" -o create "$MNT" || fail "mount -t fuse.veristore"
vs_mounted || fail "not mounted"
echo one >"$MNT/f"
off

mount -t fuse.veristore "$DATA" "$MNT" -o rw,nosuid,nodev,noatime,noexec,cache=16M || fail "options"
mounted_with rw nosuid nodev noatime noexec
[ "$(cat "$MNT/f")" = one ] || fail "content"
off

mount -t fuse.veristore "$DATA" "$MNT" -o ro || fail "ro"
mounted_with ro
[ "$(cat "$MNT/f")" = one ] || fail "content, ro"
echo two 2>/dev/null >"$MNT/f" && fail "ro can be written"
veristore-admin -s "$MNT" status | grep -q '^read-only' || fail "status does not say read-only"
off

# what ends up here from fstab
mount -t fuse.veristore "$DATA" "$MNT" \
	-o defaults,noauto,nofail,_netdev,x-systemd.automount,x-systemd.requires=a.mount,comment=x,user ||
	fail "options of fstab"
off

# an error comes through
mount -t fuse.veristore "$DATA" "$MNT" -o cache=1 2>"$T/mount.err" && fail "cache=1 was taken"
grep -q 'cache=1' "$T/mount.err" || fail "the reason is lost: $(cat "$T/mount.err")"

# the line in fstab, and mount by mount point alone
cat >"$T/fstab" <<END
$DATA $MNT fuse.veristore rw,noatime,_netdev,noauto,durability=fsync 0 0
END
mount -T "$T/fstab" "$MNT" || fail "mount by fstab"
mounted_with noatime
vs_admin status --json | grep -q '"durability": "fsync"' || fail "own option lost"
off

# a client, also through the helper
member=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).9:7001
veristore "$DATA" --no-mount -o "node=1,cluster=1@$member" || fail "the member does not start"
echo "veristore://$member/ $MNT fuse.veristore noatime,_netdev,noauto,cache=8M 0 0" >"$T/fstab"
mount -T "$T/fstab" "$MNT" && [ "$(cat "$MNT/f")" = one ] || fail "a client in fstab"
mounted_with noatime
mount -o remount,ro "$MNT" || fail "remount of a client"
mounted_with ro noatime
umount "$MNT" || fail "umount"
"$SRC/tools/packaging/mount.veristore" "veristore://$member" "$MNT" -o nodev || fail "a client through the helper"
mounted_with nodev
umount "$MNT" || fail "umount"
pid=$(vs_pid)
kill "$pid" && vs_wait 60 vs_gone "$pid" || fail "the member does not end"
DATA=$T/second

# the helper
mount -t veristore "$DATA" "$MNT" -o create,nodev,noatime || fail "mount -t veristore"
mounted_with nodev noatime
mount -o remount,ro "$MNT" || fail "remount"
mounted_with ro
off
"$helper" "$DATA" "$MNT" -f && vs_mounted && fail "--fake mounts"
for type in veristore fuse.veristore; do
	vs_expect 1 "unknown option 'soft'" mount -t $type "$DATA" "$MNT" -o soft
	vs_expect 0 "ignoring the unknown option 'soft'" mount -s -t $type "$DATA" "$MNT" -o "soft,log=\"$T/$type,log\""
	[ -s "$T/$type,log" ] || fail "$type: the quotes do not protect a comma"
	off
done

# Set-id bits and devices work only if the line says so, and a remount leaves that as it is.
for type in veristore fuse.veristore; do
	mount -t $type "$DATA" "$MNT" -o defaults && mount -o remount,ro "$MNT" || fail "$type"
	mounted_with nosuid nodev
	off
	mount -t $type "$DATA" "$MNT" -o allow-suid,allow-dev && mount -o remount,ro "$MNT" || fail "$type with suid"
	! findmnt -no VFS-OPTIONS "$MNT" | grep -E 'nosuid|nodev' || fail "$type ignores suid or dev"
	off
done

echo "$DATA $MNT veristore defaults,suid 0 0" >"$T/fstab"
mount --bind "$T/fstab" /etc/fstab || skip "nothing can be mounted over /etc/fstab"
mount "$MNT" && mounted_with nodev || fail "suid in fstab"
! findmnt -no VFS-OPTIONS "$MNT" | grep nosuid || fail "suid in fstab is ignored"
off
mount -o nosuid "$MNT" && mounted_with nosuid || fail "nosuid after suid in fstab"
off

chmod 755 "$T"
chown -R 65534 "$DATA" "$MNT"
mknod -m 666 "$T/fuse" c 10 229 && mount --bind "$T/fuse" /dev/fuse || fail "no /dev/fuse for users"
for type in veristore fuse.veristore; do
	vs_expect 1 'no such user' mount -t $type "$DATA" "$MNT" -o setuid=no-such-user
	vs_expect 0 '' mount -t $type "$DATA" "$MNT" -o "noatime,setuid=$(id -nu 65534),cache=16M"
	[ "$(stat -c %u "/proc/$(vs_pid)")" = 65534 ] || fail "$type ignores setuid="
	! grep -E '^Groups:.*\b0\b' "/proc/$(vs_pid)/status" || fail "the daemon keeps root's group"
	mounted_with noatime
	off
done
