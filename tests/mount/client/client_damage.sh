#!/bin/bash
# A client fails the read of data that no member has intact, and logs why.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

CL_NO_MOUNT=1
cl_form 1
client_start a 1
{
	head -c 100k /dev/urandom
	echo damage-marker
} >"$T/a/damaged"
echo intact >"$T/a/other"
client_stop a
cl_stop 1
grep -rbao damage-marker "$T/d1/log" >"$T/places" || fail "the data is not in the log"
while IFS=: read -r file offset _; do
	printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
done <"$T/places"
cl_start 1

client_start b 1
vs_expect 1 'Input/output error' cp "$T/b/damaged" "$T/copy"
vs_expect 1 'Input/output error' cp "$T/b/damaged" "$T/copy"
[ "$(grep -c VS7006 "$T/b.err")" = 1 ] || fail "not logged once: $(cat "$T/b.err")"

# Once the damage is known, a copy does not share it, and does not replace a good file.
vs_expect 3 '' cl_admin 1 scrub
vs_expect 1 'Input/output error' cp "$T/b/damaged" "$T/b/other"
client_holds b other intact
client_stop b
