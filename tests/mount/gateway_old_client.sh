#!/bin/bash
# A client of the last release cannot be asked about its writes.  If they lose to an If-Match
# request, its close fails.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_release.sh"
need python3

cl_form 1 "s3=$CL_IP:9001"
vs_wait 120 cl_admin 1 key create test --umask 077 --env >"$T/key" 2>"$T/out" || fail "no key"
eval "$(cat "$T/key")"
as_released vs_mount_client "veristore://$(cl_addr 1)" "$MNT" timeout=60,commit=1h
mkdir "$MNT/bucket"
PYTHONPATH=$SRC/tests/mount python3 -B - "$CL_IP:9001" "$MNT" <<'END' || fail "two writers have won"
import errno, os, sys
from gateway_client import Client
s3 = Client(sys.argv[1], {"access_key": os.environ["AWS_ACCESS_KEY_ID"],
                          "secret_key": os.environ["AWS_SECRET_ACCESS_KEY"]})
for method, body, status in ("PUT", b"new", 200), ("DELETE", b"", 204):
    for flags in os.O_APPEND, os.O_TRUNC, 0:
        key = f"/bucket/{method}{flags}"
        s3("PUT", key, b"old").expect(200)
        reader, writer = os.open(sys.argv[2] + key, os.O_RDONLY), os.open(sys.argv[2] + key, os.O_WRONLY | flags)
        os.write(writer, b"row")
        etag = s3("HEAD", key).expect(200).headers["etag"]
        s3(method, key, body, headers={"if-match": etag}).expect(status)
        try:
            os.close(writer)
        except OSError as e:
            assert e.errno == errno.EIO, e
        else:
            raise AssertionError(f"the write to {key} has vanished")
        assert os.fstat(reader).st_nlink == 0
        os.close(reader)
END
vs_wait 60 fusermount3 -u "$MNT" || fail "cannot unmount"
cl_stop 1
