#!/bin/bash
# A disk that is put back under a running member's stamp elects no leader that lacks a write.  If
# only a member that is down knew better, its return raises an alarm.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
CL_NO_MOUNT=1

take_image()
{
	rm -rf image
	cl_pause 2
	mkdir image && tar -C d2 --exclude='veristore.stamp*' --exclude=admin.sock -cS . | tar -C image -x ||
		fail "cannot copy"
	cl_go 2
}

roll_back()
{
	find d2 -mindepth 1 ! -name 'veristore.stamp*' -delete
	cp -a image/. d2/
}

# The most recent sightings come first, and all three members store the same entries.
has_seen_node_2() # INDEX
{
	perl -e 'open(my $f, "<", "d3/veristore.seen") or die; seek($f, 524, 0); read($f, my $b, 40);
		my ($m, undef, $i, $n, undef, $k) = unpack("(VQ<Q<)2", $b);
		exit !(($m == 2 ? $i : $n == 2 ? $k : 0) >= $ARGV[0])' "$1"
}

write_without_node_3() # KEY
{
	vs_expect 0 '' cl_admin 1 kv PUT "$1" precious
	cl_kill 1
	cl_kill 2
	roll_back
	cl_start 2
	cl_start 3
}

cl_form 3
vs_expect 0 '' cl_admin 1 transfer-leader 1
vs_expect 0 '' cl_admin 2 kv PUT first 1
take_image
vs_expect 0 '' cl_admin 2 kv PUT seen 1
vs_wait 60 has_seen_node_2 "$(cl_number 2 applied_index)" || fail "node 3 does not note node 2's position"
cl_kill 3
write_without_node_3 kept
cl_logged 2 'rolled back'
cl_await_health d3 'may not vote yet'
cl_start 1
vs_wait 60 cl_admin 3 kv GET kept >out 2>&1 || fail "the write is lost: $(cat out)"
for id in 1 2 3; do vs_wait 60 cl_admin $id health >out || fail "$(cat out)"; done

vs_expect 0 '' cl_admin 1 transfer-leader 1
cl_stop 3
vs_expect 0 '' cl_admin 2 kv PUT unseen 1
take_image
write_without_node_3 lost
vs_wait 60 cl_admin 3 kv PUT later 1 || fail "no leader"
cl_start 1
cl_await_health d3 'acknowledged writes are lost'
vs_expect 3 '"writes-lost"' cl_admin 3 health --json
vs_expect 0 '"ok"' cl_admin 2 confirm-loss --json
for id in 1 2 3; do vs_wait 60 cl_admin $id health >out || fail "$(cat out)"; done
