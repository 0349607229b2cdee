# shellcheck shell=bash
# A GET of an evicted object gets 503 while the tier is unreachable, not a broken body.
# It keeps its version although the file is overwritten and its packs become garbage.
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

mount_tiered() # OPTIONS
{
	(eval "$tier_key" && no_proxy='*' vs_mount "s3=$IP:9001,s3-public,tier=s3://bucket/fs,tier-endpoint=http://$IP:9000,$1") ||
		exit 1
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
mount_tiered timeout=120,tier-grace=1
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
cp -a "$MNT/files/unedited.mtime" "$MNT/files/unread"
for name in mtime sha; do
	vs_expect 0 evicted vs_admin tier evict /
	vs_expect 0 "x-amz-meta-$name: 5" signed_head "unedited.$name"
done
vs_expect 0 evicted vs_admin tier evict /
[ "$(rclone_md5 edited.mtime)  -" = "$(md5sum <"$MNT/files/edited.mtime")" ] || fail "no MD5: $(cat "$T/head")"
! grep -q '^x-amz-meta-mtime: 5\b' "$T/head" || fail "it has the time of the upload"
cp -a "$MNT/files/upload" "$MNT/files/proved"
vs_expect 0 evicted vs_admin tier evict /
rclone_md5 proved
cp -a "$MNT/files/upload" "$MNT/files/copied"
cp -a "$MNT/files/edited.sha" "$MNT/files/unproved"
gzip -c "$T/large" >"$MNT/files/encoded" && setfattr -n user.s3.content-encoding -v gzip "$MNT/files/encoded" ||
	fail "cannot write"
hashed=$(md5sum <"$MNT/files/edited.mtime")
rclone_md5 edited.sha
grep -q '^HTTP/1.1 200' "$T/head" && ! grep -q meta-sha "$T/head" || fail "outdated metadata: $(cat "$T/head")"
cp "$T/large" "$MNT/files/public"
vs_expect 0 evicted vs_admin tier evict /

# Without an MD5, an unsigned rclone --checksum would compare sizes.
vs_expect 0 '' curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
	-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'x-amz-acl: public-read' -X PUT "http://$IP:9001/files?acl="
vs_expect 0 'HTTP/1.1 200' curl -sSI --noproxy '*' -A rclone/v1.60.1 "http://$IP:9001/files/public"
[ "$(sed -n 's/^x-amz-meta-md5chksum: \(.*\)\r/\1/p' "$T/out" | base64 -d | od -An -tx1 | tr -d ' ')  -" = "$(md5sum <"$T/large")" ] ||
	fail "an unsigned HEAD has no MD5: $(cat "$T/out")"
vs_expect 0 evicted vs_admin tier evict /
vs_unmount
kill "$server"
vs_wait 60 vs_gone "$server" || fail "the tier's server does not stop"
mount_tiered timeout=2
get 503
vs_expect 0 'HTTP/1.1 503' signed_head unread
vs_expect 0 'HTTP/1.1 304' signed_head unread -H 'If-None-Match: *'

# rclone gets an MD5 that was stored before the restart, or a stand-in that matches no other file.
# Without one, move --checksum would delete a file unsent.  After an error, move --update would.
cp "$T/large" "$MNT/files/local"
[ "$(rclone_md5 edited.mtime)  -" = "$hashed" ] || fail "the MD5 was not stored: $(cat "$T/head")"
for name in large unread unproved encoded; do
	rclone_md5 "$name" | tee -a "$T/stand-ins" | grep -Ex '0{16}[0-9a-f]{16}' || fail "$name: $(cat "$T/head")"
	has_only_time "$name" "$T/head"
done
[ "$(sort -u "$T/stand-ins" | wc -l)" = 4 ] || fail "files share a stand-in: $(cat "$T/stand-ins")"
vs_expect 0 'HTTP/1.1 503' signed_head large -A '' # s3cmd stops at an error
[ "$(rclone_md5 local)  -" = "$(md5sum <"$T/large")" ] || fail "a local file lacks its MD5"

# After an error, rclone --update would take the file for new and overwrite a later edit.
for name in large copied unproved encoded; do
	vs_expect 0 'HTTP/1.1 200' curl -sSI --noproxy '*' -A rclone/v1.60.1 "http://$IP:9001/files/$name"
	has_only_time "$name" "$T/out"
	grep -q 'md5chksum: AAAAAAAAAA' "$T/out" || fail "$name has no stand-in: $(cat "$T/out")"
done
vs_expect 0 md5chksum curl -sSI --noproxy '*' -A rclone/v1.60.1 "http://$IP:9001/files/edited.mtime"
for name in copied unproved encoded; do
	vs_expect 0 'HTTP/1.1 503' curl -sSI --noproxy '*' "http://$IP:9001/files/$name"
	! grep -q meta-sha "$T/out" || fail "$name has metadata without a proof: $(cat "$T/out")"
done
vs_expect 0 meta-sha curl -sSI --noproxy '*' "http://$IP:9001/files/proved"
vs_unmount
