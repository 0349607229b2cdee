#!/bin/bash
# A list has only rows, also if counting the space of the snapshots reports its progress.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need jq python3

vs_mount
vs_expect 0 '' vs_admin volume create a --size 100M
# Each block between two holes is an extent, so the count has many keys to visit.
python3 - "$MNT/a/file" <<-'END' || fail "cannot write"
	import os, sys
	fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
	for n in range(5000):
	    os.pwrite(fd, b"x" * 512, n << 17)
	os.close(fd)
END
vs_expect 0 '' vs_admin snapshot create monday --volume a
: >"$MNT/a/file"
vs_expect 0 '' vs_admin gc
vs_expect 0 '' vs_admin volume list --json
jq -e '[.volumes[].name] == ["a"]' "$T/out" >/dev/null || fail "other rows: $(cat "$T/out")"
[ "$(vs_admin volume list | wc -l)" = 2 ] || fail "the table has other rows"
vs_expect 0 '' vs_admin snapshot list --volume a --json
jq -e '[.snapshots[].name] == ["monday"]' "$T/out" >/dev/null || fail "other rows: $(cat "$T/out")"
vs_unmount
