#!/bin/bash
# The tier on one node, against a real S3 server.
. "$(dirname "$0")/lib.sh"
s3_start
PREFIX='a b/ü+%=&'
TIER=$(tier_options "$PREFIX")

holds() # FILE NAME MIB; bypasses the page cache
{
	dd if="$MNT/$1" bs=1M iflag=direct status=none | cmp - <(stream "$2" "$3") || fail "$1 differs"
}
has_cause()
{
	vs_admin status --json | grep -q "\"$1\""
}
refused() # TEXT OPTIONS
{
	! veristore "$DATA" "$MNT" -o "$2" >"$T/out" 2>&1 || fail "started with $2"
	if [ "$(wc -l <"$T/out")" != 1 ] || ! grep -qF "$1" "$T/out" || grep -q hunter2 "$T/out"; then
		fail "expected '$1': $(cat "$T/out")"
	fi
}

step wrong settings
small_disk "$T/disk" 100m
DATA=$T/disk/data
AWS_SECRET_ACCESS_KEY=hunter2 refused 'wrong credentials' "$TIER"
AWS_ACCESS_KEY_ID=nobody refused 'wrong credentials' "$TIER"
AWS_ACCESS_KEY_ID='' AWS_SECRET_ACCESS_KEY='' refused 'no credentials' "$TIER"
refused 'bucket does not exist' "tier=s3://other/x,tier-endpoint=$S3_URL"
refused 'without credentials' tier=s3://bucket,tier-endpoint=http://me:hunter2@127.0.0.1:8000
refused 'invalid option tier-endpoint=' "tier=s3://bucket,tier-endpoint=$S3_URL/a/../b"
refused 'bucket does not exist' "tier=s3://bucket/x,tier-endpoint=$S3_URL/other" # a path is sent
refused 'invalid option tier=' "tier=s3://bucket/../x,tier-endpoint=$S3_URL"

step an existing store grows past its disk
vs_mount
stream old 10 >"$MNT/old" || fail "write"
vs_expect 3 'no tier' vs_admin tier flush
vs_unmount
vs_mount "$TIER"
stream big 200 >"$MNT/big" || fail "a fast writer failed"
[ "$(df -m --output=used "$MNT" | tail -n1)" -ge 210 ] || fail "df leaves out the tier"
vs_expect 0 '' vs_admin snapshot create before
rm "$MNT/old"
vs_remount "$TIER"
holds big big 200
vs_expect 3 'not enough space' vs_admin tier detach
vs_expect 3 'do not fit' vs_admin tier warm big
vs_expect 4 'no such file' vs_admin tier warm nothing
vs_expect 0 'veristore_tier_up 1' vs_admin metrics
vs_scrub_clean
stream old 10 | cmp - "$MNT/.snapshots/before/old" || fail "the snapshot lost its data"
vs_expect 0 '' vs_admin snapshot delete before
vs_unmount
vs_expect 0 clean veristore-admin fsck "$DATA"
refused 'this store uses tier=' "$(tier_options elsewhere)"
! grep -rqF "$AWS_SECRET_ACCESS_KEY" "$DATA" || fail "the secret is in the data directory"

step a credentials file, TLS, a region and virtual-host addressing
mkdir "$HOME/.aws"
printf '[default]\naws_access_key_id=x\n[p]\naws_access_key_id = %s\naws_secret_access_key=%s\r\n' \
	"$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >"$HOME/.aws/credentials"
secure=$TIER
if [ "$S3_SERVER" = radosgw ]; then
	secure+=,tier-endpoint=https://s3.localhost:8443,tier-addressing=virtual,tier-region=eu-west-1
	refused 'cannot be verified' "$secure"
fi
AWS_ACCESS_KEY_ID='' AWS_SECRET_ACCESS_KEY='' AWS_PROFILE=p AWS_CA_BUNDLE=$S3_DIR/cert \
	vs_mount "$secure,tier-grace=1h"
