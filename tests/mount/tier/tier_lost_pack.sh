#!/bin/bash
# Of the files in a lost pack, scrub names only those that have no local copy.
# And a command that waits for the bucket does not take the daemon for hung.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
cl_form 1 "tier=s3://bucket/files,tier-endpoint=http://$CL_IP:9000,segment=1M,chunk=64K"

head -c 100K /dev/urandom >"$T/m1/evicted"
head -c 100K /dev/urandom >"$T/m1/cached"
vs_wait 60 cl_admin 1 tier evict /evicted >"$T/out" 2>&1 || fail "not evicted: $(cat "$T/out")"
server=$(vs_pid)
kill -STOP "$server"
(sleep 5 && kill -CONT "$server") &
veristore-admin -s "$T/d1" --timeout 3 backup "$T/backup" >"$T/out" 2>&1
status=$?
wait $!
[ $status = 0 ] || fail "no backup: $(cat "$T/out")"
vs_expect 0 '' cl_admin 1 tier evict /evicted
rm "$MNT"/bucket/files/*/packs/*
cl_admin 1 scrub >"$T/out" 2>&1 && fail "scrub finds nothing"
[ "$(grep 'damaged file' "$T/out")" = 'damaged file: evicted' ] || fail "$(cat "$T/out")"
