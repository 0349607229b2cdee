#!/bin/bash
# The part of `make test-systemd` that runs inside the guest (systemd.sh), once for each boot.
# /job is shared with the host, and so survives a power cut.  The first failure ends the run.
set -u
export LC_ALL=C

FILES=/mnt/files
NODES=1@127.0.0.1:7001+2@127.0.0.1:7002+3@127.0.0.1:7003
MEMBER=127.0.0.1:7004

fail()
{
	echo "FAIL ${current:-}: $*"
	systemctl list-jobs --no-pager
	journalctl --boot --no-pager --lines=60 --output=short-monotonic
	exit 1
}

systemctl()
{
	timeout 180 systemctl "$@"
}

must()
{
	"$@" >/run/out 2>&1 || fail "$*: $(cat /run/out)"
}

await()
{
	local end=$((SECONDS + 180))
	until "$@" >/run/out 2>&1; do
		[ $SECONDS -lt $end ] || fail "timed out: $*: $(cat /run/out)"
		sleep 0.5
	done
}

run_cases()
{
	local began
	for current; do
		began=$SECONDS
		"$current"
		echo "PASS systemd/$current $((SECONDS - began))"
	done
}

is_mounted() # DIR
{
	findmnt --types fuse.veristore --mountpoint "$1" >/dev/null
}

holds() # FILE TEXT
{
	[ "$(cat "$1")" = "$2" ]
}

has_property() # UNIT NAME VALUE
{
	[ "$(systemctl show -P "$2" "$1")" = "$3" ]
}

refuses_writes() # DIR
{
	! touch "$1/stray"
}

expect_protected() # DIR
{
	! is_mounted "$1" || fail "$1 is still mounted"
	must refuses_writes "$1"
	[ -z "$(ls -A "$1")" ] || fail "the bare $1 holds $(ls -A "$1")"
}

# describe NAME MOUNTPOINT [OPTIONS]: the steps of docs/install.md, up to the start.
describe()
{
	printf 'DATA_DIR=/srv/disk/%s\nMOUNTPOINT="%s"\nOPTIONS=create,segment=8M,cache=16M%s\n' \
		"$1" "$2" "${3:+,$3}" >"/etc/veristore/$1.conf"
	must mkdir -m 700 "/srv/disk/$1"
	must mkdir -p "$2"
}

# dependant NAME DIR: a service that adds "start" and "stop" lines to DIR/NAME.log.
dependant()
{
	cat >"/etc/systemd/system/$1.service" <<-END
		[Unit]
		RequiresMountsFor="$2"
		StartLimitIntervalSec=0
		[Service]
		Type=oneshot
		RemainAfterExit=yes
		ExecStart=sh -c 'echo start >>"$2/$1.log"'
		ExecStop=sh -c 'echo stop >>"$2/$1.log"'
		[Install]
		WantedBy=multi-user.target
	END
	must systemctl enable "$1"
}

log_ends() # FILE LINE...
{
	[ "$(tail -n $(($# - 1)) "$1" | xargs)" = "${*:2}" ]
}

# Leave a process with unclosed files in $1: "new", "replaced", and "mapped" with a dirty page.
hold_files()
{
	echo old | tee "$1/replaced" >"$1/mapped"
	rm -f /run/holding
	# 9 is mmap.  A read(2) into the mapping stores to it.
	perl -e 'chdir shift or die;
		open(N, ">", "new") && syswrite(N, "new") && open(R, ">", "replaced") && syswrite(R, "half") or die;
		open(M, "+<", "mapped") && open(Z, "<", "new") or die;
		syscall(0, fileno(Z), syscall(9, 0, 4096, 3, 1, fileno(M), 0), 3) == 3 or die;
		open(H, ">", "/run/holding"); sleep' "$1" &
	holder=$!
	await test -e /run/holding
}

expect_held_files_kept() # DIR
{
	must holds "$1/new" new
	must holds "$1/mapped" new
	must holds "$1/replaced" old
	await grep -rqx half "$1/.recovered"
}

# --- first boot

install_package()
{
	must apt-get install -y /job/veristore_*.deb
	describe files $FILES commit=3600
	must systemctl enable --now veristore@files
	must is_mounted $FILES
}

dependant_starts_the_mount()
{
	dependant job $FILES
	must systemctl stop veristore@files
	expect_protected $FILES
	must systemctl start job
	must is_mounted $FILES
	must log_ends $FILES/job.log start
}

restart_keeps_open_files()
{
	hold_files $FILES
	must systemctl restart veristore@files
	kill $holder
	expect_held_files_kept $FILES
	await log_ends $FILES/job.log start stop start
}

crash_restarts_dependants()
{
	local pid
	pid=$(systemctl show -P MainPID veristore@files)
	must systemctl reload veristore@files
	must kill -KILL "$(cat /srv/disk/files/veristore.pid)"
	must stat -f $FILES
	must has_property veristore@files MainPID "$pid"
	must systemctl kill --kill-whom=main --signal=KILL veristore@files
	await log_ends $FILES/job.log start start
}

