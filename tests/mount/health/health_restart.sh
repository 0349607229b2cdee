#!/bin/bash
# Health reports files that the next start would refuse, and answers on a full disk.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need openssl curl
[ "$(id -u)" = 0 ] || skip "only root can mount a small disk"
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
cd "$T" || exit 1

await_health()
{
	vs_wait 60 vs_admin health >/dev/null 2>&1 || fail "$(vs_admin health 2>&1)"
}

reports() # REASON
{
	veristore-admin -s "$MNT" status --json >report
	grep -q '"restart-would-fail"' report && grep -qF "$1" report || fail "no \"$1\": $(vs_admin health)"
}

# This store starts without an inode for its socket, and then serves as the bucket.
mkdir disk m1 logs
mount -t tmpfs -o size=64M,nr_inodes=100 none disk || skip "cannot mount a tmpfs"
DATA=$T/disk/data
vs_mount segment=1M,chunk=64K
BUCKET=$MNT/bucket
mkdir "$BUCKET"
vs_unmount
touch "$DATA/veristore.pid" disk/filler{1..100} 2>/dev/null
vs_mount "s3=$(cl_addr 9)"
[ ! -e "$DATA/admin.sock" ] || fail "the disk is not full"
vs_admin status --json >report
grep -q '"pid"' report || fail "no answer on a full disk"
rm disk/filler*
vs_wait 60 test -S "$DATA/admin.sock" || fail "no socket"
await_health
eval "$(vs_admin key create tier --user "$UID" --env)"

DATA=$T/d1 MNT=$T/m1
openssl rand -hex 32 | tee key >key.good
vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)"
cp node-1.identity identity
vs_mount "identity=identity,segment=4M,cluster=1@$(cl_addr 1)"
vs_unmount
vs_mount "identity=identity,tier=s3://bucket/files,tier-endpoint=http://$(cl_addr 9),tier-key=key,log=logs/log,s3=$(cl_addr 8),s3-public"
vs_wait 60 eval 'vs_admin health >report; grep -q "no metadata backup yet" report' || fail "$(cat report)"
vs_wait 60 vs_admin tier backup >out 2>&1 || fail "no backup: $(cat out)"
await_health

# Every withdrawal of access reaches the bucket.
restored() # COMMAND...
{
	rm -rf d2 "$BUCKET/drill"
	# A running copy on the same objects would suspend the backups.  Markers come and go.
	vs_wait 60 cp -rT "$BUCKET/files" "$BUCKET/drill" || fail "cannot copy the bucket"
	vs_expect 0 '' veristore-admin restore -o "tier-endpoint=http://$(cl_addr 9),tier-key=key" s3://bucket/drill d2
	cl_launch 2 "identity=identity,tier-key=key,cluster=1@$(cl_addr 2),s3=$(cl_addr 7),s3-public"
	"$@" >report || fail "$* fails"
	cl_stop 2
}

set_acl() # ACL
{
	vs_expect 0 '' curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 --user "$leaked" -X PUT \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H "x-amz-acl: $1" "http://$(cl_addr 8)/web?acl="
}

mkdir m1/web
leaked=$(eval "$(vs_admin key create leaked --user "$UID" --env)" && echo "${AWS_ACCESS_KEY_ID:?}:${AWS_SECRET_ACCESS_KEY:?}")
set_acl public-read
vs_expect 0 '' veristore-admin cert --client gone
vs_expect 0 '' vs_admin revoke file client-gone.crt
restored cl_admin 2 revoke list
grep -q gone report || fail "a restore admits the revoked key"
is_private()
{
	restored curl -sS "http://$(cl_addr 7)/web"
	grep -q AccessDenied report
}
! is_private || fail "the backup lacks the grant"
set_acl private
vs_wait 60 is_private || fail "a restore makes the bucket public: $(cat report)"
vs_expect 0 '' vs_admin key delete leaked
restored cl_admin 2 key list
! grep leaked report || fail "a restore admits the deleted key"

list=(veristore-admin restore --list s3://bucket/files -o "tier-endpoint=http://$(cl_addr 9)")
vs_expect 0 'not checked' "${list[@]}"
list[-1]+=,tier-key=key
vs_expect 0 TIME "${list[@]}"
! grep 'damaged\|not checked' "$T/out" || fail "an intact backup is marked"
cp -r "$BUCKET/files" "$BUCKET/altered"
for part in "$BUCKET"/altered/*/metadata/*; do
	printf altered | dd of="$part" bs=1 seek=$(($(stat -c %s "$part") - 7)) conv=notrunc status=none
done
vs_expect 0 damaged "${list[@]/%files/altered}"

rm -r logs
reports 'log file'
mkdir logs

rm key
reports 'cannot read the key file'
openssl rand -hex 32 >key
reports 'lacks a key'
cat key.good >>key
vs_expect 3 'has a new first key' vs_admin health
vs_expect 0 '"tier_rotating": 1' vs_admin tier status --json
{ cat key.good && openssl rand -hex 32; } >key
vs_expect 0 'encrypts nothing' vs_admin tier status
vs_expect 0 '"tier_rotating": 1' vs_admin tier status --json
cp key.good key
await_health

cat node-1.key node-1.crt ca.crt >identity
reports 'identity='
sed "s/$(cl_addr 1)/$(cl_addr 2)/" node-1.identity >identity
reports 'another address'
cp node-1.identity identity
await_health

for file in key identity; do
	{ cp $file m1/ && ln -sf m1/$file $file; } || fail "cannot move $file"
	reports 'inside this mount'
	cp --remove-destination m1/$file $file
	await_health
done

{ mkdir bound && mount --bind m1 bound && ln -sf bound/key key; } || fail "cannot bind the mount"
reports 'inside this mount'
cp --remove-destination key.good key
umount -l bound

# The daemon has these open, so neither a read nor a scrub misses them.
for file in super tree veristore.node log; do
	mv "$DATA/$file" away
	reports 'missing from the data directory'
	mv away "$DATA/$file"
	await_health
done

cp "$DATA/veristore.node" intact
echo damaged >"$DATA/veristore.node"
reports 'is damaged'
cp intact "$DATA/veristore.node"
await_health

# A pipe cannot be read again.
vs_unmount
vs_expect 0 '' veristore "$DATA" "$MNT" -o supervise,identity=identity,tier-key=/dev/stdin < <(cat key.good)
vs_expect 3 'cannot be read again' vs_admin restart
vs_unmount
mkfifo pipe
timeout 60 cp key.good pipe &
vs_mount identity=identity,tier-key=pipe
await_health

# Its metadata backup keeps the detached tier, so the option has no effect.
vs_expect 0 detached vs_admin tier detach
await_health
vs_expect 0 'neither renewed nor checked' vs_admin health --json
vs_unmount
vs_mount "identity=identity,tier=s3://bucket/files,tier-endpoint=http://$(cl_addr 9),tier-key=key"
vs_expect 3 'tier= has no effect' vs_admin health
vs_unmount
