#!/bin/bash
# A client browses the snapshots of the volume that it has mounted, and keeps it from being deleted.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

admin()
{
	veristore-admin -s "$T/m1" "$@"
}

cl_form 3
for volume in a b c; do
	vs_wait 60 admin volume create $volume --size 16M >/dev/null || fail "cannot create $volume"
done
client_start tenant 2/a
head -c 1M /dev/urandom >"$T/large"
cp "$T/large" "$T/tenant/" && echo text >"$T/m1/b/file" || fail "cannot write"
exec 7>"$T/tenant/open"
printf unfinished >&7
vs_expect 0 '' admin snapshot create monday --volume a
exec 7>&-
rm "$T/tenant/large"
for root in "$T/tenant" "$T/m3/a"; do
	[ "$(ls "$root/.snapshots")" = monday ] || fail "$root has: $(ls "$root/.snapshots")"
	cmp "$T/large" "$root/.snapshots/monday/large" || fail "the snapshot differs in $root"
	vs_expect 0 unfinished cat "$root/.snapshots/monday/open"
done
vs_expect 0 '' admin volume create copy --size 16M --from a@monday
cmp "$T/large" "$T/m2/copy/large" || fail "the clone differs"
vs_expect 0 '' admin snapshot delete monday --volume a
vs_expect 2 'No such file' ls "$T/tenant/.snapshots/monday"

vs_expect 3 'is in use: client' admin volume delete a --yes
exec 7<"$T/m3/b/file"
vs_expect 3 'is in use: node 3' admin volume delete b --yes
vs_expect 0 '' admin volume delete c --yes
exec 7<&-
vs_expect 0 '' admin volume delete b --yes
client_stop tenant
vs_expect 0 '' admin volume delete a --yes
