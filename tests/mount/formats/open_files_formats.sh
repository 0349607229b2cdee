#!/bin/bash
# The stored state of an absent session stays readable (tests/fixtures/absence/make.sh).
# The results are the same whether or not the leader has released that session yet.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_open_files.sh"
[ "$(id -u)" = 0 ] || skip "only root can write the fixture's files"

tar --zstd -C "$T" -xf "$SRC/tests/fixtures/absence/absence-1.tar.zst" || fail "cannot unpack the fixture"
vs_expect 0 '' veristore-admin fsck "$T/d1"
CL_IP=127.0.0.9
CL_MEMBERS=1@$(cl_addr 1)
cl_start 1
cl_holds 1 client/replaced old
[ ! -e "$T/m1/client/created" ] || fail "an unfinished file has its name"
vs_expect 0 new cat "$T"/m1/.recovered/*/client/created
service_wrote "$T/m1/.snapshots/saved/client"
for file in updated mapped; do
	printf mine 1<>"$T/m1/client/$file" || fail "a dormant lock keeps a writer from $file"
	cl_holds 1 client/$file mine
done
cl_stop 1
vs_expect 0 '' veristore-admin fsck "$T/d1"
