# shellcheck shell=bash
# What the last release has stored about an object is served only with the content that it describes.
# test-suite: long
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_release.sh"
need curl setfattr
[ "$(id -u)" = 0 ] || skip "only root copies a digest"

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000
B=$MNT/bucket

request() # KEY CURL_ARGS...
{
	curl -sSf --noproxy '*' --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "${@:2}" "http://$S3/bucket/$1" >"$T/head" || fail "request $*"
}

shows() # KEY TEXT
{
	request "$1" -I
	grep -qi -- "$2" "$T/head"
}

as_released vs_mount "s3=$S3"
eval "$(as_released vs_admin key create main --env)"
mkdir "$B"
echo data >"$T/small"
head -c 3M /dev/zero >"$T/large"
for size in small large; do
	for key in put chmodded restored returned appended emptied; do
		request "$size-$key" -T "$T/$size" -H 'x-amz-meta-sha: 5' -H 'x-amz-meta-mtime: 17.25'
	done
done
sleep 1.1 # a copy must be that much younger
for size in small large; do
	chmod 600 "$B/$size-chmodded"
	cp -a "$B/$size-put" "$B/$size-copied"
	cp -a "$B/$size-returned" "$B/new"
	printf X 1<>"$B/new"
	cp -a --attributes-only "$B/$size-returned" "$B/new"
	mv "$B/new" "$B/$size-returned"
	echo more >>"$B/$size-appended"
	: >"$B/$size-emptied"
done
as_released vs_expect 0 '' vs_admin snapshot create before
rm "$B"/*-restored
for size in small large; do
	as_released vs_expect 0 '' vs_admin snapshot restore before "/bucket/$size-restored"
done
vs_remount "s3=$S3"

# Uploads and their copies keep their times, or rclone bisync takes them for changed.
request server -X PUT -H 'x-amz-copy-source: /bucket/small-put'
cp -a "$B/small-put" "$B/live"
cp -a "$MNT/.snapshots/before/bucket/small-put" "$B/back"
for key in small-put large-put server live back; do
	for agent in curl rclone/v1.60.1; do
		request "$key" -I -A "$agent"
		grep -q 'x-amz-meta-mtime: 17.25.$' "$T/head" || fail "$key has lost its time: $(cat "$T/head")"
	done
done

for size in small large; do
	md5=$(md5sum <"$T/$size" | cut -c-32)
	cp -a "$B/$size-appended" "$B/$size-second"
	cp -a "$B/$size-returned" "$B/$size-third"
	setfattr -n user.s3.x-amz-meta-color -v red "$B/$size-appended"
	echo new >>"$B/$size-emptied"
	for key in second third appended emptied returned; do
		! shows "$size-$key" "meta-sha\|meta-mtime\|$md5" || fail "$size-$key is outdated: $(cat "$T/head")"
	done
	shows "$size-appended" meta-color && shows "$size-copied" meta-sha || fail "no metadata: $(cat "$T/head")"
	for key in put chmodded restored; do
		mv "$B/$size-$key" "$B/renamed"
		shows renamed "$md5" && shows renamed meta-sha || fail "$size-$key has changed: $(cat "$T/head")"
	done
done
vs_unmount