truncate -s 20M "$MNT/big"
mkdir "$MNT/small"
vs_expect 0 evicted veristore-admin tier evict "$MNT"
# A slow writer causes a pack and a marker every five seconds, so count only what the files cost.
s3_pause
stream small 40 | split -a 4 -b 4096 - "$MNT/small/" || fail "small files"
requests=$(tier_number requests)
s3_resume
vs_expect 0 evicted veristore-admin tier evict "$MNT"
requests=$(($(tier_number requests) - requests))
step "10240 small files took $requests requests"
[ $requests -lt 70 ] || fail "too many requests"
nothing_cached() # what the truncation freed is collected in the background
{
	[ "$(tier_number cached_bytes)" = 0 ]
}
vs_wait 120 nothing_cached || fail "evict left $(tier_number cached_bytes) bytes behind"
vs_remount "$TIER"
[ "$(tier_number grace_s)" = 3600 ] || fail "the grace period was not stored"
vs_expect 0 'taken over' vs_admin tier take-over # shortens it at once
cat "$MNT"/small/* | cmp - <(stream small 40) || fail "small files differ"
rm -r "$MNT/small"

step backup and repair
stream warm 8 >"$MNT/warm"
vs_expect 0 evicted vs_admin tier evict /
vs_expect 0 'downloaded 8' vs_admin tier warm "$MNT/warm"
vs_unmount
vs_expect 0 '' vs_admin backup "$T/backup"
vs_expect 0 'take-over' veristore-admin repair "$DATA" "$T/salvaged"

step a read-only copy, and another bucket of the same name
DATA=$T/salvaged
s3 lsf -R s3:bucket >"$T/before"
vs_mount ro
holds warm warm 8
has_cause tier-shared || fail "health: $(vs_admin health)"
vs_expect 3 'read-only' vs_admin tier take-over
vs_unmount
s3 lsf -R s3:bucket | cmp - "$T/before" || fail "a read-only mount changed the bucket"
DATA=$T/disk/data
owners=$PREFIX/$(s3 lsf "s3:bucket/$PREFIX")owners
s3 move "s3:bucket/$owners" "$T/owners"
refused 'not the bucket' "$TIER"
s3 move "$T/owners" "s3:bucket/$owners"

step an outage
s3_pause
vs_mount "$TIER,timeout=1h"
vs_expect 124 '' timeout 1 cat "$MNT/big"
vs_unmount
vs_mount timeout=1h # waiting readers leave threads for others, also without tier=
readers=()
for block in $(seq 16); do
	dd if="$MNT/big" of=/dev/null bs=1M skip="$block" count=1 2>/dev/null &
	readers+=($!)
done
all_wait()
{
	local pid
	for pid in "${readers[@]}"; do
		[ "$(readlink "/proc/$pid/fd/0")" = "$MNT/big" ] || return
	done
}
vs_wait 60 all_wait || fail "waiting readers hold up opening a file"
vs_expect 0 '' timeout 60 mkdir "$MNT/meanwhile"
kill "${readers[@]}"
wait "${readers[@]}"
vs_unmount
vs_mount "$TIER,timeout=2"
holds warm warm 8
vs_expect 1 'Input/output error' dd if="$MNT/big" of=/dev/null bs=1M iflag=direct
vs_expect 1 'Input/output error' cat "$MNT/big"
vs_wait 60 has_cause tier-unavailable || fail "health: $(vs_admin health)"
vs_expect 3 'cannot use the tier' vs_admin backup "$T/partial"
stream new 10 >"$MNT/new" || fail "cannot write during an outage"
{ truncate -s -100 "$MNT/big" && stream big 20 | tail -c 100 >>"$MNT/big"; } ||
	fail "cannot truncate and append to an evicted file during an outage"
vs_expect 1 'No space left' dd if=/dev/urandom of="$MNT/fill" bs=1M count=150
rm -f "$MNT/fill"
s3_resume
vs_wait 60 vs_admin tier backup >"$T/out" 2>&1 || fail "no backup: $(cat "$T/out")"
vs_wait 60 vs_admin health >/dev/null || fail "no recovery: $(vs_admin health)"
vs_remount # the store remembers its tier
holds big big 20

step a restored backup on the same prefix, and damaged packs
vs_expect 0 evicted vs_admin tier evict /
vs_unmount
original=$(s3 lsf "s3:bucket/$PREFIX")
DATA=$T/restored
vs_expect 0 '' veristore-admin restore "$T/backup" "$DATA"
AWS_SECRET_ACCESS_KEY=hunter2 vs_mount
holds big big 20
vs_remount "$TIER"
vs_expect 0 evicted vs_admin tier evict /
own=$PREFIX/$(s3 lsf "s3:bucket/$PREFIX" | grep -vxF "$original")
for pack in $(s3 lsf "s3:bucket/${own}packs"); do
	stream wrong 3 | s3 rcat "s3:bucket/${own}packs/$pack" || fail "cannot alter a pack"
done
vs_remount "$TIER"
vs_expect 1 'Input/output error' cat "$MNT/big"
vs_wait 60 grep -q 'holds data of /big' "$DATA/veristore.log" || fail "the file is not named"
has_cause tier-damaged || fail "health: $(vs_admin health)"
s3 delete "s3:bucket/${own}packs"
vs_expect 3 'damaged file: warm' vs_admin scrub
vs_expect 3 'stays attached' vs_admin tier detach
vs_unmount
vs_expect 3 'damaged file: big' veristore-admin fsck "$DATA"
vs_mount "$TIER" # the advice for tier-damaged
{ stream big 20 >"$MNT/big" && stream warm 8 >"$MNT/warm"; } || fail "cannot restore the files"
vs_wait 120 vs_admin scrub >"$T/out" || fail "still damaged: $(cat "$T/out")"
vs_expect 0 '' vs_admin tier backup
vs_wait 120 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_unmount
s3 delete "s3:bucket/${own}packs"

step detach
DATA=$T/disk/data
vs_mount "$TIER,tier-backup=0"
vs_expect 0 '' vs_admin tier drop-backups
vs_expect 0 detached vs_admin tier detach
vs_wait 120 s3_has_no_packs "$PREFIX" || fail "packs remain: $(cat "$T/listing")"
s3_pause
vs_remount
holds big big 20
holds new new 10
vs_unmount
vs_expect 0 clean veristore-admin fsck "$DATA"

step stores and packs of each release
s3_resume
for archive in "$SRC"/tests/fixtures/tier/*.tar.zst; do
	unpacked=$T/${archive##*/}
	{ mkdir "$unpacked" && tar -xf "$archive" -C "$unpacked"; } || fail "cannot unpack $archive"
	s3 copy "$unpacked/bucket" s3:bucket || fail "cannot upload the packs of $archive"
	DATA=$unpacked/data
	key=$(find "$unpacked" -maxdepth 1 -name key)
	vs_mount "${key:+tier-key=$key}"
	[ "$(tier_number cached_bytes)" -lt 1000000 ] || fail "the large file of $archive is local"
	(cd "$MNT" && md5sum --quiet -c "$unpacked/sums") || fail "the files of $archive differ"
	vs_unmount
	vs_expect 0 clean veristore-admin fsck ${key:+--key "$key"} "$DATA"
	manifest=$(find "$unpacked/bucket" -path '*/backups/*' -printf %f)
	[ -n "$manifest" ] || continue
	DATA=$unpacked/restored
	vs_expect 0 '' veristore-admin restore -o "tier-endpoint=$S3_URL${key:+,tier-key=$key}" \
		--from "${manifest%%-*}" s3://bucket/fixture "$DATA"
	vs_mount "ro${key:+,tier-key=$key}"
	(cd "$MNT" && md5sum --quiet -c "$unpacked/sums") || fail "the restored $archive differs"
	vs_unmount
done
step passed
