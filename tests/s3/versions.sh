#!/bin/bash
# Scheduled backups in a bucket that keeps versions outlast the overwriting and deletion of every
# object with the members' key, whose policy is that of docs/backup-versions.md.  S3_SERVER is veristore
# (the default), or minio or seaweedfs from PATH.  MinIO also needs mc.
# shellcheck disable=SC2317 # functions are called by vs_wait and vs_expect
: "${S3_SERVER:=veristore}"
# shellcheck source=tests/s3/lib.sh
. "$(dirname "$0")/lib.sh"
need curl jq openssl "${S3_SERVER/seaweedfs/weed}"

OWNER=$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY MEMBER=member:secret-of-member
PLACE=(-o "tier-endpoint=$S3_URL" s3://mybackups/files)

request() # KEY:SECRET CURL_ARGUMENTS...
{
	curl -sSf --aws-sigv4 aws:amz:us-east-1:s3 -u "$1" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}"
}

manual_block() # NAME
{
	sed -n "/<!-- $1 -->/,/^[^ <]/s/^    //p" "$SRC/docs/backup-versions.md"
}

use_key() # KEY:SECRET
{
	printf '%s\n' '[default]' "aws_access_key_id = ${1%:*}" "aws_secret_access_key = ${1#*:}" >.aws/credentials
}

