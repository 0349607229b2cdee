#!/bin/bash
# A client that is paused beyond its session begins a new one.  While that session runs out, other
# clients use .snapshots, .recovered and the tier.
# test-suite: long
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

is_free()
{
	is_locked "$@"
	[ $? = 1 ]
}

# The tier is the S3 endpoint of another store.
vs_mount "s3=$CL_IP:9000"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"
no_proxy='*' cl_form 1 "tier=s3://bucket/fs,tier-endpoint=http://$CL_IP:9000"
client_start sleeper 1 timeout=120
client_start b 1
echo old >"$T/b/cached"
client_holds sleeper cached old
holder_start sleeper
client_signal sleeper STOP
is_locked b sleeper || fail "the locks ended before the session"
echo new >"$T/b/cached" || fail "a silent client blocks a writer"

head -c 6M /dev/urandom >"$T/large"
cp "$T/large" "$T/b/large" || fail "cannot write"
vs_expect 0 '' cl_admin 1 snapshot create before
echo later >"$T/b/large"
vs_expect 0 evicted cl_admin 1 tier evict /
client_start c 1
cmp "$T/large" "$T/c/.snapshots/before/large" || fail "a client cannot read a snapshot from the tier"
vs_expect 1 Read-only touch "$T/c/.snapshots/before/large"
vs_expect 0 '' cl_admin 1 snapshot delete before
[ ! -e "$T/c/.snapshots/before" ] || fail "a deleted snapshot stays"

# A stop keeps the old version of a file that is being replaced, and saves the new one.
holder_start c
client_signal c TERM
client_await_end c
client_holds b c.unsaved unchanged
[ "$(find "$T/b/.recovered" -name c.unsaved -exec tail -n 1 {} +)" = first ] || fail "nothing was recovered"
is_free b c || fail "a stopped client keeps its locks"
touch "$T/c.go"

vs_wait 180 is_free b sleeper || fail "the locks outlast the session"
client_signal sleeper CONT
client_holds sleeper cached new
holder_finish sleeper
client_holds . sleeper.held 'read=ok locked=EIO unsaved=EIO'
client_holds b sleeper.unsaved unchanged
client_holds b sleeper.locked unchanged
client_is sleeper sessions_lost 1 && grep -q VS7003 "$T/sleeper.err" || fail "the loss was not reported"
holder_start sleeper
is_locked b sleeper || fail "the new session takes no locks"
holder_finish sleeper
client_holds . sleeper.held 'read=ok locked=ok unsaved=ok'
vs_expect 0 healthy client_admin sleeper health
