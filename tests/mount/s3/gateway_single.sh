# shellcheck shell=bash
# The S3 endpoint of one node: its options, keys, requests (gateway_single.py), and its reports.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
need python3 curl jq setfacl rsync chattr openssl

IP=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1))
S3=$IP:9000

cases()
{
	python3 -B "$SRC/tests/mount/s3/gateway_single.py" "$S3" "$DATA" "$MNT" "$@" || fail "cases $*"
}

# request STATUS CURL_ARGS...: signed with the key in the environment
request()
{
	vs_expect 0 "status $1" curl -sS --noproxy '*' -w 'status %{http_code}' \
		--aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}"
}

stop()
{
	local pid
	pid=$(vs_pid)
	kill "$pid" 2>/dev/null
	vs_wait 60 vs_gone "$pid" || fail "the daemon does not stop"
}

refused() # OPTIONS TEXT
{
	! veristore "$DATA" --no-mount -o "$1" >"$T/out" 2>&1 || fail "started with $1"
	grep -qF -- "$2" "$T/out" || fail "$1: $(cat "$T/out")"
	[ ! -e "$DATA/super" ] || fail "a refused start has created a store"
}

for name in tls other; do
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$T/$name.key" \
		-out "$T/$name.crt" -subj /CN=test -addext "subjectAltName=IP:$IP" 2>/dev/null ||
		fail "no certificate"
done
refused s3=0.0.0.0:29327 'needs TLS'
refused s3=port 'expected PORT or HOST:PORT'
refused "s3=$S3,s3-tls-cert=$T/tls.crt" 's3-tls-key= is missing'
refused "s3=$S3,s3-tls-cert=$T/tls.crt,s3-tls-key=$T/other.key" "not the certificate's key"

vs_mount "s3=$S3,http=$IP:9001,loglevel=debug,commit=1h"
eval "$(vs_admin key create main --user "$UID" --env)"
vs_expect 3 'already exists' vs_admin key create main --user "$UID" --read-only
vs_expect 4 'no key has the name' vs_admin key delete missing
vs_expect 1 'invalid --bucket' vs_admin key create x --user "$UID" --bucket .snapshots
for n in $(seq 20); do
	vs_admin key create "k$n" --user "$UID" >/dev/null || fail "cannot create key $n"
done
[ "$(vs_admin key list --json | jq '.keys | length')" = 21 ] || fail "the list of keys is incomplete"
cases files mappings markers readers self_copies bodies signatures confinement permissions adopted
cases renamed_at_once versions kept_files linked_keys open_files copied_parts stand_ins empty_trees mtimes private_keys private_copies
cases unfinished_files refusals late_bodies as_minio private_folders touched_copies
cases restored_folders folder_snapshots early_metadata
cases metadata kept_metadata uncopied_metadata one_answer encodings dates prefixes completions upload_begins
request 200 "http://$S3/signed/k"
vs_expect 0 "s3           http://$S3" vs_admin status
vs_expect 0 'veristore_s3_requests_total' curl -sS --noproxy '*' "http://$IP:9001/metrics"
vs_expect 0 "\"s3_endpoint\"" curl -sS --noproxy '*' "http://$IP:9001/"

vs_remount "s3=$S3"
cases upload_ends
{ vs_admin status --json && vs_admin key list && vs_admin kv SCAN ''; } >"$T/shown" || fail "no reports"
vs_admin backup "$T/backup" >/dev/null || fail "no backup"
vs_remount "s3=$S3,s3-connections=4,s3-idle=1h"
pid=$(vs_pid)
cases connection_limit stop_in_flight
vs_wait 60 vs_gone "$pid" || fail "the daemon does not stop"
vs_expect 0 '' veristore-admin fsck "$DATA"
vs_mount "s3=$S3,s3-memory=32M,timeout=3"
cases memory_limit
vs_remount "s3=$S3,s3-idle=1,s3-upload-expiry=1"
cases slow_head
vs_wait 120 grep -q VS6006 "$DATA/veristore.log" || fail "the abandoned upload does not expire"
[ ! -e "$MNT/uploads/stalled" ] || fail "a part of an object has appeared"
stop
veristore-admin dump "$DATA" >>"$T/shown" || fail "no dump"
! grep -F "$AWS_SECRET_ACCESS_KEY" "$T/shown" "$DATA/veristore.log" || fail "a secret is shown"

