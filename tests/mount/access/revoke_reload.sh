#!/bin/bash
# A member keeps its working key when a revoked identity is put back, and health reports the file.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
cp node-1.identity revoked.identity
cp node-1.crt revoked.crt
vs_expect 0 '' veristore-admin cert --new-key 1
cp node-1.identity identity
cl_launch 1 "identity=identity,cluster=1@$(cl_addr 1)"
vs_expect 0 '' cl_admin 1 revoke file revoked.crt

cp revoked.identity identity
cl_logged 1 'TLS files'
vs_expect 0 'not reloaded: the key is revoked' cat d1/veristore.log
cl_await_health d1 'cannot use the certificate files'
cp node-1.identity identity
cl_await_health d1 healthy