start_minio()
{
	need mc
	MINIO_ROOT_USER=${OWNER%:*} MINIO_ROOT_PASSWORD=${OWNER#*:} MINIO_BROWSER=off MINIO_UPDATE=off \
		minio server --address 127.0.0.1:8000 "$S3_DIR" >server.out 2>&1 &
	vs_wait 120 mc alias set own "$S3_URL" "${OWNER%:*}" "${OWNER#*:}" &&
		mc admin user add own "${MEMBER%:*}" "${MEMBER#*:}" &&
		mc admin policy create own members policy.json &&
		mc admin policy attach own members --user "${MEMBER%:*}"
}

start_seaweedfs()
{
	jq -n --arg owner "$OWNER" --arg member "$MEMBER" '
		def key: split(":") | [{accessKey: .[0], secretKey: .[1]}];
		{identities: [{name: "owner", actions: ["Admin"], credentials: ($owner | key)},
			{name: "member", actions: ["Read:mybackups", "Write:mybackups", "List:mybackups"],
			 credentials: ($member | key)}]}' >users.json
	weed server -ip=127.0.0.1 -dir="$S3_DIR" -volume.max=64 -master.volumeSizeLimitMB=64 \
		-s3 -s3.port=8000 -s3.config=users.json >server.out 2>&1 &
}

start_veristore()
{
	DATA=$S3_DIR MNT=$T/server-mnt
	mkdir "$MNT"
	vs_mount s3=127.0.0.1:8000
	vs_admin key import owner "${OWNER%:*}" --user 0 <<<"${OWNER#*:}" &&
		vs_admin key import member "${MEMBER%:*}" --user 1234:1234 <<<"${MEMBER#*:}" &&
		mkdir -m 777 "$MNT/mybackups" || return
	DATA=$T/data MNT=$T/mnt
}

has_bucket() # NAME; a server that is starting may fail to create it, or fail after it has
{
	request "$OWNER" -X PUT "$S3_URL/$1"
	request "$OWNER" "$S3_URL/$1?list-type=2"
}

current_objects()
{
	request "$MEMBER" "$S3_URL/mybackups?list-type=2" | grep -o '<Key>[^<]*' | cut -c6-
}

expect_backup() # ID DIRECTORY
{
	rm -rf copy
	vs_expect 0 restored veristore-admin restore --deleted --from "$1" --key key --path / --to copy "${PLACE[@]}"
	diff -r "$2" copy || fail "backup $1 has other files"
}

cd "$T" || exit 1
mkdir "$S3_DIR" .aws
unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY
manual_block policy >policy.json
"start_$S3_SERVER" >out 2>&1 || fail "no S3 server: $(cat out server.out)"
for bucket in plain mybackups; do
	vs_wait 120 has_bucket $bucket >out 2>&1 || fail "no bucket: $(cat out server.out)"
done
openssl rand -hex 32 >key
vs_mount
head -c 9M /dev/urandom >"$MNT/large"

use_key "$OWNER"
vs_expect 0 'the bucket keeps no versions' vs_admin backup schedule -o "tier-endpoint=$S3_URL" s3://plain/a --now
vs_expect 0 '' request "$OWNER" -X PUT "$S3_URL/mybackups?versioning=" -H 'Content-Type: application/xml' \
	-d '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
vs_expect 0 'this key can delete versions' vs_admin backup schedule -o "tier-endpoint=$S3_URL" s3://mybackups/b --now
vs_expect 0 '' vs_admin backup schedule --off
if [ "$S3_SERVER" = seaweedfs ]; then
	vs_expect 0 '' request "$OWNER" -X PUT "$S3_URL/mybackups?policy=" -H 'Content-Type: application/json' \
		-d "$(manual_block seaweedfs)"
fi
use_key "$MEMBER"
vs_expect 0 'this key cannot delete versions' vs_admin backup schedule "${PLACE[@]}" --key key \
	--hourly 0 --daily 0 --weekly 0 --every 366d --keep 1 --now

vs_expect 22 403 request "$MEMBER" -X DELETE "$S3_URL/mybackups?policy="
vs_expect 22 403 request "$MEMBER" -X PUT "$S3_URL/mybackups?versioning=" -H 'Content-Type: application/xml' \
	-d '<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>'
vs_expect 22 403 request "$MEMBER" -X DELETE "$S3_URL/mybackups?lifecycle="

step "backups, of which some expire"
cp -a "$MNT" oldest
for n in 1 2 3; do
	head -c 5M /dev/urandom >"$MNT/changing"
	vs_expect 0 '' vs_admin backup schedule --now
	cp -a "$MNT" "state$n"
	vs_admin restore --list --json | jq -r .id | tail -n1 >"id$n"
done
oldest=$(vs_admin restore --list --json | jq -r .id | head -n1)
[ "$(vs_admin restore --list --json | wc -l)" = 2 ] || fail "no backup has expired"

step "the attack, with more versions of one manifest than a page of a listing has"
current_objects | sed "s|^|$S3_URL/mybackups/|" >urls
for _ in $(seq 1100); do grep -m1 files/scheduled/backups/ urls; done >many
xargs -a <(cat urls many) -n 200 bash -c "$(declare -f request)"'; request "$@"' - "$MEMBER" -X PUT -d garbage \
	-H 'Content-Type: text/plain' >out || fail "cannot overwrite"
vs_expect 3 '' veristore-admin backup --verify --key key "${PLACE[@]}"
xargs -a urls bash -c "$(declare -f request)"'; request "$@"' - "$MEMBER" -X DELETE >out || fail "cannot delete"
[ -z "$(current_objects)" ] || fail "objects are left"
vs_expect 3 'earlier backups are not there' vs_admin backup schedule --now
vs_unmount

step "the restore"
vs_expect 4 '' veristore-admin restore --list "${PLACE[@]}"
vs_expect 1 'name it with --from' veristore-admin restore --deleted --key key "${PLACE[@]}" new
veristore-admin restore --list --deleted --json "${PLACE[@]}" >listed || fail "no list"
jq -e -s 'length >= 4 and (map(.id) | unique | length) == length and all(.stored_s >= .time_s)' listed >out ||
	fail "the list is wrong: $(cat listed)"
expect_backup "$oldest" oldest
expect_backup "$(cat id1)" state1
vs_expect 0 'can be restored' veristore-admin backup --verify --deleted --from "$(cat id2)" --key key "${PLACE[@]}"
DATA=$T/new
vs_expect 0 '' veristore-admin restore --deleted --from "$(cat id3)" --key key "${PLACE[@]}" "$DATA"
vs_mount
diff -r state3 "$MNT" || fail "the newest backup has other files"
