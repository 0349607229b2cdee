#!/bin/bash
# The rebuild command gives up a store only after another node has proved that its copy is good.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

damage() # MARKER ID...
{
	local id file at
	for id in "${@:2}"; do
		IFS=: read -r file at _ < <(grep -aboH "$1" "$T/d$id"/log/*) || fail "no $1 on node $id"
		printf XXXX | dd of="$file" bs=1 seek="$at" conv=notrunc,fsync status=none
	done
}

store() # NAME
{
	{ head -c 100K /dev/urandom && echo "marker-$1" && head -c 100K /dev/urandom; } >"$T/$1"
	cp "$T/$1" "$T/m1/" || fail "cannot write"
	cl_same 1 2 3
}

cl_form 3

# Only node 3 has a good copy.  The others take it before node 3 discards it.
store last
damage marker-last 1 2
vs_expect 0 '' cl_admin 3 rebuild
cl_logged 3 'rebuilding this node'
for i in 1 2 3; do
	vs_wait 60 cmp -s "$T/last" "$T/m$i/last" || fail "node $i has lost the file"
done
vs_wait 60 cl_admin 3 health >/dev/null || fail "node 3 has not caught up"

# No node is clean, so each may have what the others lack.
store lost
damage marker-lost 1 2 3
vs_expect 3 'last good copy' cl_admin 2 rebuild
! grep -q 'rebuilding this node' "$T/d2/veristore.log" || fail "node 2 gave up its store"
