#!/bin/bash
# With allow-idmap, a user namespace gets the mount as an id-mapped volume, from Linux 6.12 on.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3 setfattr
[ "$(id -u)" = 0 ] || skip "only root can map ids"

use_volume()
{
	python3 - "$MNT" <<'END'
import ctypes, os, struct, subprocess, sys
OPEN_TREE, MOUNT_SETATTR, CLONE, EMPTY_PATH, IDMAP = 428, 442, 1, 0x1000, 0x100000
call = ctypes.CDLL(None, use_errno=True).syscall
with subprocess.Popen(["unshare", "--user", "sh", "-c", "echo; cat"], stdin=-1, stdout=-1) as pod:
    pod.stdout.readline()
    for name in "uid_map", "gid_map":
        with open(f"/proc/{pod.pid}/{name}", "w") as file:
            file.write("0 100000 65536")
    attr = struct.pack("4Q", IDMAP, 0, 0, os.open(f"/proc/{pod.pid}/ns/user", os.O_RDONLY))
tree = call(OPEN_TREE, -100, os.fsencode(sys.argv[1]), CLONE)
if call(MOUNT_SETATTR, tree, b"", EMPTY_PATH, attr, len(attr)):
    sys.exit(os.strerror(ctypes.get_errno()))
os.fchdir(tree)
assert os.stat("shared").st_uid == 100000
os.setgid(100008)
os.setuid(100007)
os.mkdir("shared/own", 0o1777)
os.setxattr("shared/own", "user.note", b"mine")
with open("shared/own/file", "w") as file:
    file.write("text")
os.chmod("shared/own/file", 0o600)
for change in lambda: os.chmod("shared", 0o777), lambda: os.setxattr("shared", "user.note", b"mine"):
    try:
        change()
        sys.exit("a user has changed root's directory")
    except PermissionError:
        pass
END
}

vs_mount segment=4M
mkdir -m 1777 "$MNT/shared"
vs_expect 1 'Invalid argument' use_volume
vs_unmount

vs_mount segment=4M,allow-idmap
vs_expect 0 '' setfattr -n user.note -v root "$MNT/shared"
if printf '%s\n' 6.12 "$(uname -r)" | sort -VC; then
	vs_expect 0 '' use_volume
	vs_expect 0 '7:8 600 4' stat -c '%u:%g %a %s' "$MNT/shared/own/file"
else
	vs_expect 1 'Invalid argument' use_volume
fi
