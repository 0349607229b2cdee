#!/bin/bash
# The manual's key rotation, restore and take-over, executed from its text, with a client mounted.
# The bucket is the S3 endpoint of another store.
# test-suite: long
# shellcheck disable=SC2317 # functions are called by vs_wait and by the manual's commands
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
need openssl

ENDPOINT=http://$CL_IP:9000
unset "${!AWS_@}"
export HOME=$T no_proxy='*'
vs_mount "s3=$CL_IP:9000,segment=8M"
mkdir "$MNT/mybucket" "$T"/node{1,2,3}
eval "$(vs_admin key create tier --user "$UID" --env)"
cd "$T/node1" || exit 1

commands() # PAGE HEADING: the code in that section, with this test's paths
{
	awk -v heading="$2" '/^```/ {fenced = !fenced; next}
		/^#/ && !fenced {sub(/^#+ /, ""); inside = $0 == heading}
		inside && (fenced || /^       /)' "$SRC/docs/$1" |
		sed "/^export AWS/d; s|https://s3.example.com|$ENDPOINT|; s|/etc/veristore/files|$T/node1/files|
			s|/mnt/files|$T/m1|; s|/srv/new|$T/new|"
}

scp() # -p FILE HOST:DIRECTORY
{
	cp "$1" "$2" "$T/${3%%:*}/"
}
export -f scp
export T

follow() # COMMANDS
{
	[ -n "$1" ] || fail "the manual lacks a step"
	vs_expect 0 '' timeout 120 bash -ec "$1"
}

restart() # NODE
{
	cl_stop "$1"
	cl_start "$1" "tier-key=$T/node$1/files.key"
}

await_health()
{
	local node
	for node in 1 2 3; do
		vs_wait 120 cl_admin $node health >/dev/null || fail "$(cl_admin $node health)"
	done
}

has_cause() # CAUSE
{
	cl_admin 1 status --json | grep -q "\"$1\""
}

restores() # KEY_FILE
{
	rm -rf "$T/trial" "$T/fetched"
	vs_expect 0 '' veristore-admin restore -o "tier-endpoint=$ENDPOINT,tier-key=$1" s3://mybucket/files "$T/trial"
	vs_expect 0 '' veristore-admin -s "$T/trial" --key "$1" object get file "$T/fetched"
	cmp "$T/file" "$T/fetched" || fail "the restored file differs"
}

# Within a procedure, health may say either.
restorable_where_healthy()
{
	local node
	for node in 1 2 3; do
		! cl_admin $node health >/dev/null || restores "$T/node$node/files.key"
	done
}

healthy_and_restorable()
{
	local node
	await_health
	cl_stop 1 2 3
	for node in 1 2 3; do
		cl_start $node "tier-key=$T/node$node/files.key"
	done
	await_health
	cmp "$T/file" "$T/client/file" || fail "the client reads something else"
	client_stop client
	client_start client 1 timeout=120
	cmp "$T/file" "$T/client/file" || fail "the restarted client reads something else"
	restores files.key
}

follow "$(commands encryption.md 'Key files')"
CL_OPTIONS+=,tier=s3://mybucket/files,tier-endpoint=$ENDPOINT,tier-grace=2
cp files.key ../node2
cp files.key ../node3
cl_form 3 "tier-key=$T/node1/files.key"
client_start client 1 timeout=120
head -c 3M /dev/urandom | tee "$T/file" >"$T/client/file"
vs_wait 120 cl_admin 1 tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_expect 0 'not needed' cl_admin 1 tier status
healthy_and_restorable

for line in 1 2; do
	follow "$(commands encryption.md Rotation | sed -n ${line}p)"
	restorable_where_healthy
done
restart 1
restorable_where_healthy
vs_wait 120 has_cause tier-keys-differ || fail "different keys are not reported: $(cl_admin 1 health)"
for node in 2 3; do
	restart $node
	restorable_where_healthy
done
healthy_and_restorable
follow "$(commands encryption.md Rotation | tail -n +3)"
vs_expect 0 'needed only for' cl_admin 1 tier status
sed -i 2d "$T"/node?/files.key
restorable_where_healthy
restart 1
healthy_and_restorable

vs_expect 0 '' cl_admin 1 tier drop-backups
vs_expect 3 'no metadata backup' cl_admin 1 health
vs_expect 0 '' cl_admin 1 tier backup
healthy_and_restorable

# Somebody mounts a restored store without ro.
mv "$T/trial" "$T/dcopy"
CL_OPTIONS=tier-key=files.key cl_launch copy tier-grace=2
vs_wait 120 has_cause tier-shared || fail "the copy is not reported: $(cl_admin 1 health)"
cl_stop copy
follow "$(commands backup.md 'While the original still runs')"
healthy_and_restorable

# Every node is lost, after the upload of a file that no backup has.
head -c 1M /dev/urandom >"$T/client/later"
vs_expect 0 '' cl_admin 1 tier flush
client_stop client
cl_stop 1 2 3
vs_expect 3 'add --force' timeout 120 bash -ec "$(commands backup.md 'Restoring from the tier')"
follow "$(commands backup.md 'Restoring from the tier' | tail -n 1) --force"
DATA=$T/new MNT=$T/m1
vs_wait 120 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_remount tier-key=files.key
cmp "$T/file" "$MNT/file" || fail "the file differs after the take-over"
vs_unmount
restores files.key
