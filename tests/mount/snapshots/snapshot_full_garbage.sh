#!/bin/bash
# P7: on a full disk, a removed file that a snapshot holds keeps no other from being freed.
. "$(dirname "$0")/../lib.sh"
need python3

[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
mkdir "$DATA"
mount -t tmpfs -o size=64M none "$DATA" || skip "cannot mount a tmpfs"
vs_mount segment=4M
# Each of its extents needs a version when it is collected.
vs_expect 0 '' python3 - "$MNT" <<'END'
import os, sys
part, old = (os.open(f"{sys.argv[1]}/{name}", os.O_RDWR | os.O_CREAT) for name in ("part", "old"))
for n in range(500):
    os.pwrite(part, b"x" * 4096, n * 8192)
size = os.fstat(part).st_size
for n in range(300):
    done = 0
    while done < size:
        done += os.copy_file_range(part, old, size - done, done, n * size + done)
END
vs_expect 0 created vs_admin snapshot create before
vs_expect 1 'No space left' dd if=/dev/zero of="$MNT/new" bs=1M oflag=sync
size=$(stat -c %s "$MNT/new")
[ "$size" -gt $((16 << 20)) ] || fail "the disk held only $size bytes"

rm "$MNT/old" || fail "cannot remove the old file"
vs_admin gc >"$T/out" 2>&1
rm "$MNT/new" || fail "cannot remove the new file"
is_freed()
{
	[ "$(vs_admin status --json | jq .live_bytes)" -lt $((4 << 20)) ]
}
vs_wait 60 is_freed || fail "the new file is not freed"
