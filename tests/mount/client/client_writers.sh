#!/bin/bash
# V16: no synced write is undone.  V23: no open reader is left behind, also on a read-only mount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

[ "$(id -u)" = 0 ] || skip "needs root, to remount and to act as other users"

cl_form 1
client_start a 1 commit=1h
client_start b 1 commit=1h
python3 "$SRC/tests/mount/client/client_writers.py" "$T/a" "$T/b" || fail "on two clients"

# The kernel checks a change of mode against the owner that it has cached.
python3 - "$T/a" "$T/b" <<'END' || fail "a former owner keeps its rights"
import errno, os, sys
for name, make in ("file", lambda path: open(path, "w").close()), ("directory", os.mkdir):
    a, b = (f"{top}/{name}" for top in sys.argv[1:])
    make(a)
    os.chown(a, 1001, 1001)
    fd, mode = os.open(a, os.O_RDONLY), os.stat(a).st_mode
    os.chown(b, 0, 0)
    os.seteuid(1001)
    for step in lambda: None, lambda: os.fstat(fd):
        step()
        try:
            os.fchmod(fd, 0o4777)
        except OSError as error:
            assert error.errno in (errno.ESTALE, errno.EPERM), error
    os.seteuid(0)
    assert os.stat(b).st_mode == mode, name
END

# Permissions that change during a replacement do not open the old content.
(umask 077 && echo secret >"$T/a/replaced")
python3 - "$T/a" "$T/b" <<'END' || fail "new permissions open an old content"
import os, sys
writer = os.open(f"{sys.argv[1]}/replaced", os.O_WRONLY | os.O_TRUNC)
os.write(writer, b"public")
os.chdir(sys.argv[2])
os.chmod("replaced", 0o644)
os.seteuid(1001)
try:
    sys.exit(open("replaced").read())
except PermissionError:
    os.close(writer)
assert open("replaced").read() == "public"
END

mount -i -o remount,bind,ro "$T/a" || fail "cannot remount"
python3 "$SRC/tests/mount/client/client_writers.py" "$T/a" "$T/b" open_readers_follow_every_change \
	a_follower_of_a_log_survives_copytruncate_beside_a_pager a_shorter_version_clears_no_page_in_a_socket ||
	fail "on a read-only mount"
