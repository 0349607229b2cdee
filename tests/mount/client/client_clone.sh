#!/bin/bash
# A new client ends the session that its own machine has left, but not that of a clone of its disk.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

vs_unshare
UUID=/sys/class/dmi/id/product_uuid
touch "$T/boot_id"
{ mount -t tmpfs none /sys/class && mount --bind "$T/boot_id" /proc/sys/kernel/random/boot_id; } ||
	skip "the machine's ids cannot be replaced here"
mkdir -p "${UUID%/*}"
cl_form 1

start_on() # UUID BOOT_ID
{
	printf %s "$1" >$UUID
	echo "$2" >"$T/boot_id"
	rm -f "$T/a.err"
	client_start a 1
}

crash()
{
	client_signal a KILL
	client_await_end a
	fusermount3 -uz "$T/a" 2>/dev/null
}

# A machine without a firmware UUID recognizes only what it has left since it booted.
while read -r uuid boot_id ends; do
	start_on "${uuid#-}" "$boot_id"
	[ "$(grep -c VS7009 "$T/a.err")" = "$ends" ] || fail "machine $uuid, boot $boot_id: $(cat "$T/a.err")"
	crash
done <<'END'
original first 0
clone second 0
original third 1
- fourth 0
- fifth 0
- fourth 1
END
