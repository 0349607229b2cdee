#!/bin/bash
# A rollback gives out object ids again, so the handles that NFS clients keep must become stale.
. "$(dirname "$0")/../lib.sh"
need python3
[ "$(id -u)" = 0 ] || skip "open_by_handle_at needs root"

handle() # save|read FILE
{
	python3 - "$MNT" "$T/handle" "$@" <<'PYTHON'
import ctypes, os, struct, sys

mount, saved, action, path = sys.argv[1:]
libc = ctypes.CDLL(None, use_errno=True)
if action == "save":
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    assert libc.name_to_handle_at(-100, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    with open(saved, "wb") as f:
        f.write(handle.raw)
else:
    with open(saved, "rb") as f:
        fd = libc.open_by_handle_at(os.open(mount, os.O_RDONLY), f.read(), os.O_RDONLY)
    print(os.read(fd, 100).decode() if fd >= 0 else os.strerror(ctypes.get_errno()))
PYTHON
}

vs_mount segment=4M
vs_unmount
cp -a "$DATA" "$T/copy"
vs_mount
echo log >"$MNT/log"
inode=$(stat -c %i "$MNT/log")
vs_expect 0 '' handle save "$MNT/log"
vs_unmount
vs_mount
vs_expect 0 log handle read -
vs_unmount

rm -r "$DATA"
mv "$T/copy" "$DATA"
vs_mount
echo payroll >"$MNT/payroll"
vs_expect 0 "$inode" stat -c %i "$MNT/payroll"
vs_expect 0 'Stale file handle' handle read -
vs_unmount

# The same goes for the numbers of snapshots.
cp -a "$DATA" "$T/copy"
vs_mount
vs_expect 0 '' vs_admin snapshot create monday
vs_expect 0 '' handle save "$MNT/.snapshots/monday/payroll"
vs_unmount
vs_mount
vs_expect 0 payroll handle read -
vs_unmount
rm -r "$DATA"
mv "$T/copy" "$DATA"
vs_mount
vs_expect 0 '' vs_admin snapshot create tuesday
vs_expect 0 'Stale file handle' handle read -
vs_unmount