reload_applies_options()
{
	local conf=/etc/veristore/files.conf
	must sed -i s/cache=16M/cache=24M/ $conf
	must systemctl reload veristore@files
	veristore-admin -s $FILES status --json | grep -q cache=24M || fail "the option was not applied"
	must cp $conf /run/good.conf
	for mistake in 's/cache=24M/&,lease=1s/' 's/,cache=24M/,\ncache=24M/' 's|disk/files|disk/other|'; do
		must sed -i "$mistake" $conf
		! systemctl reload veristore@files 2>/dev/null || fail "the reload has ignored $mistake"
		must cp /run/good.conf $conf
	done
	must has_property veristore@files ActiveState active
}

# The default limit is five starts in ten seconds.
trouble_is_outlasted()
{
	must systemctl stop veristore@files
	must mv /srv/disk/files /srv/disk/away
	must systemctl start --no-block job
	await eval "[ \$(systemctl show -P NRestarts veristore@files) -ge 7 ]"
	must has_property veristore@files StartLimitIntervalUSec 0
	expect_protected $FILES
	must has_property job ActiveState inactive
	must mv /srv/disk/away /srv/disk/files
	await has_property job ActiveState active
	must log_ends $FILES/job.log stop start
}

missing_disk_fails_dependants()
{
	must systemctl stop srv-disk.mount
	must sed -i '/vdb/s/ext4/unknown/' /etc/fstab
	must systemctl daemon-reload
	systemctl start job 2>&1 | grep -q 'dependency job' || fail "the dependant does not fail without the data disk"
	expect_protected $FILES
	must sed -i s/unknown/ext4/ /etc/fstab
	must systemctl daemon-reload
	must systemctl start job
}

failed_disk_leaves_no_mount()
{
	describe failing /mnt/failing
	must truncate -s 1G /srv/failing.img
	must mke2fs -q -t ext4 /srv/failing.img
	must mount /srv/failing.img /srv/disk/failing
	must rmdir /srv/disk/failing/lost+found
	must systemctl start veristore@failing
	# EXT4_IOC_SHUTDOWN: all further I/O fails.
	# shellcheck disable=SC2016
	must perl -e 'open(D, "<", shift) && ioctl(D, 0x8004587d, $how = pack("L", 2)) or die $!' /srv/disk/failing
	! cp /etc/passwd /mnt/failing/ 2>/dev/null || fail "a write to the failed disk succeeded"
	await has_property veristore@failing ActiveState failed
	must has_property veristore@failing ExecMainStatus 3
	expect_protected /mnt/failing
	must umount /srv/disk/failing
	must systemctl reset-failed
}

nested_mount_with_odd_name()
{
	local dir="$FILES/my files/a-b"
	describe inner-1 "$dir"
	dependant inner "$dir"
	must systemctl enable veristore@inner-1
	must systemctl start inner
	must is_mounted "$dir"
	must systemctl restart veristore@files
	await log_ends "$dir/inner.log" start stop start
	must systemctl stop veristore@inner-1
	expect_protected "$dir"
	must systemctl start inner
}

fstab_line()
{
	must mkdir /mnt/fstab
	must chattr +i /mnt/fstab
	echo "/srv/disk/fstab /mnt/fstab veristore nofail,x-systemd.requires-mounts-for=/srv/disk,segment=8M 0 0" >>/etc/fstab
	! mount /mnt/fstab 2>/dev/null || fail "the line has created a store"
	must mount -o create /mnt/fstab
	must umount /mnt/fstab
	await test ! -e /srv/disk/fstab/veristore.pid
	dependant fstab-job /mnt/fstab
	must systemctl start fstab-job
	must is_mounted /mnt/fstab
}

form_cluster()
{
	local id tls pki=/etc/veristore
	must veristore-admin cert --dir $pki 1 2 3
	for id in 1 2 3; do
		tls=tls-ca=$pki/ca.crt,tls-cert=$pki/node-$id.crt,tls-key=$pki/node-$id.key
		describe node$id /mnt/node$id "node=$id,cluster=$NODES,$tls,commit=3600,timeout=600"
		must systemctl enable --now veristore@node$id
	done
	must cp -r /usr/share/doc/veristore /mnt/node1/
	must diff -r /usr/share/doc/veristore /mnt/node3/veristore
	dependant cluster-job /mnt/node1
	must systemctl start cluster-job
}

cluster_restart_keeps_open_files()
{
	hold_files /mnt/node2
	must systemctl restart veristore@node2
	kill $holder
	expect_held_files_kept /mnt/node3
}

# The set-up of docs/install.md for a member's own machine.  The client is started first.
client_beside_member()
{
	printf 'DATA_DIR=/srv/disk/member\nMOUNTPOINT=--no-mount\nOPTIONS=%s\n' \
		create,node=1,cluster=1@$MEMBER,segment=8M,cache=16M >/etc/veristore/member.conf
	printf 'DATA_DIR=veristore://%s\nMOUNTPOINT=/mnt/client\nOPTIONS=timeout=600\n' $MEMBER >/etc/veristore/client.conf
	must mkdir -m 700 /srv/disk/member
	must mkdir /mnt/client
	must systemctl enable --now veristore@client veristore@member
	must is_mounted /mnt/client
	dependant client-job /mnt/client
	must systemctl start client-job
}

