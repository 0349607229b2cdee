#!/bin/bash
# Compare the tier with rclone, s3fs and a store without a tier, all on one server.
. "$(dirname "$0")/lib.sh"
command -v s3fs >/dev/null || skip "s3fs is not installed"
s3_start
MIB=${DATA_MIB:-512}

measure() # VARIABLE CMD...
{
	local start=${EPOCHREALTIME/./}
	"${@:2}" >/dev/null || fail "${*:2}"
	printf -v "$1" %s $((${EPOCHREALTIME/./} - start))
}
report() # WORK AMOUNT UNIT PEER
{
	awk -v work="$1" -v n="$2" -v unit="$3" -v peer="$4" -v a="$ours" -v b="$theirs" 'BEGIN {
		printf "%-22s %7.0f %-8s %-8s %7.0f   ratio %.2f\n", work, n * 1e6 / a, unit, peer, n * 1e6 / b, b / a}'
}
write_through()
{
	cat "$T"/source/* >"$MNT/big" && vs_admin tier flush
}
small_files() # DIR COUNT
{
	mkdir "$1" && head -c $(($2 * 4096)) <(cat "$T"/source/*) | split -a 4 -b 4096 - "$1/"
}
cached_reads()
{
	for _ in 1 2 3 4; do
		dd if="$MNT/big" bs=1M iflag=direct status=none || return
	done
}

ours=0 theirs=0
mkdir "$T/source" "$T/s3fs" "$T/plain"
stream bench "$MIB" | split -b 8M - "$T/source/"
DATA=$T/plain-data MNT=$T/plain vs_mount
cat "$T"/source/* >"$T/plain/big"
vs_mount "$(tier_options fs),tier-grace=1h"
sync -f "$T"

measure theirs s3 copy --transfers 4 "$T/source" s3:bucket/rclone
measure ours write_through
report 'write and upload' "$MIB" MiB/s rclone

vs_expect 0 '' vs_admin tier evict /
vs_remount "$(tier_options fs),tier-grace=1h"
echo "metadata: $(($(vs_admin status --json | jq .used_bytes) / MIB)) MiB per TiB"
measure theirs s3 copy --transfers 4 s3:bucket/rclone "$T/download"
rm -r "$T/download"
measure ours cat "$MNT/big"
report 'cold sequential read' "$MIB" MiB/s rclone

vs_expect 0 '' vs_admin tier warm /
MNT=$T/plain measure theirs cached_reads
measure ours cached_reads
report 'cached read' $((4 * MIB)) MiB/s 'no tier'

measure theirs small_files "$T/plain/many" 10000
measure ours small_files "$MNT/many" 10000
report 'small files' 10000 files/s 'no tier'

(umask 077 && echo "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" >"$T/passwd")
s3fs bucket "$T/s3fs" -f -o "url=$S3_URL,use_path_request_style,passwd_file=$T/passwd" &>"$T/s3fs.err" &
vs_wait 60 mountpoint -q "$T/s3fs" || fail "s3fs does not start"
measure theirs small_files "$T/s3fs/small" 500
measure ours small_files "$MNT/small" 500
report 'durable small files' 500 files/s s3fs
grep VmHWM "/proc/$(vs_pid)/status"
vs_unmount

DATA=$T/encrypted-data
openssl rand -hex 32 >"$T/key"
options="$(tier_options encrypted),tier-grace=1h,tier-key=$T/key"
vs_mount "$options"
tar -c -C "$SRC" engine consensus fs tools | tar -x -C "$MNT" || fail "cannot copy the sources"
vs_expect 0 '' vs_admin tier flush
stored=$(s3 size --json --include '/*/packs/*' s3:bucket/encrypted | jq .bytes)
awk -v data="$(tier_number data_bytes)" -v stored="$stored" 'BEGIN {
	printf "%-22s %7.0f %-8s %-8s %7.0f   ratio %.2f\n", "stored source text", stored / 1024, "KiB", "files", data / 1024, stored / data}'
sync -f "$T"

measure theirs s3 copy --transfers 4 "$T/source" s3:bucket/rclone-again
measure ours write_through
report 'encrypted upload' "$MIB" MiB/s rclone

vs_expect 0 '' vs_admin tier evict /
vs_remount "$options"
measure theirs s3 copy --transfers 4 s3:bucket/rclone-again "$T/download"
measure ours cat "$MNT/big"
report 'encrypted cold read' "$MIB" MiB/s rclone
grep VmHWM "/proc/$(vs_pid)/status"
