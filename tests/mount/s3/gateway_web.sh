# shellcheck shell=bash
# The S3 endpoint for web applications: who may do what, presigned URLs, forms, CORS, public reading,
# tags and imported keys, and a browser that uses them.  The cases are in gateway_web.py.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
need python3 chromium ip setfacl
vs_unshare --net
export DBUS_SYSTEM_BUS_ADDRESS=disabled: DBUS_SESSION_BUS_ADDRESS=disabled:

cases()
{
	HOME=$T python3 -B "$SRC/tests/mount/s3/gateway_web.py" "$DATA" "$MNT" "$@" || fail "cases $*"
}

vs_mount s3=9000,s3-public
chmod 777 "$MNT"
vs_expect 1 'invalid --umask' vs_admin key create x --user "$UID" --umask 18
vs_expect 1 'invalid secret' vs_admin key import minio --user "$UID" <<<short
vs_expect 0 'readable by all users' vs_admin key import app minio --user "$UID" <<<'an old/secret'
vs_expect 3 'key app already exists' vs_admin key import minio --user "$UID" <<<'another secret'
cases callers keys shared_uploads urls harmless forms policies copied_grants
cases replaced_secrets tags minio slashes mirrors types browser
vs_expect 0 '(umask 077)' vs_admin key list
vs_admin status >"$T/status"
grep -q '^  public  *site$' "$T/status" || fail "the public buckets are wrong: $(cat "$T/status")"
vs_remount s3=9000
cases not_public
vs_unmount

# Version 2 of access keys, and version 1 of the settings of a bucket.
DATA=$T/fixture
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/2.backup" "$DATA"
vs_mount s3=9000,s3-public
cases fixture
vs_unmount
