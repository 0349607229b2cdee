#!/bin/bash
# backup_rates.sh [FILES [BYTES [MIB]]]: full backups beside tar, restic and rclone, which read the
# same files from the file system of TMPDIR.  Many small files go to a directory.  MIB of large files
# go to a bucket 50 ms away, and back.  Each time is the best of three, and includes the sync.
# shellcheck disable=SC2317 # functions are called by row
PATH=$(cd "$(dirname "$0")/../../build/bin" && pwd):$PATH
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../mount/lib.sh"
need python3
files=${1:-50000} bytes=${2:-1000} mib=${3:-256}
host=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).1
cd "$T" || exit 1
unset "${!AWS_@}" "${!RCLONE_@}" "${!RESTIC_@}"
export HOME=$T no_proxy='*' AWS_EC2_METADATA_DISABLED=true RESTIC_PASSWORD=bench

row() # NAME AMOUNT UNIT PROGRAM PREPARATION COMMAND
{
	local start took best=
	if ! command -v "$4" >/dev/null; then
		printf '  %-22s not installed\n' "$1"
		return
	fi
	for round in 1 2 3; do
		eval "$5" >out 2>&1 || fail "$5: $(cat out)"
		sync -f .
		start=${EPOCHREALTIME/./}
		eval "$6" >out 2>&1 || fail "round $round of $6: $(cat out)"
		took=$((${EPOCHREALTIME/./} - start))
		((${best:-$took} < took)) || best=$took
	done
	printf '  %-22s %7d ms %9d %s\n' "$1" $((best / 1000)) $(($2 * 1000000 / best)) "$3"
}

fill() # DIRECTORY FILES BYTES
{
	python3 - "$@" <<'P'
import os, sys
for n in range(int(sys.argv[2])):
    os.makedirs(f"{sys.argv[1]}/{n // 1000}", exist_ok=True)
    with open(f"{sys.argv[1]}/{n // 1000}/{n % 1000}", "wb") as out:
        out.write(os.urandom(int(sys.argv[3])))
P
}

far_rclone()
{
	rclone -q --config /dev/null --s3-provider Other --s3-endpoint "http://$host:9001" --s3-no-check-bucket \
		--s3-access-key-id "$AWS_ACCESS_KEY_ID" --s3-secret-access-key "$AWS_SECRET_ACCESS_KEY" "$@"
}

vs_mount "s3=$host:9000,durability=fsync"
mkdir "$MNT/bucket"
bucket=$MNT/bucket
eval "$(vs_admin key create bench --user "$UID" --env 2>/dev/null)"
python3 "$SRC/tests/bench/delay_proxy.py" "$host" 9001 9000 50 &
far="-o tier-endpoint=http://$host:9001 s3://bucket/files"

DATA=$T/small-data MNT=$T/small-mnt
mkdir "$MNT"
vs_mount durability=fsync
fill small "$files" "$bytes"
fill "$MNT" "$files" "$bytes"
echo "$files files of $bytes bytes to a directory"
row tar "$files" files/s tar 'rm -f archive' 'tar -cf archive small && sync archive'
row restic "$files" files/s restic 'rm -rf repo; restic init -r repo' 'restic -r repo backup small'
row 'VeriStore, file' "$files" files/s veristore 'rm -f archive' 'vs_admin backup archive'
row 'VeriStore, scheduled' "$files" files/s veristore 'vs_admin backup schedule --off; rm -rf vault' \
	'vs_admin backup schedule vault --weekly 1 --now'
vs_unmount

DATA=$T/large-data MNT=$T/large-mnt
mkdir "$MNT"
vs_mount durability=fsync
fill large $((mib / 16)) $((16 << 20))
cp -r large/. "$MNT"
echo "$mib MiB to a bucket 50 ms away"
row rclone "$mib" MiB/s rclone "rm -rf '$bucket/rclone'" 'far_rclone copy large :s3:bucket/rclone'
export RESTIC_REPOSITORY=s3:http://$host:9001/bucket/restic
row restic "$mib" MiB/s restic "rm -rf '$bucket/restic'; restic init" 'restic backup large'
row VeriStore "$mib" MiB/s veristore "vs_admin backup schedule --off; rm -rf '$bucket/files'" \
	"vs_admin backup schedule --weekly 1 --now $far"
vs_admin backup schedule --off >out
echo "and back"
row rclone "$mib" MiB/s rclone 'rm -rf copy' 'far_rclone copy :s3:bucket/rclone copy && sync -f copy'
row restic "$mib" MiB/s restic 'rm -rf copy' 'restic restore latest --target copy && sync -f copy'
row VeriStore "$mib" MiB/s veristore 'rm -rf copy' "veristore-admin restore $far copy"
