#!/bin/bash
# The commands of docs/backup.md: backups to a bucket outlast their leader, a file is brought back,
# and then everything is lost, with the tier.  The buckets are on the S3 endpoint of another store.
# test-suite: long, ci
# shellcheck disable=SC2317 # functions are called by vs_wait and by the manual's commands
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_manual.sh
. "$SRC/tests/mount/lib_manual.sh"
need openssl jq

ENDPOINT=http://$CL_IP:9000
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/mybackups" "$MNT/mytier"
eval "$(vs_admin key create backups --user "$UID" --env)"
vs_remount "s3=$CL_IP:9000,segment=8M" # with those credentials
cd "$T" || exit 1
(umask 077 && openssl rand -hex 32 >files.key)

on_node() # COMMAND...: the manual's command, with the paths of node $NODE
{
	local words=("${@//https:\/\/s3.example.com/$ENDPOINT}")
	words=("${words[@]//\/etc\/veristore/$T}")
	words=("${words[@]//\/mnt\/files/$T/m$NODE}")
	timeout 120 "${words[@]//\/srv\/new/$T/d$NODE}"
}

run() # NODE BLOCK
(
	NODE=$1
	veristore() { on_node veristore "$@"; }
	veristore-admin() { on_node veristore-admin "$@"; }
	follow backup "$2"
)

has_backup_after() # NODE UNIX_TIME
{
	[ "$(cl_admin "$1" backup schedule --json | jq .last_backup_s)" -gt "$2" ]
}

cl_form 3 "tier=s3://mytier/files,tier-endpoint=$ENDPOINT,tier-key=$T/files.key"
mkdir -p m1/projects
cp -r "$SRC/docs" m1/projects/report
head -c 5M /dev/urandom >m1/large
vs_wait 60 cl_admin 1 tier flush >out 2>&1 || fail "no tier: $(cat out)"
for node in 1 2 3; do
	vs_expect 0 '' cl_admin $node tier evict large
done

vs_expect 3 'the tier uses that prefix' cl_admin 1 backup schedule s3://mytier/files -o "tier-endpoint=$ENDPOINT"
vs_expect 3 'lost with it' vs_admin backup schedule s3://mybackups/own -o "tier-endpoint=$ENDPOINT"
for node in 1 2; do
	vs_expect 3 'lost with it' cl_admin $node backup schedule m2/own
done
[ ! -e m2/own ] || fail "a refused command made a directory"
vs_expect 3 'cannot use' cl_admin 1 backup schedule s3://missing/files -o "tier-endpoint=$ENDPOINT"
vs_expect 0 "with the tier's key" cl_admin 2 backup schedule s3://mybackups/files -o "tier-endpoint=$ENDPOINT"
vs_expect 0 'last good  2' run 3 now

# With an encrypted tier, backup files are encrypted too.
vs_expect 0 '' cl_admin 1 backup sealed
vs_expect 0 '' cl_admin 2 backup --since sealed sealed.1
vs_expect 3 'is encrypted' veristore-admin backup --verify sealed.1
vs_expect 0 'can be restored' veristore-admin backup --verify --key files.key sealed sealed.1
vs_expect 0 '' cl_admin 1 backup --no-encrypt plain
vs_expect 0 'can be restored' veristore-admin backup --verify plain

rm -r m1/projects/report
vs_expect 0 'restored projects/report' run 1 path
diff -r "$SRC/docs" m3/projects/report || fail "another node sees other files"

# --force does not delete its key or backup, also if they are named through another mount.
cp files.key sealed.1 m1/projects
vs_expect 3 'would delete' cl_admin 1 restore --path projects --force --key m2/projects/files.key sealed
vs_expect 3 'would delete' cl_admin 1 restore --path projects --force --key files.key sealed m2/projects/sealed.1
# The same path in another store is another file.
mkdir "$MNT/projects"
cp files.key "$MNT/projects"
exec 5>>m3/projects/report/backup.md
vs_expect 0 'restored projects' cl_admin 1 restore --path projects --force --key "$MNT/projects/files.key" sealed
! echo lost 2>/dev/null >&5 || fail "a write to a replaced file has succeeded on another node"
exec 5>&-
diff -r "$SRC/docs" m2/projects/report || fail "another node sees other files"

# The next leader goes on by itself, and adds only the change.
leader=$(cl_leader) other=$(($(cl_leader) % 3 + 1))
vs_expect 0 '' cl_admin $other backup schedule --every 2s --keep 1000 # none expires while it is read
cl_kill "$leader"
echo 'after the failover' >m$other/later || fail "cannot write"
cp -a m$other expected
vs_wait 120 has_backup_after $other "$(date +%s)" || fail "no backup: $(cl_admin $other backup schedule)"
[ "$(du -sm --apparent-size "$MNT/mybackups" | cut -f1)" -lt 10 ] || fail "the data was stored again"
vs_expect 0 'can be restored' run $other verify

for node in 1 2 3; do
	[ $node = "$leader" ] || cl_kill $node
	umount -l m$node
	rm -r d$node
done
rm -r "$MNT/mytier"
vs_expect 3 'is encrypted' veristore-admin restore -o "tier-endpoint=$ENDPOINT" s3://mybackups/files d1
vs_expect 0 'schedule is off' run 1 disaster
diff -r expected m1 || fail "the restored files differ"
vs_expect 0 "with $T/files.key" run 1 resume
vs_expect 0 "with $T/files.key" run 1 schedule
vs_expect 0 'last good  2' run 1 now
vs_expect 0 'can be restored' run 1 verify

# The data can also go straight into a new tier.
mkdir "$MNT/mytier"
vs_expect 0 'its data is in s3://mytier/new' veristore-admin restore --key files.key \
	-o "tier=s3://mytier/new,tier-endpoint=$ENDPOINT" s3://mybackups/files tiered
veristore-admin -s tiered --key files.key object get large - | cmp - expected/large || fail "the tier differs"
vs_expect 0 'its data is in s3://mytier/other' veristore-admin restore \
	-o "tier=s3://mytier/other,tier-endpoint=$ENDPOINT,tier-key=files.key" sealed sealed.1 from-files
