#!/bin/bash
# Health reports damage to files that the daemon has open, and that only the next start would read.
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
vs_mount "identity=node-1.identity,segment=4M,cluster=1@$(cl_addr 1)"
echo kept >"$MNT/file"
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
stamp=$(echo "$DATA"/veristore.stamp?)
{ mv "$stamp" stamp && mkdir "$stamp"; } || fail "cannot replace the stamp"
reports 'cannot be read'
{ rmdir "$stamp" && mv stamp "$stamp"; } || fail "cannot put the stamp back"
vs_unmount

DATA=$T/single
vs_mount segment=4M
echo kept >"$MNT/file"
vs_expect 0 '' vs_admin snapshot
head -c 5M /dev/zero | tr '\0' x >"$MNT/tail" # a start reads two segments
: >empty
for pattern in super tree 'segments.?' "$(cd "$DATA" && grep -l kept log/*)"; do
	mapfile -t files < <(compgen -G "$DATA/$pattern")
	for file in "${files[@]}"; do
		mount --bind empty "$file"
	done
	reports 'files of the store are damaged'
	umount -l "${files[@]}"
	vs_expect 0 healthy vs_admin health
done

for file in super lock "$(cd "$DATA" && printf '%s\n' log/* | tail -n1)"; do
	mount -o bind,ro "$DATA/$file" "$DATA/$file"
	reports 'cannot be written'
	umount -l "$DATA/$file"
done

chattr +a "$DATA/super" || fail "cannot set a flag"
vs_admin health >"$T/flagged"
chattr -a "$DATA/super"
vs_expect 0 'cannot be written' cat "$T/flagged"

mv "$DATA/segments.0" away
reports 'missing from the data directory'
mv away "$DATA/segments.0"
vs_expect 0 healthy vs_admin health
vs_unmount
rm "$DATA"/segments.?
vs_expect 1 'the file segments.' veristore "$DATA" "$MNT"

mkdir d1
mount -t tmpfs -o size=128M,nr_inodes=100 none d1 || fail "cannot mount a small disk"
cl_form 1 segment=4M
cl_await_health d1 healthy
vs_expect 1 'No space left' touch d1/filler{1..100}
cl_await_health d1 'run out of inodes'
rm d1/filler*
cl_await_health d1 healthy
