# shellcheck shell=bash
# The headers that release 0.4.0 has stored are served with their content, and with no other.
# tests/fixtures/gateway/make_headers.sh describes the files of 10.backup.
. "$(dirname "$0")/../lib.sh"
need curl getfattr
[ "$(id -u)" = 0 ] || skip "the fixtures belong to root"

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000

open_fixture() # NUMBER
{
	DATA=$T/data$1
	vs_expect 0 '' veristore-admin restore "$SRC/tests/fixtures/gateway/$1.backup" "$DATA"
	vs_mount "s3=$S3"
	eval "$(vs_admin key create main --user 0 --env)"
}

request() # KEY CURL_ARGS...
{
	curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "http://$S3/old/$1" >"$T/reply" || fail "request $*"
}

serves() # KEY ITEM...: "mtime:file" stands for the file's own
{
	local found
	request "$1" -I
	found=$(tr -d '\r ' <"$T/reply" | sed -n "s/mtime:$(stat -c %.9Y "$MNT/old/$1")/mtime:file/; s/^x-amz-meta-//p" |
		sort | xargs)
	[ "$found" = "${*:2}" ] || fail "$1 has '$found', not '${*:2}'"
}

open_fixture 10
for size in small large; do
	for key in put touched copied; do
		serves "$size-$key" iv:5 mtime:17.25
		grep -qi 'content-type: text/old' "$T/reply" || fail "$size-$key has lost its type"
	done
	serves "$size-appended" mtime:file
	serves "$size-resized" color:red mtime:file
	vs_expect 0 5 getfattr --only-values -n user.s3.x-amz-meta-iv "$MNT/old/$size-put"
	[ -z "$(getfattr -dm- "$MNT/old/$size-put")" ] || fail "attributes are listed"
done
serves small-redated iv:5 mtime:17.25
serves small-edited mtime:file
# A large file is not read, so its application's items stay, and a sync tool's do not count.
serves large-redated iv:5 mtime:file
serves large-edited iv:5 mtime:file
serves crashed iv:5 mtime:file

request again -X PUT -H 'x-amz-copy-source: /old/small-copied'
serves again iv:5 mtime:17.25
request small-resized -X PUT -H 'x-amz-copy-source: /old/small-resized' -H 'x-amz-metadata-directive: REPLACE' \
	-H 'x-amz-meta-iv: 5'
serves small-resized iv:5
for key in small-put large-copied crashed; do
	echo more >>"$MNT/old/$key"
	serves "$key" mtime:file
done
vs_unmount

# Version 1 of the mark for items that a commit could not remove: "k" had the items 1 to 400.
open_fixture 11
serves k mtime:file
vs_expect 1 'No such attribute' getfattr -n user.s3.x-amz-meta-9 "$MNT/old/k"
setfattr -n user.s3.x-amz-meta-new -v 1 "$MNT/old/k"
serves k mtime:file new:1
vs_unmount
