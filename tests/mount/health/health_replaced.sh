#!/bin/bash
# A copy takes the place of the data directory while its daemon runs.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl

mkdir "$T/first" "$T/second"
ln -s first "$T/link"
DATA=$T/link/data vs_mount segment=4M
vs_expect 0 healthy veristore-admin -s "$MNT" health
ln -sfn second "$T/link"
vs_expect 3 'a link to it was changed' veristore-admin -s "$MNT" health
DATA=$T/first/data vs_unmount

# The same holds for the paths of the mount point and the log.
mkdir -p "$T/parent/mnt" "$T/first/sub"
ln -sfn first "$T/link"
ln -s first/sub "$T/deep"
vs_expect 0 '' veristore "$T/deep/../data" "$T/parent/mnt" -o "log=$T/link/log"
vs_expect 0 healthy veristore-admin -s "$T/first/data" health
mv "$T/parent" "$T/renamed"
vs_expect 3 "mount point's path is gone" veristore-admin -s "$T/first/data" health
mv "$T/renamed" "$T/parent"
rm "$T/link"
vs_expect 3 'log file' veristore-admin -s "$T/first/data" health
DATA=$T/first/data MNT=$T/parent/mnt vs_unmount

address=$(cl_addr 1)
vs_mount "segment=4M,http=$address"
vs_pid >"$T/daemon.pid"
echo old >"$MNT/file"
vs_expect 0 '' vs_admin snapshot
cp -a "$DATA" "$T/copy"
echo new >"$MNT/file"
mv "$DATA" "$T/moved"
mv "$T/copy" "$DATA"

reports()
{
	curl -s "http://$address/health" | grep -q 'data directory was replaced'
}
vs_wait 60 reports || fail "health: $(curl -s "http://$address/health")"
vs_expect 2 'removed or replaced' veristore-admin -s "$MNT" --timeout 1 backup "$T/backup"
[ ! -e "$T/backup" ] || fail "the copy was backed up in place of the mount"
vs_expect 2 'removed or replaced' veristore-admin -s "$MNT" --timeout 1 status

# Nor does the daemon of the copy answer for the mount, as in a container with the same paths.
mkdir "$T/other"
vs_expect 0 '' veristore "$DATA" "$T/other"
vs_expect 0 '' veristore-admin -s "$T/other" snapshot create kept
vs_expect 2 'serves another mount' veristore-admin -s "$MNT" snapshot delete kept
vs_expect 2 'serves another mount' veristore-admin -s "$MNT" health
vs_expect 1 'serves another mount' veristore "$DATA" "$MNT" -o remount,ro
vs_expect 0 kept veristore-admin -s "$T/other" snapshot list
MNT=$T/other vs_unmount

is_refused()
{
	! echo lost 2>/dev/null >>"$MNT/other"
}
rm -r "$T/moved"
vs_wait 10 is_refused || fail "writes into a deleted directory succeed"
[ "$(cat "$MNT/file")" = new ] || fail "the files cannot be rescued"
