# shellcheck shell=bash
# A GET of an evicted object gets 503 while the tier is unreachable, not a broken body.
# It keeps its version although the file is overwritten and its packs become garbage.
# A HEAD needs the tier only to check the encoding of a file that a mount wrote.
# The tier is the S3 endpoint of another store.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need curl

IP=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1))

get() # STATUS
{
	vs_expect 0 "status $1" curl -sS --noproxy '*' -w 'status %{http_code}' -o "$T/copy" \
		--aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$IP:9001/files/large"
}

signed_head() # KEY CURL_OPTION...
{
	curl -sSI --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "http://$IP:9001/files/$1"
}

mount_tiered() # OPTIONS
{
	(eval "$tier_key" && no_proxy='*' vs_mount "s3=$IP:9001,tier=s3://bucket/fs,tier-endpoint=http://$IP:9000,$1") || exit 1
}

write_encoded() # KEY ENCODING
{
	{ gzip -c "$T/large" >"$MNT/files/$1" && setfattr -n user.s3.content-encoding -v "$2" "$MNT/files/$1"; } ||
		fail "cannot write $1"
}

vs_mount "s3=$IP:9000"
mkdir "$MNT/bucket"
tier_key=$(vs_admin key create tier --user "$UID" --env)

# A store cannot be its own tier.
refuses_itself()
{
	vs_admin tier status | grep -q 'own S3 endpoint'
}
vs_unmount
(eval "$tier_key" && no_proxy='*' vs_mount "s3=$IP:9000,tier=s3://bucket/self,tier-endpoint=http://$IP:9000") || exit 1
vs_wait 60 refuses_itself || fail "$(vs_admin tier status)"
vs_expect 0 'no tier' vs_admin tier status
server=$(vs_pid)

DATA=$T/tiered MNT=$T/tiered-mnt
mkdir "$MNT"
mount_tiered timeout=120,tier-grace=1,segment=8M
eval "$(vs_admin key create user --user "$UID" --env)"
head -c 6M /dev/urandom >"$T/large"
mkdir "$MNT/files" && cp "$T/large" "$MNT/files" || fail "cannot write"
vs_expect 0 evicted vs_admin tier evict /
get 200
cmp "$T/large" "$T/copy" || fail "the object differs"

packs()
{
	find "$T/mnt/bucket" -path '*/packs/*' -type f | sort
}

packs_are_gone() # LIST
{
	! packs | grep -qFf "$1"
}

# The client stalls until a pack that became garbage after its own has been deleted.
for name in replaced witness; do
	packs >"$T/before"
	head -c 40M /dev/urandom | tee "$T/$name" >"$MNT/files/$name"
	vs_expect 0 evicted vs_admin tier evict /
	packs | comm -13 "$T/before" - >"$T/$name.packs"
	[ -s "$T/$name.packs" ] || fail "$name has no packs"
done
mkfifo "$T/pipe"
curl -sS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
	-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$IP:9001/files/replaced" >"$T/pipe" &
{
	dd bs=1 count=1 status=none
	echo new >"$MNT/files/replaced"
	rm "$MNT/files/witness"
	vs_wait 50 packs_are_gone "$T/witness.packs" || fail "garbage stays" >&2
	cat
} <"$T/pipe" >"$T/copy"
cmp "$T/replaced" "$T/copy" || fail "the download is not the old version"
vs_wait 120 packs_are_gone "$T/replaced.packs" || fail "the packs stay after the download"

vs_expect 0 '' curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
	-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'x-amz-meta-sha: 5' -H 'content-encoding: gzip' -T "$T/large" \
	"http://$IP:9001/files/upload"
write_encoded encoded gzip
write_encoded brotli br
vs_expect 0 evicted vs_admin tier evict /
vs_expect 0 'content-encoding: gzip' signed_head encoded
vs_expect 0 evicted vs_admin tier evict /
vs_unmount
kill "$server"
vs_wait 60 vs_gone "$server" || fail "the tier's server does not stop"
mount_tiered timeout=2
get 503
vs_expect 0 "x-amz-meta-mtime: $(stat -c %.9Y "$MNT/files/large")" signed_head large
vs_expect 0 'x-amz-meta-sha: 5' signed_head upload
vs_expect 0 'content-encoding: gzip' signed_head upload
vs_expect 0 'content-encoding: br' signed_head brotli
vs_expect 0 'HTTP/1.1 503' signed_head encoded
vs_expect 0 'HTTP/1.1 304' signed_head encoded -H 'If-None-Match: *'
vs_unmount
