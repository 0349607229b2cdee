#!/bin/bash
# P8: evicted data can be read and backed up by a daemon that can start no more threads.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

bucket_start
bucket_proxy 9001
cl_as_user
cl_form 1 "$(bucket_tier 9001),segment=1M,chunk=64K,timeout=10"
head -c 300K /dev/urandom >"$T/file"
vs_expect 0 '' cl_admin 1 object put file "$T/file"
vs_wait 60 cl_admin 1 tier evict /file >/dev/null 2>&1 || fail "the file is not evicted"
cl_limit_threads 1 1

# No thread can tell the command that it is the bucket that keeps it waiting.
bucket_rules 9001 'GET /packs/ stall'
vs_expect 2 'cannot create a thread' cl_admin 1 --timeout 3 backup "$T/stalled"
bucket_rules 9001
vs_wait 90 cl_admin 1 backup "$T/backup" >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_expect 0 '' cl_admin 1 object get file "$T/fetched"
cmp "$T/file" "$T/fetched" || fail "the file differs"
cl_limit_threads 1
