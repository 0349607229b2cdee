#!/bin/bash
# Health finds faults of an idle disk, which the page cache hides.  Each fault has its own daemon.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

need mkfs.ext4 filefrag fsfreeze jq python3
vs_unshare
cd "$T" || exit 1

# Not even SIGKILL ends a process that waits for a frozen file system.
thaw_and_clean_up()
{
	local status=$?
	mountpoint -q "$T/frozen" && fsfreeze --unfreeze "$T/frozen" 2>/dev/null
	(exit $status)
	vs_cleanup
}
trap thaw_and_clean_up EXIT

start() # DISK [OPTIONS]
{
	mount -o loop "$1.image" "$1" || skip "no loop device"
	DATA=$T/$1/data MNT=$T/$1.mnt
	VS_CLIENT='' vs_mount "segment=1M,chunk=64K,log=$T/$1.err${2:+,$2}"
	cp "$DATA/veristore.pid" "$1.pid"
}

create() # DISK [OPTIONS]
{
	mkdir "$1" "$1.mnt"
	truncate -s 200M "$1.image"
	vs_expect 0 '' mkfs.ext4 -q -b 4096 "$1.image"
	start "$@"
	echo old >"$MNT/old"
	vs_expect 0 '' vs_admin snapshot
	cl_await_health "$DATA" healthy
}

zero_blocks() # DISK FIRST COUNT
{
	dd if=/dev/zero of="$1.image" bs=4K seek="$2" count="$3" conv=notrunc status=none
}

zero_file() # DISK FILE
{
	local first count
	filefrag -sv -b4096 "$1/data/$2" | tr -s '.:' '  ' | awk '$1 ~ /^[0-9]+$/ { print $4, $6 }' |
		while read -r first count; do zero_blocks "$1" "$first" "$count"; done
}

# Otherwise the daemon may read the zeros through the page cache, and stop as for a failed device.
keep_cached() # FILE...
{
	exec python3 -c 'import mmap, signal, sys
files = [open(name, "rb") for name in sys.argv[1:]]
LOCKED = 0x2000
maps = [mmap.mmap(f.fileno(), 0, mmap.MAP_SHARED | LOCKED, mmap.PROT_READ) for f in files]
open("cached", "w")
signal.pause()' "$@"
}

has_checkpoint_after() # COUNT
{
	[ "$(vs_admin status --json | jq .checkpoints)" -gt "$1" ]
}

create frozen
mountpoint -q frozen && vs_expect 0 '' fsfreeze --freeze frozen
create aborted
vs_expect 0 '' mount -o remount,abort aborted
create super
zero_file super super
create node "node=1,cluster=1@$(cl_addr 1)"
zero_file node veristore.node
create tail
keep_cached tail/data/log/00000000 &
keeper=$!
vs_wait 60 test -e cached || fail "cannot lock the log in memory"
checkpoints=$(vs_admin status --json | jq .checkpoints)
echo ACKNOWLEDGED >"$MNT/new"
for offset in $(grep -abo ACKNOWLEDGED tail.image | cut -d: -f1 | xargs); do
	zero_blocks tail $((offset / 4096)) 4
done

cl_await_health tail/data 'stored data is damaged'
vs_wait 60 has_checkpoint_after "$checkpoints" || fail "no checkpoint covers the lost records"
vs_kill
kill "$keeper"
vs_wait 60 umount tail || fail "cannot empty the page cache"
start tail
vs_expect 0 ACKNOWLEDGED cat "$MNT/new"

cl_await_health aborted/data 'refuses writes'
cl_await_health super/data 'files of the store are damaged'
cl_await_health node/data 'veristore.node in the data directory is damaged'
cl_await_health frozen/data 'does not respond'
vs_expect 0 '' fsfreeze --unfreeze frozen
cl_await_health frozen/data healthy

DATA=$T/node/data MNT=$T/node.mnt
vs_kill
dd if="$DATA/veristore.node" iflag=nocache count=0 status=none
vs_expect 3 'veristore.node is damaged' veristore-admin fsck "$DATA"
vs_expect 0 '' veristore-admin repair "$DATA" repaired
DATA=$T/repaired
vs_mount
vs_expect 0 old cat "$MNT/old"
