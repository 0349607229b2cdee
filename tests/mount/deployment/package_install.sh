#!/bin/bash
# make install stays in its prefix; the Debian package is clean, mounts from fstab, and its
# systemd unit refuses to run without the data disk, is awaited, and protects its mount point.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_package.sh"

make_built() # ARGUMENTS...: with the programs that are under test
{
	vs_expect 0 '' env -u MAKEFLAGS make -C "$SRC" -o programs -o build/deps.mk B="$VS_BIN" "$@"
}

system_changes()
{
	find "$T/overlay" -path '*/upper/*' -printf '%p %T@\n' | sort
}

expect_daemon() # PROGRAM
{
	[ "/proc/$(vs_pid)/exe" -ef "$1" ] || fail "the daemon is not $1"
}

# Run the unit's command lines $1 with the variables and specifiers that systemd would expand.
unit_command()
{
	DATA_DIR=$DATA MOUNTPOINT=$MNT OPTIONS=${OPTIONS:-defaults} SUPERVISE=supervise sh -ec "$(
		sed -n "s|%S|/var/lib|; s|%i|files|g; s|\${[A-Z_]*}|\"&\"|g; s|^$1=||p" /lib/systemd/system/veristore@.service)"
}

prefix="$T/my r&d prefix"
system_changes >"$T/before"
make_built install prefix="$prefix"
system_changes | diff "$T/before" - || fail "make install wrote outside its prefix"
vs_expect 0 '' env -i "$prefix/sbin/mount.veristore" "$DATA" "$MNT" -o create,segment=4M
expect_daemon "$prefix/bin/veristore"
echo kept >"$MNT/file"
vs_unmount
while IFS=: read -r page link; do
	[ -e "${page%/*}/${link#](}" ] || fail "$page links to ${link#](}, which is not installed"
done < <(grep -roE --include='*.md' '\]\([^)#]+' "$prefix/share/doc/veristore" | grep -v '](https://')
make_built uninstall prefix="$prefix"
[ -z "$(find "$prefix" ! -type d)" ] || fail "make uninstall left $(find "$prefix" ! -type d)"
make_built install DESTDIR="$T/stage"
vs_expect 0 '' ls "$T"/stage/{sbin/mount.veristore,usr/local/bin/veristore}

package_install
vs_expect 0 "+deb$(cut -d. -f1 /etc/debian_version)" dpkg-query -W veristore
vs_expect 0 '' lintian --fail-on error,warning "$T"/veristore_*.deb
for type in veristore fuse.veristore; do
	echo "$DATA $MNT $type defaults,nofail,_netdev,x-systemd.requires-mounts-for=$T 0 0" >/etc/fstab
	mv "$DATA" "$T/away"
	mount -a >"$T/out" 2>&1
	grep -q 'holds no store' "$T/out" && [ ! -e "$DATA" ] || fail "$type mounts without its store"
	mv "$T/away" "$DATA"
	vs_expect 0 '' mount -a
	expect_daemon /usr/bin/veristore
	vs_expect 0 '' dpkg --no-triggers --install "$T"/veristore_*.deb # an upgrade while mounted
	vs_expect 0 kept cat "$MNT/file"
	vs_unmount
done

printf '%s\n' '#DATA_DIR=/old' 'DATA_DIR="/srv/disk 1/store"' MOUNTPOINT=/mnt/files >/etc/veristore/files.conf
vs_expect 0 '' /lib/systemd/system-generators/veristore-generator /run/systemd/system
SYSTEMD_LOG_LEVEL=debug vs_expect 0 'RequiresMountsFor: /srv/disk 1/store' \
	systemd-analyze verify --man=no veristore@files.service
grep -q 'After: network-online.target' "$T/out" || fail "the unit does not wait for the network"
grep -q 'Before: remote-fs.target' "$T/out" || fail "remote-fs.target does not wait for the unit"
grep -q 'TimeoutStartSec: infinity' "$T/out" || fail "the unit limits the time of a join"
grep -q 'StartLimitIntervalSec=0' /lib/systemd/system/veristore@.service || fail "the unit gives up restarting"

