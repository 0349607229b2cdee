#!/bin/bash
# Health reports paths that work now, but would not after an unmount.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
[ "$(id -u)" = 0 ] || skip "only root can make bind mounts"
cd "$T" || exit 1

reports() # REASON
{
	vs_expect 3 "$1" vs_admin status --json
	grep -q '"restart-would-fail"' "$T/out" || fail "wrong cause: $(vs_admin health)"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
mkdir host logs links requests
mv node-1.key host/key
ln -s ../node-1.crt links/cert
vs_mount "supervise,segment=4M,log=$T/logs/file,s3=$CL_IP:9000,s3-tls-cert=links/cert,s3-tls-key=host/key,s3-access-log=requests/file"

mv logs/file logs/file.1
vs_expect 0 healthy vs_admin health
mv logs away
reports 'log file'
mv away logs
mv requests away
reports s3-access-log=
mv away requests

cp node-1.crt "$MNT"
ln -sf "$MNT/node-1.crt" links/cert
reports 'inside this mount'
vs_expect 3 'inside this mount' vs_admin restart
ln -sf "$T/node-1.crt" links/cert
vs_expect 0 healthy vs_admin health

mkdir "$MNT/layer" empty merged
cp node-1.crt "$MNT/layer"
vs_expect 0 '' mkfs.ext4 -d "$MNT/layer" "$MNT/image" 2M
for how in "-t overlay -o lowerdir=$T/empty:$MNT/layer overlay" "-o loop,ro $MNT/image"; do
	# shellcheck disable=SC2086
	mount $how merged || fail "cannot mount $how"
	ln -sf "$T/merged/node-1.crt" links/cert
	reports 'inside this mount'
	ln -sf "$T/node-1.crt" links/cert
	umount merged
done

vs_unmount

cl_form 2
cl_stop 2
cl_start 2 "s3=$CL_IP:9000,s3-tls-cert=node-1.crt,s3-tls-key=host/key"
cl_await_health d2 healthy
cp host/key m1/key
ln -sf "$T/m1/key" host/key
cl_await_health d2 'mount of another member'
