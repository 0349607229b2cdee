#!/bin/bash
# Compare VeriStore with MooseFS, CephFS and GlusterFS, each with three replicas; as root.
#
#   peers.sh run [OPTION...]    start all of them, and let `veristore-bench everyday` take turns
#   peers.sh remount|clear NAME what the benchmark asks for between its steps
#
# Everything runs in private mount, PID and network namespaces, and ends with them.  A system NAME
# has its servers' files in $TOP/NAME/store and its mount on $TOP/NAME/mnt.  TOP is below TMPDIR.
set -euo pipefail
export LC_ALL=C
PATH=${VS_BIN:?}:$PATH:/usr/sbin
SYSTEMS=(supervised supervised-fsync moosefs cephfs glusterfs)
IP=192.0.2.1 # MooseFS and GlusterFS refuse a loopback address

await() # COMMAND...
{
	local deadline=$((SECONDS + 180))
	until "$@" >/dev/null 2>&1; do
		((SECONDS < deadline)) || { echo "$NAME: still waiting for: $*" >&2 && exit 1; }
		sleep 0.1
	done
}

# --- VeriStore: a supervised client of a follower, in a volume ---

member() # ID
{
	echo "$IP:$((${#NAME} * 100 + 7000 + $1))"
}

start_supervised()
{
	local id
	for id in 1 2 3; do
		veristore "store/d$id" --no-mount -f -o "node=$id,cluster=1@$(member 1)+2@$(member 2)+3@$(member 3),insecure-plaintext" &
	done
	await veristore-admin -s store/d1 volume create bench --size 16G
	await veristore-admin -s store/d2 transfer-leader 2
}

mount_supervised() # [MORE OPTIONS]
{
	veristore "veristore://$(member 1)/bench" "$PWD/mnt" -o "supervise,insecure-plaintext${1:+,$1}"
}

start_supervised-fsync()
{
	start_supervised
}

mount_supervised-fsync()
{
	mount_supervised durability=fsync
}

# --- MooseFS, told to sync ---

start_moosefs()
{
	local id common
	common=$(printf '%s\n' 'WORKING_USER = root' 'WORKING_GROUP = root' 'NICE_LEVEL = 0')
	mkdir store/master
	printf 'MFSM NEW' >store/master/metadata.mfs
	echo '* / rw,alldirs,admin,maproot=0:0' >exports.cfg
	cat >master.cfg <<-END
		$common
		DATA_PATH = $PWD/store/master
		EXPORTS_FILENAME = $PWD/exports.cfg
		TOPOLOGY_FILENAME = /dev/null
		CHANGELOG_SAVE_MODE = 2
	END
	mfsmaster -c "$PWD/master.cfg" start
	for id in 1 2 3; do
		mkdir "store/server$id" "store/disk$id"
		echo "$PWD/store/disk$id" >"disk$id.cfg"
		cat >"server$id.cfg" <<-END
			$common
			DATA_PATH = $PWD/store/server$id
			HDD_CONF_FILENAME = $PWD/disk$id.cfg
			HDD_FSYNC_BEFORE_CLOSE = 1
			MASTER_HOST = $IP
			BIND_HOST = $IP
			CSSERV_LISTEN_PORT = $((9430 + id))
		END
		mfschunkserver -c "$PWD/server$id.cfg" start
	done
	mount_moosefs
	mfssetgoal -r 3 mnt
	await has_three_copies
	unmount
}

has_three_copies()
{
	dd if=/dev/zero of=mnt/probe bs=4k count=1 conv=fsync && [ "$(mfsfileinfo mnt/probe | grep -c 'copy ')" = 3 ]
}

mount_moosefs()
{
	mfsmount "$PWD/mnt" -H $IP -o mfsnice=0
}

# --- CephFS: one monitor, one MDS and three OSDs ---

add_ceph_key() # NAME CAPABILITY...
{
	ceph-authtool keyring --gen-key -n "$@"
}

