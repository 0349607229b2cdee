#!/bin/bash
# A confined client keeps its locks and unsaved data when its member fails.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
cd "$T" || exit 1

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
vs_expect 0 '' veristore-admin cert --cluster "$CL_MEMBERS" --provisioner ci
for id in 1 2 3; do
	CL_NO_MOUNT=1 cl_start $id identity=node-$id.identity
done
cl_voters 1 3
vs_expect 0 '' veristore-admin --identity provisioner-ci.identity volume create a --size 1G
vs_expect 0 '' veristore-admin --identity provisioner-ci.identity cert --client one --client two --volume a
client_start one 1 identity=client-one.identity,timeout=120
client_start two 2 identity=client-two.identity,timeout=120

holder_start one
head -c 8M /dev/urandom >data
for n in $(seq 20); do
	dd if=data of="one/copy$((n % 3))" bs=1M conv=fsync status=none || exit 1
done &
lost=$(client_field one member)
cl_kill "$lost"
wait $! || fail "a write has failed"
is_locked two one || fail "the locks have not outlived the member"
holder_finish one
holder_saved two one
cmp data two/copy2 || fail "the copy differs"
client_is one sessions_lost 0 || fail "the session was lost"
client_stop one
client_stop two
left=$((lost % 3 + 1))
cl_stop $left $((left % 3 + 1))
vs_expect 0 '' veristore-admin fsck d$left
