#!/bin/bash
# P7: in a cluster, df shows what was removed as free at once and steadily, and a write waits for it.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

used_mib()
{
	df -m --output=used "$T/m1" | tail -n1 | tr -d ' '
}

uses() # MIB WHEN: the tree takes up to 3 MiB more
{
	local used
	used=$(used_mib)
	((used >= $1 && used <= $1 + 3)) || fail "$2: $used MiB are used instead of $1"
}

for id in 1 2 3; do
	mkdir "$T/d$id"
	mount -t tmpfs -o size=160M small "$T/d$id" 2>/dev/null || skip "no small disk can be mounted here"
done
cl_form 3 segment=2M,chunk=128K
for id in 1 2 3; do
	cl_pid $id >"$T/node$id.pid" # the clean-up does not search its disk
done
for name in plain shared open; do
	head -c 16M /dev/urandom >"$T/m1/$name" || fail "cannot write"
done
vs_expect 0 '' cp "$T/m1/shared" "$T/m1/copy"
vs_expect 0 '' fallocate -l 48M "$T/m1/reserved"
uses 96 "at first"
exec 3<"$T/m1/open"
rm "$T/m1"/{shared,open}
uses 96 "while a copy and a descriptor keep the data"
rm "$T/m1"/{plain,reserved}
uses 32 "after the removal"
head -c 70M /dev/zero >"$T/m1/new" || fail "the write does not wait for the removed files"
uses 102 "after the write"

rm "$T/m1/new"
is_collected()
{
	uses 32 "while the file is being freed"
	[ "$(cl_number 1 live_bytes)" -lt $((33 << 20)) ]
}
vs_wait 120 is_collected || fail "the file is not freed"
exec 3<&-
cl_stop 1 2 3