start_cephfs()
{
	local id fsid uuid monitor="[v2:$IP:3300,v1:$IP:6789]"
	fsid=$(</proc/sys/kernel/random/uuid)
	mkdir store/{mon,mgr,mds,osd0,osd1,osd2} run
	cat >ceph.conf <<-END
		[global]
		fsid = $fsid
		mon host = $monitor
		public addr = $IP
		keyring = $PWD/keyring
		osd crush chooseleaf type = 0
		run dir = $PWD/run
		crash dir = $PWD/run
		log file = $PWD/run/\$name.log
		mon cluster log file = $PWD/run/cluster.log
		mon data avail crit = 1
		mon data = $PWD/store/mon
		mgr data = $PWD/store/mgr
		mgr initial modules =
		mds data = $PWD/store/mds
		osd data = $PWD/store/osd\$id
		bluestore block size = $((10 << 30))
		osd memory target = $((1 << 30))
	END
	export CEPH_CONF=$PWD/ceph.conf
	ceph-authtool --create-keyring keyring
	add_ceph_key mon. --cap mon 'allow *'
	for id in client.admin mgr.x mds.a osd.{0,1,2}; do
		add_ceph_key "$id" --cap mon 'allow *' --cap osd 'allow *' --cap mds 'allow *' --cap mgr 'allow *'
	done
	monmaptool --create --addv a "$monitor" --fsid "$fsid" monmap
	ceph-mon --mkfs -i a --monmap monmap --keyring keyring
	ceph-mon -i a
	await timeout 10 ceph auth import -i keyring
	ceph-mgr -i x
	for id in 0 1 2; do
		uuid=$(</proc/sys/kernel/random/uuid)
		ceph osd new "$uuid" $id
		ceph-osd -i $id --mkfs --osd-uuid "$uuid"
		ceph-osd -i $id
	done
	ceph-mds -i a
	ceph osd pool create meta 16 --autoscale-mode off
	ceph osd pool create data 32 --autoscale-mode off
	ceph fs new cephfs meta data
	await sh -c 'ceph mds stat | grep up:active'
}

mount_cephfs()
{
	ceph-fuse -c "$PWD/ceph.conf" "$PWD/mnt"
}

# --- GlusterFS, with its defaults ---

start_glusterfs()
{
	local dir
	for dir in /var/lib/glusterd /var/log/glusterfs /var/run/gluster; do
		mkdir -p $dir "root$dir"
		mount --bind "root$dir" $dir
	done
	mkdir /var/log/glusterfs/bricks store/brick{1,2,3}
	glusterd --log-level WARNING
	await gluster volume list
	gluster --mode=script volume create bench replica 3 "$IP:$PWD"/store/brick{1,2,3} force
	gluster --mode=script volume start bench
}

mount_glusterfs()
{
	glusterfs -s $IP --volfile-id=bench --log-level=WARNING "$PWD/mnt"
}

# --- all of them ---

has_no_client()
{
	! grep -qsxzF "$PWD/mnt" /proc/[0-9]*/cmdline
}

unmount()
{
	await umount mnt
	await has_no_client
}

mount_system()
{
	"mount_$NAME"
	await mountpoint mnt
	await touch mnt/probe
}

start_all()
{
	ip link set lo up
	ip address add $IP/32 dev lo
	ulimit -n "$(ulimit -Hn)"
	for NAME in "${SYSTEMS[@]}"; do
		echo "starting $NAME" >&2
		mkdir -p "$TOP/$NAME"/{store,mnt}
		cd "$TOP/$NAME"
		trap 'tail start.log >&3' EXIT
		{
			"start_$NAME"
			mount_system
		} >start.log 2>&1
		trap - EXIT
	done 3>&2
	cd "$TOP"
}

case ${1:?usage: peers.sh run [OPTION...]} in
run)
	[ "$(id -u)" = 0 ] || { echo "the peers need root" >&2 && exit 1; }
	TOP=$(mktemp -d "${TMPDIR:-/var/tmp}/peers.XXXXXX")
	export TOP
	trap 'rm -rf --one-file-system "$TOP"' EXIT
	unshare --mount --propagation private --pid --net --fork --kill-child --mount-proc \
		bash "$(realpath "$0")" measure "${@:2}"
	;;
measure)
	start_all
	veristore-bench everyday --driver "$0" --only copy,git,rsync,create,list,stream,append,sqlite,server,names "${@:2}" "$TOP"
	;;
remount)
	NAME=$2
	cd "$TOP/$NAME"
	unmount
	mount_system
	;;
clear)
	cd "$TOP/$2"
	mountpoint -q mnt
	rm -rf mnt/work
	mkdir mnt/work
	sync
	;;
*) echo "peers.sh: unknown command $1" >&2 && exit 2 ;;
esac
