#!/bin/bash
# Helpers for the cases of veristore-csi; sourced after lib.sh.
#
#   csi_cluster N      start N members with TLS and without mounts
#   csi_run CASE...    run these functions of csi_cases.py, which starts the driver

# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need protoc-c /usr/bin/python3
/usr/bin/python3 -c 'import grpc, google.protobuf' 2>/dev/null ||
	skip "python3-grpcio or python3-protobuf is not installed"
vs_unshare

csi_cluster()
{
	local i
	CL_COUNT=$1
	CL_MEMBERS=$(for i in $(seq "$1"); do echo "$i@$(cl_addr "$i")"; done | paste -sd+)
	vs_expect 0 '' veristore-admin cert --dir "$T" --cluster "$CL_MEMBERS" --client node --provisioner csi
	for i in $(seq "$1"); do
		CL_NO_MOUNT=1 cl_start "$i" "identity=$T/node-$i.identity"
	done
	cl_leader >/dev/null
}

csi_run()
{
	/usr/bin/python3 -B "$SRC/tests/mount/deployment/csi_cases.py" "$@" || fail "$* has failed"
}