client_outlasts_its_member()
{
	local pid
	pid=$(systemctl show -P MainPID veristore@client)
	hold_files /mnt/client
	must systemctl restart veristore@member
	must systemctl kill --kill-whom=main --signal=KILL veristore@member
	await has_property veristore@member NRestarts 1
	must cp /etc/passwd /mnt/client/
	must has_property veristore@client MainPID "$pid"
	must holds /mnt/client/client-job.log start
	must systemctl restart veristore@client
	kill $holder
	expect_held_files_kept /mnt/client
	await log_ends /mnt/client/client-job.log start stop start
}

upgrade_while_running()
{
	local pid
	pid=$(systemctl show -P MainPID veristore@files)
	must apt-get install -y --reinstall /job/veristore_*.deb
	must has_property veristore@files MainPID "$pid"
	must has_property job ActiveState active
	must holds $FILES/new new
}

first_boot()
{
	run_cases install_package dependant_starts_the_mount restart_keeps_open_files \
		reload_applies_options crash_restarts_dependants trouble_is_outlasted missing_disk_fails_dependants \
		failed_disk_leaves_no_mount nested_mount_with_odd_name fstab_line form_cluster \
		cluster_restart_keeps_open_files client_beside_member client_outlasts_its_member \
		upgrade_while_running
	# For the next boot: no majority, and a service that writes before anything is mounted.
	must systemctl disable veristore@node2 veristore@node3
	cat >/etc/systemd/system/early.service <<-END
		[Unit]
		Before=veristore@files.service
		[Service]
		Type=oneshot
		RemainAfterExit=yes
		ExecStart=sh -c '! touch $FILES/stray'
		[Install]
		WantedBy=multi-user.target
	END
	must systemctl enable early
}

# --- after the reboot

boot_without_majority()
{
	await has_property cluster-job ActiveState activating
	must is_mounted /mnt/node1
	must systemctl daemon-reload
	must systemctl enable --now veristore@node2 veristore@node3
	await has_property cluster-job ActiveState active
	must diff -r /usr/share/doc/veristore /mnt/node2/veristore
}

boot_is_complete()
{
	await systemctl is-system-running
	! journalctl --no-pager | grep -i 'ordering cycle' || fail "the units form a cycle"
	must has_property early ActiveState active
}

dependants_stop_first_and_start_last()
{
	must log_ends $FILES/job.log stop start
	must log_ends "$FILES/my files/a-b/inner.log" stop start
	must log_ends /mnt/fstab/fstab-job.log stop start
	must log_ends /mnt/client/client-job.log start stop start stop start
	must log_ends /mnt/node1/cluster-job.log start
	! journalctl --boot --no-pager -u veristore@files -u veristore@inner-1 -u 'veristore@node*' \
		-u veristore@member |
		grep VS2003 || fail "a daemon did not stop cleanly"
}

# Record the checksum of each file whose close succeeded.
writer() # NAME
{
	local n=0 sum
	while n=$((n + 1)); do
		sum=$(head -c $((RANDOM * 8)) /dev/urandom | tee "/run/source-$1" | md5sum)
		cp "/run/source-$1" "/mnt/$1/$1.$n" && echo "${sum%-}$1.$n" >>"/job/closed-$1"
	done
}

after_reboot()
{
	local name
	run_cases boot_without_majority boot_is_complete dependants_stop_first_and_start_last
	for name in files node1 node2 node3 client; do
		writer $name &
	done
	for name in files node1 node2 node3 client; do
		await awk 'END {exit NR < 20}' "/job/closed-$name"
	done
	touch /job/finished /job/cut-power
	wait
}

# --- after the power cut

closed_files_survive()
{
	local id
	must env -C $FILES md5sum --quiet --check /job/closed-files
	for id in 1 2 3; do
		must env -C /mnt/node$id md5sum --quiet --check /job/closed-node{1,2,3}
		must veristore-admin -s /srv/disk/node$id scrub
	done
	must veristore-admin -s /srv/disk/files scrub
	must env -C /mnt/client md5sum --quiet --check /job/closed-client
}

remove_package()
{
	local dir
	# Its stop writes to node 1, and the purge also stops the other two nodes, in any order.
	must systemctl stop cluster-job
	must apt-get purge -y veristore
	must has_property job ActiveState inactive
	for dir in $FILES /mnt/node{1,2,3} /mnt/failing /mnt/client; do
		must rmdir "$dir"
	done
	must test -e /etc/veristore/files.conf -a -e /srv/disk/files/super
}

after_power_cut()
{
	run_cases boot_is_complete closed_files_survive remove_package
}

echo "guest: Linux $(uname -r), $(systemctl --version | head -n 1), $(cat /job/part)"
"$(cat /job/part)"
touch /job/finished