# A unit that needs a path below the mount point waits for the service, whatever its name.
point='/mnt/my files/a-b 5%'
printf '%s\n' DATA_DIR=/srv/a "MOUNTPOINT=\"$point/\"" | tee /etc/veristore/unused.conf >/etc/veristore/used.conf
printf '%s\n' DATA_DIR=/srv/b MOUNTPOINT=--no-mount >/etc/veristore/witness.conf
vs_expect 0 '' systemctl --root=/ enable veristore@used
vs_expect 0 '' /lib/systemd/system-generators/veristore-generator /run/systemd/system
[ ! -s "$T/out" ] || fail "the generator complains: $(cat "$T/out")"
printf '%s\n' '[Unit]' "RequiresMountsFor=\"${point/\%/%%}/dir\"" '[Service]' ExecStart=/bin/true >/run/systemd/system/job.service
unit=$(systemd-escape --path --suffix=mount "$point")
SYSTEMD_LOG_LEVEL=debug vs_expect 0 'Installed new job veristore@used.service/start' \
	systemd-analyze verify --man=no job.service
grep -qF "Requires: $unit" "$T/out" && grep -qF "After: $unit" "$T/out" || fail "a dependant does not wait"
! grep -e 'ordering cycle' -e 'job veristore@unused' "$T/out" || fail "the units are wrong"

mkdir /var/lib/veristore-units

# A client follows the member on its machine, but does not end with it.
printf '%s\n' DATA_DIR=veristore://127.0.0.1:7000 MOUNTPOINT=/mnt/client >/etc/veristore/client.conf
vs_expect 0 '' /lib/systemd/system-generators/veristore-generator /run/systemd/system
SYSTEMD_LOG_LEVEL=debug vs_expect 0 'After: veristore@witness.service' \
	systemd-analyze verify --man=no veristore@client.service
! grep -e 'ordering cycle' -e 'job veristore@witness' -e 'RequiresMountsFor: .*veristore:' "$T/out" ||
	fail "the client's unit is wrong"
DATA=veristore://127.0.0.1:7000 MNT=$T/overlay/client
mkdir "$MNT"
vs_expect 0 '' unit_command ExecStartPre
unit_command ExecStart 2>"$T/client.err" &
vs_expect 0 '' veristore "$T/member" --no-mount -o node=1,cluster=1@127.0.0.1:7000,segment=4M
vs_wait 60 vs_mounted && vs_expect 0 '' touch "$MNT/file" || fail "the unit does not mount a client"
umount "$MNT" && wait $! && kill "$(cat "$T/member/veristore.pid")" || fail "the client does not end cleanly"

# In memory, so that a failed test leaves no immutable directory.
MNT=$T/overlay/point
mkdir "$MNT"
DATA=$T/disk/store
vs_expect 1 'does not exist' unit_command ExecStartPre
mkdir -p "$DATA"
vs_expect 0 '' unit_command ExecStartPre
vs_expect 1 'holds no store' unit_command ExecStart
OPTIONS=create unit_command ExecStart 2>"$T/daemon.err" &
vs_wait 60 vs_mounted || fail "the unit does not mount"
vs_expect 0 '' unit_command ExecStartPost
EXIT_STATUS=0 vs_expect 0 '' unit_command ExecStopPost
vs_mounted || fail "the unit takes away a mount after a clean exit"
vs_wait 60 vs_admin status >/dev/null 2>&1 || fail "the unit's daemon does not answer"
MAINPID=$(vs_admin status --json | jq .supervisor_pid)
export MAINPID
OPTIONS=dirty=48M vs_expect 0 restarted unit_command ExecReload
vs_expect 0 "\"dirty_limit_bytes\": $((48 << 20))" vs_admin status --json
OPTIONS=lease=1s vs_expect 3 'or a new mount: lease' unit_command ExecReload
DATA=$T/other AWS_REGION=other vs_expect 1 'restart of the service: AWS_REGION DATA_DIR' unit_command ExecReload
kill -KILL "$(vs_admin status --json | jq .supervisor_pid)"
vs_kill
EXIT_STATUS=KILL vs_expect 0 '' unit_command ExecStopPost
vs_mounted || fail "the dead mount must stay until the restart"
EXIT_STATUS=3 vs_expect 0 '' unit_command ExecStopPost
! vs_mounted || fail "exit status 3 leaves a dead mount"
vs_expect 1 'Operation not permitted' touch "$MNT/stray"
old=$MNT MNT="$T/overlay/another point"
mkdir "$MNT"
vs_expect 0 '' unit_command ExecStartPre
vs_expect 0 '' rmdir "$old"
vs_expect 1 'Operation not permitted' touch "$MNT/stray"
mv "$DATA" "$T/unplugged" && mkdir "$DATA"
vs_expect 1 'is missing' unit_command ExecStartPre

vs_expect 0 '' dpkg --no-triggers --purge veristore
[ ! -e /sbin/mount.veristore ] && [ ! -e /var/lib/veristore-units ] || fail "the purge left files"
vs_expect 0 '' rmdir "$MNT"
[ -e /etc/veristore/files.conf ] || fail "the purge removed the operator's configuration"
