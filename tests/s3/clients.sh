# shellcheck shell=bash
# The aws CLI, boto3, rclone, restic and VeriStore's own tier use the S3 endpoint with their
# defaults: one node over TLS, then three nodes whose leader dies meanwhile.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

CLIENTS=$SRC/build/s3-clients/bin # deps.sh puts current versions there, if it can
[ -x "$CLIENTS/aws" ] || CLIENTS=/usr/bin
need "$CLIENTS/aws" rclone restic openssl jq
export AWS_EC2_METADATA_DISABLED=true AWS_DEFAULT_REGION=us-east-1 RESTIC_PASSWORD=test LC_ALL=C.UTF-8

run()
{
	vs_expect 0 '' "$@"
}

same()
{
	diff -r "$T/tree" "$1" >"$T/out" 2>&1 || fail "$1 differs: $(head "$T/out")"
}

aws()
{
	"$CLIENTS/aws" --endpoint-url "$URL" "$@"
}

use_aws() # MOUNTPOINT
{
	run aws s3 mb s3://aws
	run aws s3 sync "$T/tree" s3://aws/tree
	same "$1/aws/tree"
	run aws s3 sync s3://aws/tree s3://aws/copy
	run aws s3 sync s3://aws/copy "$T/back"
	same "$T/back"
	run aws s3 rb --force s3://aws
	rm -r "$T/back"
	[ ! -e "$1/aws" ] || fail "the bucket is still there"
}

use_boto3()
{
	run "$CLIENTS/python3" "$SRC/tests/s3/clients.py" "$URL" "$1"
	cat "$T/out"
}

remote()
{
	env -u AWS_CA_BUNDLE RCLONE_S3_PROVIDER=Other RCLONE_S3_ENDPOINT="$URL" \
		RCLONE_S3_ACCESS_KEY_ID="$AWS_ACCESS_KEY_ID" \
		RCLONE_S3_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY" rclone -q --ca-cert "$T/crt" "$@"
}

use_rclone()
{
	run remote sync "$T/tree" :s3:rclone/tree
	run remote check "$T/tree" :s3:rclone/tree
	run remote move :s3:rclone/tree :s3:rclone/moved
	same "$1/rclone/moved"
	run remote purge :s3:rclone
}

repository()
{
	restic -q --no-cache --cacert "$T/crt" -r "s3:$URL/restic" "$@"
}

use_restic()
{
	run repository init
	run repository backup "$T/tree"
	run repository check --read-data
	run repository restore latest --target "$T/back"
	same "$T/back$T/tree"
	rm -r "$T/back"
}

use_tier() # MOUNTPOINT
{
	local DATA=$T/tiered MNT=$T/tiered-mnt S3_URL=$URL
	mkdir -p "$MNT" "$1/bucket"
	vs_mount "$(tier_options own)"
	cp -a "$T/tree" "$MNT" || fail "cannot copy"
	run vs_admin tier evict /tree
	[ "$(tier_number remote_bytes)" -gt 0 ] || fail "nothing was evicted"
	vs_remount "$(tier_options own)"
	same "$MNT/tree"
	run vs_admin tier backup
	vs_scrub_clean
	vs_unmount
	rm -r "$DATA"
}

use_all() # MOUNTPOINT
{
	local client
	for client in aws boto3 rclone restic tier; do
		step "$client at $URL"
		"use_$client" "$1"
	done
}

mkdir -p "$T/tree/a/b c"
stream large 17 >"$T/tree/large"
for name in a-b a.b 'a/b c/+ü&%20' a/x; do
	echo "$name" >"$T/tree/$name"
done
: >"$T/tree/empty"
openssl req -x509 -newkey rsa:2048 -nodes -keyout "$T/key" -out "$T/crt" -subj /CN=test \
	-addext subjectAltName=IP:127.0.0.1 2>/dev/null || fail "no certificate"

vs_mount "s3=9000,s3-tls-cert=$T/crt,s3-tls-key=$T/key"
eval "$(vs_admin key create test --user "$UID" --env)"
export AWS_CA_BUNDLE=$T/crt
URL=https://127.0.0.1:9000
use_all "$MNT"
vs_unmount

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
for id in 1 2 3; do
	cl_start $id "s3=900$id"
done
leader=$(cl_leader)
follower=$((leader % 3 + 1))
eval "$(cl_admin "$leader" key create test --user "$UID" --env)"
URL=http://127.0.0.1:900$follower

has_traffic()
{
	[ "$(cl_number $follower s3_received_bytes)" -gt 1000000 ]
}
(vs_wait 120 has_traffic && cl_kill "$leader") &
killer=$!
use_all "$T/m$follower"
wait $killer || fail "the leader was not killed"
cl_stop $follower $((follower % 3 + 1))
step passed