# A backup has the keys.  Read-only, over TLS, and without a mount.
DATA=$T/restored
vs_expect 0 '' veristore-admin restore "$T/backup" "$DATA"
vs_expect 0 '' veristore "$DATA" --no-mount -o "ro,s3=$S3,s3-tls-cert=$T/tls.crt,s3-tls-key=$T/tls.key"
request 200 --cacert "$T/tls.crt" -o "$T/copy" "https://$S3/uploads/copy"
[ "$(stat -c %s "$T/copy")" = $((10 * 1048576 + 4)) ] || fail "the object is incomplete"
request 403 --cacert "$T/tls.crt" -X DELETE "https://$S3/uploads/copy"
stop

# A new certificate is loaded once its key has come too.
vs_expect 0 '' veristore "$DATA" --no-mount -o "s3=$S3,s3-tls-cert=$T/tls.crt,s3-tls-key=$T/tls.key"
cp "$T/tls.crt" "$T/first.crt"
cp "$T/other.crt" "$T/tls.crt"
vs_wait 60 grep -q "VS6008.*not the certificate's key" "$DATA/veristore.log" || fail "no refusal"
request 200 --cacert "$T/first.crt" "https://$S3/signed/k"
cp "$T/other.key" "$T/tls.key"
vs_wait 60 grep -q VS6007 "$DATA/veristore.log" || fail "the certificate is not reloaded"
request 200 --cacert "$T/other.crt" "https://$S3/signed/k"
stop

# Version 1 of the formats: a key for the bucket "old", two objects and an open upload.
DATA=$T/fixture
eval "$(cat "$SRC/tests/fixtures/gateway/1.key")"
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/1.backup" "$DATA"
vs_expect 0 '' veristore "$DATA" --no-mount -o "ro,s3=$S3"
request 200 -i "http://$S3/old/d/k"
grep -q "$(printf data | md5sum | cut -c-32)" "$T/out" && grep -q text/plain "$T/out" ||
	fail "the object has lost its metadata: $(cat "$T/out")"
request 206 "http://$S3/old/done?partNumber=1"
request 200 "http://$S3/old?uploads="
grep -q '<Key>open</Key>' "$T/out" || fail "the upload is gone: $(cat "$T/out")"
request 403 "http://$S3/other"
stop

DATA=$T/upgraded
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/3.backup" "$DATA"
vs_mount "s3=$S3"
cases upgraded
vs_unmount

DATA=$T/released
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/5.backup" "$DATA"
vs_mount "s3=$S3"
cases released
vs_unmount

# Release 0.4.0 has stored MD5s, which are not read any more.
DATA=$T/hashed
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/4.backup" "$DATA"
vs_mount "s3=$S3"
eval "$(vs_admin key create main --user 0 --env)"
request 200 -o "$T/copy" "http://$S3/old/kept"
head -c 2M /dev/zero | cmp - "$T/copy" || fail "the object has changed"
vs_unmount

if [ "$(id -u)" != 0 ]; then
	echo "not checked: three fixtures that need root"
	exit 0
fi

DATA=$T/unfilled
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/9.backup" "$DATA"
vs_mount "s3=$S3"
cases unfilled
vs_unmount

DATA=$T/copied-over
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/8.backup" "$DATA"
vs_mount "s3=$S3"
eval "$(vs_admin key create main --user 0 --env)"
request 200 "http://$S3/old/later"
grep -q BBBB "$T/out" || fail "the object has changed"
vs_unmount

DATA=$T/chunks
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/7.backup" "$DATA"
vs_mount "s3=$S3,s3-upload-expiry=3650d"
cases stored_upload
vs_unmount
