#!/bin/bash
# Two of five nodes are damaged at once, and are rebuilt one after the other.
# test-suite: long, ci
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

damage_segment() # ID OFFSET: in the segment that holds the marker
{
	local file
	file=$(grep -lF first-marker "$T/d$1"/log/* | head -n1)
	printf damage | dd of="$file" bs=1 seek="$2" conv=notrunc,fsync status=none ||
		fail "cannot damage node $1"
}

is_healed()
{
	cl_admin 1 scrub >"$T/scrub.err" 2>&1 && cmp -s "$T/f" "$T/m4/f" && cmp -s "$T/f" "$T/m5/f"
}

{ echo first-marker && head -c 12M /dev/urandom; } >"$T/f"
cl_form 5
cp "$T/f" "$T/m1/" || fail "cannot write"
cl_same 1 4 5

# Neither can open its store.  The one that waits its turn must not give up.
cl_stop 4 5
cl_damage 4 super
rm -r "$T/d5/log"
cl_start 4 &
cl_start 5
wait $! || fail "node 4 does not start"
vs_wait 120 is_healed || fail "the stopped nodes do not heal"

truncate -s 0 "$T"/d[23]/veristore.log
damage_segment 2 16   # the segment header
damage_segment 3 4120 # the first record header
cl_admin 1 scrub >"$T/out" 2>&1 && fail "the scrub finds nothing"
cl_logged 3 VS3007
cl_logged 2 VS3007
vs_wait 120 is_healed || fail "the running nodes do not heal"
for i in 2 3; do
	vs_wait 60 cmp -s "$T/f" "$T/m$i/f" || fail "node $i has other data"
done
