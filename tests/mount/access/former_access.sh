#!/bin/bash
# After a crash in the middle of cp -p, the new permissions do not open the old content.
. "$(dirname "$0")/../lib.sh"
need python3 setpriv
[ "$(id -u)" = 0 ] || skip "acting as another user needs root"
chmod 755 "$T"

as_user() # COMMAND...
{
	(cd "$MNT" && setpriv --reuid=5001 --regid=5001 --clear-groups "$@")
}

stays_closed()
{
	vs_mount allow_other
	vs_expect 0 644 stat -c %a "$MNT/file"
	vs_expect 1 'Permission denied' as_user cat file
	vs_expect 0 secret cat "$MNT/file"
	vs_expect 0 '' vs_admin snapshot create closed
	chmod 644 "$MNT/file"
	vs_expect 0 secret as_user cat file
	vs_expect 1 'Permission denied' as_user cat .snapshots/closed/file
	vs_expect 0 secret cat "$MNT/.snapshots/closed/file"
	vs_expect 0 '' vs_admin snapshot restore closed file
	vs_expect 1 'Permission denied' as_user cat file
	vs_unmount
}

vs_mount
(umask 077 && echo secret >"$MNT/file")
python3 - "$MNT/file" "$(vs_pid)" <<'END' || fail "cannot replace the file"
import os, signal, sys
fd = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
os.write(fd, b"public")
os.fchmod(fd, 0o644)
os.kill(int(sys.argv[2]), signal.SIGKILL)
os._exit(0)
END
vs_wait 60 vs_gone "$(vs_pid)" || fail "the daemon does not die"
fusermount3 -uz "$MNT"
stays_closed

# Version 1 of the format.
DATA=$T/fixture
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/former-access-1.backup" "$DATA"
stays_closed
