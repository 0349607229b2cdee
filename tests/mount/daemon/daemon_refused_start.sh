#!/bin/bash
# A start that is refused leaves no new store, which a later start would take for the real one.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

leaves_no_store() # TEXT OPTIONS
{
	vs_expect 1 "$1" timeout 60 veristore "$DATA" "$MNT" -o "$2"
	[ -z "$(find "$DATA" -mindepth 1 ! -name 'veristore.*')" ] || fail "$2 leaves: $(ls "$DATA")"
	vs_expect 1 'holds no store' veristore "$DATA" "$MNT" -o "$2,create=no"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
leaves_no_store 'holds no cluster' identity=node-1.identity
leaves_no_store 'cannot be mounted' context=no-such-label

# A store that was there before stays.
vs_mount
echo kept >"$MNT/file"
vs_unmount
vs_expect 1 'cannot be mounted' veristore "$DATA" "$MNT" -o context=no-such-label
vs_mount create=no
vs_expect 0 kept cat "$MNT/file"

# A member that starts without its disk can then join under a new id, as the message says.
cl_form 3
echo kept >"$T/m3/file"
cl_stop 3
rm -r d3
cl_refused 3 "node=3,cluster=$CL_MEMBERS" 'belonged to another data directory'
vs_expect 1 'holds no store' veristore d3 m3 -o "create=no,node=3,cluster=$CL_MEMBERS"
mv d3 d4
cl_refused 4 "node=2@$(cl_addr 4),join=$(cl_addr 1)" 'belonged to another data directory'
cl_join 4
cl_holds 4 file kept
