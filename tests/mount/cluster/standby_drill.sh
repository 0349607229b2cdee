#!/bin/bash
# C22: the commands of docs/standby.md.  All members are lost, the standby takes over, and the
# cluster returns to its first site.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_manual.sh
. "$SRC/tests/mount/lib_manual.sh"

# The manual starts nodes with the default size, which cannot be mixed with one below 16M.
CL_OPTIONS+=,segment=16M

has_everything() # MACHINE STANDBY
{
	local index
	index=$(cl_number "$1" applied_index)
	[ "$(cl_number "$1" "node$2_applied")" -ge "$index" ] && [ "$(cl_number "$1" "node$2_has_caught_up")" = 1 ]
}

mkdir "$T/pki" "$T"/m{1..5}
cd "$T/pki" || exit 1
follow tls create
CL_COUNT=3
for id in 1 2 3; do
	cp node-$id.identity "$T/identity$id"
	cl_launch $id "identity=$T/identity$id"
done
cp client-delta.identity "$T/identity4"
vs_mount_client veristore:// "$T/m4" "identity=$T/identity4"
cp -r "$SRC/docs" "$T/m4/before" || fail "cannot write"

follow standby set-up
! grep -qF "$(cl_addr 5)" client-delta.identity || fail "the client's file has the standby's address"
cp -r "$SRC/docs" "$T/m4/after" || fail "cannot write"
vs_wait 60 has_everything 1 4 || fail "the standby stays behind: $(cl_admin 1 member list)"
vs_expect 0 'standby 4: lag' follow standby watch
vs_expect 0 'could take over' follow standby drill
vs_wait 60 cl_admin 5 health >"$T/out" || fail "the standby: $(cat "$T/out")"

for id in 1 2 3; do
	cl_kill $id
	umount -l "$T/m$id"
	rm -r "$T/d$id"
done
lost=$(date +%s)
rmdir "$T/m5"
follow standby take-over <<<yes >"$T/takeover.err" 2>&1
[[ $(head -n1 "$T/takeover.err") == 'The state of this standby is '*' old'* ]] || fail "the age does not come first"
said=$(date -d "$(grep -o '^20.* UTC' "$T/takeover.err")" +%s)
((said <= lost && said > lost - 60)) || fail "the site was lost at $lost, not at $said"
for name in before after; do
	diff -r "$SRC/docs" "$T/m5/$name" || fail "the standby lacks files"
done

follow standby clients
echo 'at the second site' >"$T/m4/meanwhile" || fail "the client cannot write"
follow standby rejoin
cl_voters 5 4
follow standby hand-back
echo 'back again' >"$T/m4/last" || fail "the client does not follow"
cl_holds 2 meanwhile 'at the second site'
cl_holds 3 last 'back again'
diff -r "$SRC/docs" "$T/m1/before" || fail "the first site lacks files"
vs_wait 60 has_everything 1 8 || fail "the new standby stays behind: $(cl_admin 1 member list)"
vs_wait 60 cl_admin 1 health >"$T/out" || fail "$(cat "$T/out")"
