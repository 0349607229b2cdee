# shellcheck shell=bash
# The S3 endpoint lets nobody read by accident: public marks, copies, pages, request framing, overload
# and limited keys.  Also storage classes, checksums and the access log.  See gateway_private.py.
. "$(dirname "$0")/../lib.sh"
need python3 ip setfacl
vs_unshare --net

cases()
{
	python3 -B "$SRC/tests/mount/s3/gateway_private.py" "$DATA" "$MNT" "$@" || fail "cases $*"
}

vs_expect 1 'inside the mount point' veristore "$DATA" "$MNT" -o "s3=9000,s3-access-log=$MNT/log"
vs_mount s3=9000,s3-public
chmod 777 "$MNT"
vs_expect 1 'root must name' vs_admin key create x
vs_expect 1 'root must name' vs_admin key import minio <<<'an old secret'
for prefix in '' /a 'a/*' $'a\nb'; do
	vs_expect 1 'invalid --prefix' vs_admin key create x --user 5001 --prefix "$prefix"
done
vs_expect 1 'does not know user' vs_admin key create x --user 5999 --all-groups
echo 'carol:x:5010:5010::/:/bin/false' >"$T/passwd"
printf '%s\n' carol:x:5010: first:x:6001:carol second:x:6002:dave,carol third:x:6003:dave >"$T/group"
for file in passwd group; do
	mount --bind "$T/$file" "/etc/$file" || fail "cannot replace /etc/$file in this namespace"
done
cases listing_only marks marks_end block copies pages framing not_modified prefixes groups classes checksums
vs_expect 0 '(prefix team/)' vs_admin key list
vs_remount "s3=9000,s3-public,s3-connections=8,s3-access-log=$T/access.log"
cases overload access_log
vs_unmount

# Keys with prefixes and groups, a public mark, a block, and lifecycle rules with their schedule.
DATA=$T/fixture
vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/12.backup" "$DATA"
vs_mount s3=9000,s3-public
cases fixture

# The backup of a snapshot has neither grants nor rules, which may have been withdrawn since.
vs_expect 0 '' vs_admin snapshot create early
vs_expect 0 '' vs_admin backup --snapshot early "$T/early.backup"
vs_unmount
DATA=$T/early
vs_expect 0 '' veristore-admin restore "$T/early.backup" "$DATA"
vs_mount s3=9000,s3-public
cases restored_snapshot
vs_unmount
