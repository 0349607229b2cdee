#!/bin/bash
# E9: a member applies transactions that are too large for its own cache=.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

scatter() # FILE BYTE
{
	vs_expect 0 '' python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT, 0o644)
for n in range(1000):
    os.pwrite(fd, sys.argv[2].encode(), n * 8192)
os.close(fd)' "$@"
}

has_applied() # BYTE
{
	scatter "$T/expected" "$1"
	cmp "$T/expected" "$T/m2/file" || fail "node 2 lacks the writes of '$1'"
}

cl_form 2 cache=4M
cl_stop 1
cl_start 1 cache=128M

scatter "$T/m2/file" a
has_applied a
[ "$(cl_number 2 cache_limit_bytes)" = $((4 << 20)) ] || fail "its own transactions enlarge the cache"

scatter "$T/m1/file" b
has_applied b
vs_expect 0 '' cl_admin 1 snapshot create before
scatter "$T/m1/file" c
has_applied c
[ "$(cl_number 2 cache_limit_bytes)" -le $((64 << 20)) ] || fail "the cache exceeds its bound"

cl_kill 2
cl_start 2 cache=4M
has_applied c
