#!/bin/bash
# A new cluster has owners from its first call on, even if one founder's mount is not used.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
for i in 3 1 2; do
	cl_start $i
	sleep 0.3 # their periodic work does not coincide
done
python3 - "$T" <<'END' || fail "a call failed"
import sys
with open(sys.argv[1] + "/m1/log", "wb", buffering=0) as service:
    service.write(b"service,")
    with open(sys.argv[1] + "/m2/log", "ab") as job:
        job.write(b"job")
END
vs_expect 0 service,job cat "$T/m3/log"
