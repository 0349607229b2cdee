#!/bin/bash
# restore --path and backup --list read the backup of a cluster whose mounts hold files, locks and mappings.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/mount/lib_open_files.sh"

cl_form 1
client_start c 1 supervise
vs_expect 0 '' cl_admin 1 volume create vol --size 64M
flock "$T/m1/released" true
service_start member "$T/m1/member"
service_start client "$T/c/vol/client"
vs_expect 0 '' cl_admin 1 backup "$T/backup"
vs_expect 0 vol/client/database veristore-admin backup --list "$T/backup"
for path in member vol/client; do
	vs_expect 0 restored veristore-admin restore --path $path --to "$T/out-${path#*/}" "$T/backup"
	service_wrote "$T/out-${path#*/}"
	service_succeeds "${path#*/}" "$T/m1/$path"
done
client_stop c
