# shellcheck shell=bash
# A GET of an evicted object gets 503 while the tier is unreachable, not a broken body.
# It keeps its version although the file is overwritten and its packs become garbage.
# rclone's HEAD gets the true MD5 or 503.
# The tier is the S3 endpoint of another store.
# test-suite: long
. "$(dirname "$0")/lib.sh"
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

rclone_md5() # KEY
{
	curl -sSfI --noproxy '*' -A rclone/v1.60.1 \
		--aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$IP:9001/files/$1" | tee "$T/head" |
		sed -n 's/^x-amz-meta-md5chksum: \(.*\)\r/\1/p' | base64 -d | od -An -tx1 | tr -d ' '
}

has_only_time() # KEY HEADERS
{
	grep -q "^x-amz-meta-mtime: $(stat -c %.9Y "$MNT/files/$1")" "$2" || fail "$1 lacks its time: $(cat "$2")"
	! grep -qiE 'meta-sha|content-encoding' "$2" || fail "$1 has metadata without a proof: $(cat "$2")"
}

mount_without_endpoint() # OPTIONS
{
	(eval "$tier_key" && no_proxy='*' vs_mount "tier=s3://bucket/fs,tier-endpoint=http://$IP:9000,$1") || exit 1
}

mount_tiered() # OPTIONS
{
	mount_without_endpoint "s3=$IP:9001,s3-public,$1"
}

note_md5() # KEY
{
	md5sum <"$MNT/files/$1" >"$T/$1.md5"
}

has_md5() # KEY
{
	[ "$(rclone_md5 "$1")  -" = "$(cat "$T/$1.md5")" ] || fail "$1 lacks its MD5: $(cat "$T/head")"
}

write_encoded() # KEY ENCODING
{
	{ gzip -c "$T/large" >"$MNT/files/$1" && setfattr -n user.s3.content-encoding -v "$2" "$MNT/files/$1"; } ||
		fail "cannot write $1"
}

evicted_bytes()
{
	vs_admin tier status --json | sed -n 's/.*"tier_remote_bytes": *\([0-9]*\).*/\1/p'
}

has_evicted() # BYTES
{
	[ "$(evicted_bytes)" -ge "$1" ]
}

vs_mount "s3=$IP:9000"
mkdir "$MNT/bucket"
tier_key=$(vs_admin key create tier --env)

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
eval "$(vs_admin key create user --env)"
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

# Edited copies with the size, time and attributes of an upload.
head -c 200K /dev/urandom >"$T/upload"
for name in mtime sha; do
	vs_expect 0 '' curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H "x-amz-meta-$name: 5" -T "$T/upload" "http://$IP:9001/files/upload"
	head -c 200K /dev/urandom >"$MNT/files/edited.$name"
	cp -a --attributes-only "$MNT/files/upload" "$MNT/files/edited.$name"
	cp -a "$MNT/files/upload" "$MNT/files/unedited.$name"
done
for name in encoded encoded.longer decoded; do
	write_encoded "$name" gzip
done
cat "$T/large" >"$MNT/files/decoded"
cp "$T/large" "$MNT/files/appended"
for name in large edited.mtime edited.sha unedited.mtime unedited.sha; do
	note_md5 "$name"
done
vs_expect 0 evicted vs_admin tier evict /
vs_unmount

# Without an endpoint no MD5 is stored, so the first HEAD reads these from the tier.
mount_without_endpoint timeout=120
for name in unhashed public; do
	cp "$T/large" "$MNT/files/$name"
done
cp -a --reflink=never "$MNT/files/upload" "$MNT/files/unproved"
cp -a --reflink=never "$MNT/files/upload" "$MNT/files/proved"
note_md5 public
write_encoded uninspected gzip
write_encoded brotli br
vs_expect 0 evicted vs_admin tier evict /
cp "$T/large" "$MNT/files/earlier"
note_md5 earlier
vs_unmount

# The limit of the cache evicts files that no client has asked for, after their MD5s are stored.
mount_tiered timeout=120,tier-cache=1M
before=$(evicted_bytes)
for name in new rewritten rewritten; do
	head -c 6M /dev/urandom >"$T/content" && cp "$T/content" "$MNT/files/$name" || fail "cannot write"
	note_md5 "$name"
done
head -c 40M /dev/urandom >"$MNT/files/filler"
vs_wait 120 has_evicted $((before + (40 << 20))) || fail "nothing is evicted: $(vs_admin tier status)"
vs_expect 0 'x-amz-meta-sha: 5' signed_head proved
echo more >>"$MNT/files/appended"

# Without an MD5, an unsigned rclone --checksum would compare sizes.
vs_expect 0 '' curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
	-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'x-amz-acl: public-read' -X PUT "http://$IP:9001/files?acl="
vs_expect 0 'HTTP/1.1 200' curl -sSI --noproxy '*' -A rclone/v1.60.1 "http://$IP:9001/files/public"
[ "$(sed -n 's/^x-amz-meta-md5chksum: \(.*\)\r/\1/p' "$T/out" | base64 -d | od -An -tx1 | tr -d ' ')  -" = "$(md5sum <"$T/large")" ] ||
	fail "an unsigned HEAD has no MD5: $(cat "$T/out")"
for name in public proved appended; do
	vs_expect 0 evicted vs_admin tier evict "/files/$name"
done
vs_unmount
kill "$server"
vs_wait 60 vs_gone "$server" || fail "the tier's server does not stop"
mount_tiered timeout=2
get 503
! cat "$MNT/files/new" >/dev/null 2>&1 || fail "the limit of the cache has not evicted the file"

# After a failed HEAD, rclone move --update would take the object for new and delete a later edit.
cp "$T/large" "$MNT/files/local"
note_md5 local
for name in large public earlier new rewritten local unedited.mtime unedited.sha; do
	has_md5 "$name"
done
for name in edited.mtime edited.sha; do
	has_md5 "$name"
	has_only_time "$name" "$T/head"
done
for name in mtime sha; do
	vs_expect 0 "x-amz-meta-$name: 5" signed_head "unedited.$name"
done
vs_expect 0 meta-sha curl -sSI --noproxy '*' "http://$IP:9001/files/proved"
vs_expect 0 'md5:' signed_head large -A '' # s3cmd
echo more | gzip >>"$MNT/files/encoded.longer"
vs_expect 0 'content-encoding: gzip' signed_head encoded -A rclone/v1.60.1
vs_expect 0 'content-encoding: gzip' signed_head encoded.longer
vs_expect 0 'content-encoding: br' signed_head brotli
vs_expect 0 'HTTP/1.1 200' signed_head decoded -A rclone/v1.60.1
has_only_time decoded "$T/out"

# What only the content can tell is never invented.
for name in unhashed appended unproved uninspected; do
	vs_expect 0 'HTTP/1.1 503' signed_head "$name" -A ''
	! grep -qi x-amz-meta "$T/out" || fail "$name has metadata without a proof: $(cat "$T/out")"
	vs_expect 0 'HTTP/1.1 503' signed_head "$name" -A rclone/v1.60.1
done
for name in unproved uninspected; do
	vs_expect 0 'HTTP/1.1 503' curl -sSI --noproxy '*' "http://$IP:9001/files/$name"
done
vs_expect 0 'HTTP/1.1 304' signed_head unproved -H 'If-None-Match: *'
vs_unmount
