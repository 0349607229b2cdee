#!/bin/bash
# An S3 delete removes an emptied directory only if no mount may be using it (V35).
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
need curl

s3() # METHOD PATH [CURL OPTION...]
{
	curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 -H x-amz-content-sha256:UNSIGNED-PAYLOAD \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -X "$1" "${@:3}" \
		"http://$CL_IP:9001/bucket$2" || fail "$1 $2 fails"
}

delete_one() # KEY
{
	s3 DELETE "/$1"
}

delete_many() # KEY
{
	local body="<Delete><Object><Key>$1</Key></Object></Delete>"
	s3 POST '?delete=' -d "$body" >/dev/null
}

check_mount() # MOUNT
{
	local delete
	for delete in delete_one delete_many; do
		s3 PUT "/$delete/unused/first" -d 1
		$delete $delete/unused/first
		[ ! -e "$1/bucket/$delete" ] || fail "$delete leaves a directory that nobody uses"

		s3 PUT "/$delete/inbox/first" -d 1
		(
			cd "$1/bucket/$delete/inbox" || exit 1
			$delete $delete/inbox/first
			s3 GET '?delimiter=%2F&list-type=2' >"$T/listing"
			! grep -q $delete "$T/listing" || fail "an empty directory is listed"
			s3 PUT "/$delete/inbox/second" -d 2
			vs_expect 0 second ls
		) || exit 1
		rm -r "${1:?}/bucket/$delete"
	done
}

make_bucket() # ADMIN...
{
	vs_wait 60 "$@" key create test --user "$UID" --env >"$T/key" 2>"$T/out" || fail "no key"
	eval "$(grep ^export "$T/key")"
	s3 PUT ''
}

vs_mount "s3=$CL_IP:9001"
make_bucket vs_admin
check_mount "$MNT"
vs_unmount

cl_form 1 "s3=$CL_IP:9001"
client_start c 1
make_bucket cl_admin 1
check_mount "$T/c"
client_stop c
