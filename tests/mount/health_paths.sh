#!/bin/bash
# Health reports paths that work now, but would not after an unmount or in a new container.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
[ "$(id -u)" = 0 ] || skip "only root can make bind mounts"
cd "$T" || exit 1

reports() # REASON
{
	vs_expect 3 "$1" vs_admin status --json
	grep -q '"restart-would-fail"' "$T/out" || fail "wrong cause: $(vs_admin health)"
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
mkdir -p host/{volume,points/mnt,logs,links} volume points logs
touch key
mv node-1.key host/key
mkdir links
ln -s ../node-1.crt host/links/cert
sources=(key links volume points logs)
for name in "${sources[@]}"; do
	mount --bind "host/$name" "$name" || fail "cannot make a bind mount"
done
ln -s volume store
ln -s logs logging
ln -s "$(command -v veristore)" program
DATA=$T/volume/data MNT=$T/points/mnt
vs_expect 0 '' ./program store/data "$MNT" \
	-o "supervise,segment=4M,log=$T/logging/file,s3=$CL_IP:9000,s3-tls-cert=links/cert,s3-tls-key=key"

# The first rename comes before any health request.
for name in "${sources[@]}"; do
	mv "host/$name" host/old
	reports ' bind'
	vs_expect 0 '' vs_admin restart
	reports ' bind'
	mv host/old "host/$name"
	vs_expect 0 healthy vs_admin health
done

mv logs/file logs/file.1
vs_expect 0 healthy vs_admin health

ln -sfn "$MNT" logging
reports 'this mount'
ln -sfn logs logging

ln -s missing/file logs/file
reports 'cannot be written'
ln -sf file.1 logs/file
for link in links/cert store program logs/file; do
	target=$(realpath "$link")
	ln -sfn "$target" "$MNT/link"
	ln -sfn "$MNT/link" "$link"
	reports 'this mount'
	ln -sfn "$target" "$link"
	vs_expect 0 healthy vs_admin health
done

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

# A second name does not hide that the source was replaced.
ln host/key host/spare
cp host/key host/new
mv host/new host/key
reports 'was replaced or removed'
vs_unmount
umount "${sources[@]}"

cl_form 2
cl_stop 2
cl_start 2 "s3=$CL_IP:9000,s3-tls-cert=node-1.crt,s3-tls-key=host/key"
cl_await_health d2 healthy
cp host/key m1/key
ln -sf "$T/m1/key" host/key
cl_await_health d2 'mount of another member'
