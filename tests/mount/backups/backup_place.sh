#!/bin/bash
# Scheduled backups when their place is missing, also on one member only, the deletion of one, getting
# files and volumes back with one command, and withdrawals that a restore must not undo.
# test-suite: long, ci
# shellcheck disable=SC2317 # functions are called by vs_wait and vs_expect
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
need openssl curl

ENDPOINT=http://$CL_IP:9000
BLOCK='<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>'

schedule()
{
	cl_admin 1 backup schedule "$@"
}

ids()
{
	cl_admin 1 restore --list --json | jq -r .id
}

request() # KEY PATH CURL_ARGUMENTS...: print the status
{
	curl -s --noproxy '*' -o reply -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 -u "$1:secret-of-$1" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:3}" "$ENDPOINT/$2"
}

anonymous() # PATH
{
	curl -s --noproxy '*' -o reply -w '%{http_code}' "$ENDPOINT/$1"
}

new_key() # NAME ARGUMENTS...
{
	vs_expect 0 '' cl_admin 1 key import "$1" "$1" --user "$UID" "${@:2}" <<<"secret-of-$1"
}

has_backup_after() # ID
{
	[ "$(ids | tail -n1)" != "$1" ] && schedule --json | jq -e '.running == 0' >/dev/null
}

is_verified()
{
	schedule --json | jq -e '.last_verified_backup_s > 0' >/dev/null
}

reports() # NODE TEXT
{
	cl_admin "$1" health 2>&1 | grep -q "$2"
}

start() # NODE OPTIONS
{
	cl_start "$1" "tls-ca=ca.crt,tls-cert=node-$1.crt,tls-key=node-$1.key${2:+,$2}"
}

cd "$T" || exit 1
unset "${!AWS_@}"
export HOME=$T no_proxy='*' AWS_EC2_METADATA_DISABLED=true
(umask 077 && openssl rand -hex 32 >files.key)
CL_COUNT=1
CL_MEMBERS=1@$(cl_addr 1)
vs_expect 0 '' veristore-admin cert 1 2 --client lost
start 1 "s3=$CL_IP:9000,s3-public"
vs_expect 1 'no backups are scheduled; name the backup' cl_admin 1 restore --path file
vs_expect 1 'name the server of the bucket' cl_admin 1 restore --path file s3://bucket/files

vs_expect 0 '' cl_admin 1 volume create web --size 8M
vs_expect 0 '' cl_admin 1 cert --client tenant --volume web
mkdir m1/site m1/private
echo text | tee m1/file m1/web/page m1/site/index >m1/private/payroll
new_key owner
new_key leaked
new_key tenant --volume web
vs_expect 0 200 request owner site?acl= -X PUT -H 'x-amz-acl: public-read'
vs_expect 0 200 request owner private?publicAccessBlock= -X PUT -d "$BLOCK"
vs_expect 0 '' schedule vault --key files.key --every 366d --keep 1 --now
first=$(ids | head -n1)
vs_wait 60 is_verified || fail "no backup is read back: $(schedule)"
vs_expect 0 'veristore_backup_verified_age_seconds ' cl_admin 1 metrics
vs_expect 0 '"backup_verified_age_s"' cl_admin 1 health --json
vs_expect 0 'can be restored' cl_admin 1 backup --verify
vs_expect 1 'needs the s3:// address' cl_admin 1 restore --list --deleted

# --- one command brings back a file, a bucket with its block, and a volume with its tenant
rm -r m1/file m1/private
new_key later
sleep 2 # neither is a withdrawal, so no backup without these files may follow
vs_expect 0 'restored file' cl_admin 1 restore --path file
vs_expect 0 'restored private' cl_admin 1 restore --path private
vs_expect 0 200 request owner private?publicAccessBlock=
grep -q '<BlockPublicAcls>true' reply || fail "the block differs: $(cat reply)"
for _ in 1 2; do
	vs_expect 0 '' cl_admin 1 volume delete web --yes
	vs_expect 0 'restored web' cl_admin 1 restore --path web --from "$first"
	vs_expect 0 200 request tenant web/page
	client_start tenant 1 identity=client-tenant.identity
	client_holds tenant page text
	client_stop tenant
done
vs_expect 0 '' cl_admin 1 volume delete web --yes
vs_expect 0 '' cl_admin 1 volume create web --size 8M
vs_expect 0 403 request tenant web/
vs_expect 1 'was deleted' veristore "veristore://$(cl_addr 1)" tenant -o identity=client-tenant.identity

