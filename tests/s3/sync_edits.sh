# shellcheck shell=bash
# Sync tools notice every edit on a mount that they would notice in a multipart object on AWS, and
# transfer nothing twice.  SYNC_TOOLS selects them; mc, which Debian 12 lacks, is not a default.
. "$(dirname "$0")/lib.sh"

: "${SYNC_TOOLS:=aws rclone s3cmd}"
# shellcheck disable=SC2086
need $SYNC_TOOLS rsync

sync_with() # TOOL up|down DIRECTORY: with the bucket for-TOOL
{
	local remote=s3://for-$1/ from to
	case $1 in
	rclone) remote=:s3:for-$1 ;;
	mc) remote=test/for-$1 ;;
	esac
	from=$remote to=$3/
	[ "$2" = down ] || from=$3/ to=$remote
	case $1 in
	aws) vs_expect 0 '' aws --endpoint-url "$S3_URL" --region us-east-1 s3 sync "$from" "$to" ;;
	rclone) vs_expect 0 '' env -u AWS_CA_BUNDLE RCLONE_S3_PROVIDER=Other RCLONE_S3_ENDPOINT="$S3_URL" \
		RCLONE_S3_ENV_AUTH=true rclone -q sync "$from" "$to" ;;
	s3cmd) vs_expect 0 '' s3cmd -q --no-ssl --host "${S3_URL#*//}" --host-bucket "${S3_URL#*//}" sync "$from" "$to" ;;
	mc) vs_expect 0 '' env MC_HOST_test="http://$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY@${S3_URL#*//}" \
		mc -q mirror --overwrite "$from" "$to" ;;
	esac
}

# Each changes the file of its name in the current directory to the text.
in_place() { echo "$1" 1<>in_place; }
truncated() { echo "$1" >truncated; }
editor() { cp -a editor new && echo "$1" >new && mv new editor; }
by_sed() { sed -i "s/.*/$1/" by_sed; }
by_rsync() { cp -a by_rsync "$T/new" && echo "$1" >"$T/new" && rsync -aX "$T/new" by_rsync; }
EDITS='in_place truncated editor by_sed by_rsync'

versions()
{
	stat -c '%n %i %z' "$1"/*
}

vs_mount "s3=${S3_URL##*:}"
eval "$(vs_admin key create test --user "$UID" --env)"
for tool in $SYNC_TOOLS; do
	step "$tool"
	mkdir "$MNT/for-$tool" "$T/$tool-source" "$T/$tool-mirror"
	for edit in $EDITS; do
		echo price=100 >"$T/$tool-source/$edit"
	done
	sync_with "$tool" up "$T/$tool-source"
	sync_with "$tool" down "$T/$tool-mirror"
	texts='price=999 price=555 price=1000'
	# As on AWS, s3cmd compares only sizes without an MD5, and so does a download of the aws CLI.
	[[ $tool != s3cmd && $tool != aws ]] || texts='price=1000 price=10000'
	for text in $texts; do
		sleep 1.1 # some tools compare whole seconds
		for edit in $EDITS; do
			(cd "$MNT/for-$tool" && "$edit" "$text") || fail "cannot edit $edit"
		done
		sync_with "$tool" down "$T/$tool-mirror"
		diff -r "$MNT/for-$tool" "$T/$tool-mirror" >"$T/out" || fail "$tool has skipped $text: $(cat "$T/out")"
		before=$(versions "$T/$tool-mirror")
		sync_with "$tool" down "$T/$tool-mirror"
		[ "$(versions "$T/$tool-mirror")" = "$before" ] || fail "$tool has transferred $text again"
	done
	# The other way: a local edit replaces what a mount wrote, and then an upload of the same size.
	for text in price=1 price=2; do
		sleep 1.1
		echo "$text" | tee "$T/$tool-mirror"/* >/dev/null
		sync_with "$tool" up "$T/$tool-mirror"
		diff -r "$MNT/for-$tool" "$T/$tool-mirror" >"$T/out" || fail "$tool has not sent $text: $(cat "$T/out")"
	done
done
vs_unmount
step passed
