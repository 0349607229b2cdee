#!/bin/bash
# A confined client has its volume as its root, with all that a mount offers, and loses it with the
# volume.  sim/test_fs_client_confined tries what a modified client can.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
# shellcheck source=tests/mount/lib_volume.sh
. "$SRC/tests/mount/lib_volume.sh"
cd "$T" || exit 1

cert()
{
	veristore-admin -s "$T/d1" cert "$@"
}

mount_fails() # SOURCE CLIENT TEXT
{
	mkdir -p refused
	vs_expect 1 "$3" veristore "veristore://$1" refused -o "identity=client-$2.identity"
}

CL_COUNT=1
CL_MEMBERS=1@$(cl_addr 1)
vs_expect 0 '' cert 1 --client all
cl_start 1 tls-ca=ca.crt,tls-cert=node-1.crt,tls-key=node-1.key
vs_expect 0 '' cl_admin 1 volume create a --size 8M
vs_expect 0 '' cl_admin 1 volume create b --size 8M
echo secret | tee m1/top m1/b/theirs >m1/a/ours

# --- certificates

vs_expect 4 'no volume has the name c' cert --client web --volume c
vs_expect 1 'needs --client' cert --admin ann --volume a
vs_expect 0 'created client-web.crt' cert --client web --client web2 --volume a
vs_expect 0 'kept client-web.crt' cert --client web --volume a
vs_expect 0 '' cert --client kiosk --volume a --read-only
vs_expect 3 'add --volume to renew it' cert --client web
vs_expect 3 'opens other files' cert --client web --volume b
vs_expect 3 'opens other files' cert --client all --volume a
mount_fails "$(cl_addr 1)/b" web 'does not exist'

# --- ordinary work

client_start web 1 identity=client-web.identity
client_start web2 1 identity=client-web2.identity,supervise
client_start kiosk 1 identity=client-kiosk.identity
[ "$(ls -A web)" = ours ] || fail "the root has: $(ls -A web)"
[ "$(df --output=size -B1 web | tail -n1)" -eq $((8 << 20)) ] || fail "df: $(df web)"
client_holds kiosk ours secret
vs_expect 1 'Read-only' touch kiosk/new

head -c 3M /dev/urandom >data
mkdir -p web/x/y web/z
cp data web/x/y/data
cp web/x/y/data web/copy
mv web/x/y web/z/ || fail "cannot move a directory"
mv web2/z/y web2/x/ || fail "cannot move it back"
ln web/copy web/link && ln -s copy web/symlink && mkfifo web/fifo || fail "cannot make names"
for file in web2/symlink kiosk/x/y/data m1/a/link; do
	cmp data $file || fail "$file differs"
done
python3 - <<-'END' || fail "attributes differ"
	import os
	for value in b"small", os.urandom(30000):
	    os.setxattr("web/ours", "user.a", value)
	    assert os.getxattr("web2/ours", "user.a") == value
END
rm web/copy web/link web/symlink web/fifo
fallocate -l 1M web/reserved && echo more >>web2/reserved && rm web/reserved || fail "cannot reserve"
volume_overwrite web/x/y/data
echo one >>web/log && echo two >>m1/a/log && echo three >>web2/log
client_holds web log $'one\ntwo\nthree'
rm -r web/x web/z
holder_start web
is_locked web2 web && is_locked m1/a web || fail "the locks are not taken"
vs_expect 0 '' client_admin web2 sync
holder_finish web
holder_saved web2 web
rm web/web.*
mkdir web/locks
python3 "$SRC/tests/mount/client/client_sharing.py" web/locks m1/a/locks 0 a_deadlock_is_refused ||
	fail "a deadlock with a mount that is not confined"
rm -r web/locks

vs_expect 1 'Disk quota exceeded' dd if=/dev/urandom of=web/full bs=64k count=200
rm web/full || fail "cannot delete from a full volume"

# --- only its own snapshots, with data that nothing else refers to any more

cp data web/old
python3 -c 'import os; os.setxattr("web/old", "user.a", b"x" * 30000)'
vs_expect 0 '' cl_admin 1 snapshot create mine --volume a
vs_expect 0 '' cl_admin 1 snapshot create theirs --volume b
echo new >web/old
[ "$(ls web2/.snapshots)" = mine ] || fail "it sees the snapshots $(ls web2/.snapshots)"
cmp data web2/.snapshots/mine/old || fail "the snapshot differs"
[ "$(df --output=size -B1 web/.snapshots/mine | tail -n1)" -eq $((8 << 20)) ] || fail "df: $(df web/.snapshots/mine)"
python3 -c 'import os; assert os.getxattr("kiosk/.snapshots/mine/old", "user.a") == b"x" * 30000' ||
	fail "the snapshot lacks an attribute"

# --- what a crash leaves goes to the volume's .recovered

exec 7>web/unsaved
echo draft >&7
vs_wait 60 grep -q draft m1/a/unsaved
[ "$(cl_number 1 served_refused_requests)" = 0 ] || fail "requests were refused"
client_signal web KILL
exec 7>&-
fusermount3 -uz web
client_await_end web
client_start web 1 identity=client-web.identity
vs_wait 60 grep -qr draft web/.recovered/ web/unsaved || fail "the draft is lost"

# --- the end of a certificate, and of the volume

client_stop web2
vs_expect 0 '' cl_admin 1 revoke client kiosk
mount_fails "$(cl_addr 1)" kiosk 'certificate is revoked'
fusermount3 -uz kiosk
vs_expect 0 '' cl_admin 1 snapshot delete mine --volume a
vs_expect 3 'is in use' cl_admin 1 volume delete a --yes
client_signal web STOP
vs_expect 0 '' cl_admin 1 client evict web
vs_expect 0 'deleted volume a' cl_admin 1 volume delete a --yes
client_signal web CONT
vs_wait 60 eval 'client_admin web health | grep "was deleted" >/dev/null' ||
	fail "the client does not learn why: $(client_admin web health)"
vs_expect 1 'Input/output error' touch web/late
vs_expect 0 '' cl_admin 1 volume create a --size 8M
mount_fails "$(cl_addr 1)" web 'was deleted'
client_stop web
cl_stop 1
vs_expect 0 '' veristore-admin fsck d1