# --- a withdrawal causes a backup, and the restore of an earlier one applies it
vs_expect 0 200 anonymous site/
vs_expect 0 '' cl_admin 1 revoke file client-lost.crt
vs_expect 0 200 request owner site?acl= -X PUT -H 'x-amz-acl: private'
vs_expect 0 '' schedule --now
last=$(ids | tail -n1)
vs_expect 0 '' cl_admin 1 key delete leaked
vs_wait 60 has_backup_after "$last" || fail "no backup follows: $(schedule)"
ids | grep -qx "$last" || fail "the backup before the withdrawal has expired"
vs_expect 0 '1 S3 keys, 1 certificates, 1 settings' veristore-admin restore --key files.key --from "$first" vault "$DATA"
vs_expect 0 clean veristore-admin fsck "$DATA"
vs_mount "s3=$CL_IP:9001,s3-public"
ENDPOINT=http://$CL_IP:9001 vs_expect 0 403 request leaked private/payroll
ENDPOINT=http://$CL_IP:9001 vs_expect 0 200 request tenant web/page
ENDPOINT=http://$CL_IP:9001 vs_expect 0 403 anonymous site/
vs_unmount

# --- one backup can be deleted, but not the last good one
vs_expect 3 'a later one that is good' schedule --delete "$(ids | tail -n1)"
vs_expect 4 'no such backup' schedule --delete "${first%-*}-999"
sleep 1 # backups are dated in seconds
vs_expect 0 '' schedule --now
vs_expect 0 '' schedule --delete "$first" --now
! ids | grep -qx "$first" || fail "the backup is still there"
vs_expect 0 'can be restored' cl_admin 1 backup --verify

# --- damage that a command finds is not passed on to the next backup
head -c 3M /dev/urandom >m1/large
vs_expect 0 '' schedule --now
last=$(ids | tail -n1)
printf XXXXXXXX | dd of="$(find vault -type f -size +500k | head -n1)" bs=1 seek=100000 conv=notrunc status=none
vs_expect 3 'the daemon now makes a backup' cl_admin 1 backup --verify --from "$last"
vs_wait 60 has_backup_after "$last" || fail "no backup follows: $(schedule)"
vs_expect 0 '' schedule --now
vs_expect 0 'can be restored' cl_admin 1 backup --verify
rm m1/large
(umask 077 && openssl rand -hex 32 >wrong.key)
vs_expect 3 'not in the key file' veristore-admin backup --verify --key wrong.key vault

# --- a bare mount point gets no new series, unless the schedule was turned off
mv vault disk
mkdir vault
vs_expect 3 'earlier backups are not there' schedule --now
vs_expect 3 'earlier backups are not there' schedule vault
[ -z "$(ls vault)" ] || fail "something was written to the mount point"
vs_expect 3 '"backup-failing"' cl_admin 1 health --json
vs_expect 0 '' schedule --off
vs_expect 0 'last good  2' schedule vault --now

# --- the withdrawals of the new series apply to the old one, and a copy of an earlier state is only named
vs_expect 0 '' cl_admin 1 key delete later
vs_expect 0 '' schedule --now
last=$(veristore-admin restore --list --json disk | jq -r .id | tail -n1)
cp -r disk/scheduled vault
vs_expect 0 ' 1 S3 keys, 0 certificates' veristore-admin restore --key files.key --from "$last" vault second
vs_mount
sleep 1 # its backup is to be the later one
vs_expect 0 '' vs_admin backup schedule disk --key files.key --now
vs_expect 0 '' vs_admin backup schedule --off
vs_unmount
vs_expect 0 'went on from an earlier state' veristore-admin restore --key files.key --from "$last" disk third

# --- health names a member that could not make the next backup
vs_mount "s3=$CL_IP:9001"
mkdir "$MNT/backups"
mkdir .aws other
vs_expect 0 '' vs_admin key import place place --user "$UID" <<<secret-of-place
printf '%s\n' '[default]' 'aws_access_key_id = place' 'aws_secret_access_key = secret-of-place' >.aws/credentials
vs_expect 0 'the bucket keeps no versions' schedule s3://backups/files -o "tier-endpoint=http://$CL_IP:9001" --now

# a backup and a restore wait for a server that is down when they begin
vs_unmount
schedule --now >waiting-backup 2>&1 &
backup=$!
veristore-admin restore --list s3://backups/files -o "tier-endpoint=http://$CL_IP:9001" >waiting-restore 2>&1 &
restore=$!
sleep 7 # longer than the retries at a new place
vs_mount "s3=$CL_IP:9001"
wait "$backup" || fail "the backup has not waited: $(cat waiting-backup)"
wait "$restore" || fail "the restore has not waited: $(cat waiting-restore)"

HOME=$T/other cl_join 2 tls-ca=ca.crt,tls-cert=node-2.crt,tls-key=node-2.key
vs_wait 60 reports 1 'node 2 cannot use the place of the backups: no credentials' || fail "$(cl_admin 1 health)"
cp -r .aws other
vs_wait 60 reports 1 '^healthy' || fail "$(cl_admin 1 health)"
