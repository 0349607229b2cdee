#!/bin/bash
# Scheduled backups to a directory: retention, sharing, damage, keys, failures and copies.
# test-suite: long, ci
# shellcheck disable=SC2317,SC2119,SC2120 # functions are called by vs_wait and vs_expect
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need openssl jq

schedule()
{
	vs_admin backup schedule "$@"
}

ids() # PLACE
{
	veristore-admin restore --list "$1" --json | jq -r .id
}

stored_kib() # PLACE
{
	find "$1" -type f -printf '%s\n' | awk '{sum += $1} END {print int(sum / 1024)}'
}

expect_files() # DIRECTORY RESTORE_ARGUMENTS...
{
	rm -rf copy
	vs_expect 0 restored veristore-admin restore --path / --to copy "${@:2}"
	diff -r "$1" copy || fail "the backup has other files than $1"
}

has_number() # N: the newest backup has at least that number
{
	[ "$(ids vault | sed -n '$s/.*-//p')" -ge "$1" ]
}

cd "$T" || exit 1
vs_mount segment=4M
for i in $(seq 40); do
	head -c 50K /dev/urandom >"$MNT/file$i"
done
echo secret-text >"$MNT/small"

# --- mistakes change nothing
vs_expect 0 'no backups are scheduled' schedule
vs_expect 3 'no backup schedule' schedule --now
vs_expect 3 'lost with it' schedule "$MNT/backups"
vs_expect 3 'lost with it' schedule "$DATA/backups"
vs_expect 3 'cannot create' schedule missing/vault
vs_expect 3 'need each other' schedule vault --every 1h
vs_expect 3 'use --off' schedule vault --daily 0
vs_expect 1 'invalid count' schedule vault --daily -1
vs_expect 1 'tier-endpoint' schedule s3://bucket/prefix
vs_expect 1 'cannot be combined' schedule vault --off
[ ! -e vault ] && [ ! -e "$MNT/backups" ] || fail "a refused command made a directory"

# --- a backup adds only the change, and needs no other
vs_expect 0 'last good  2' schedule vault --every 366d --keep 1 --now
first=$(ids vault) full_kib=$(stored_kib vault)
cp -a "$MNT" first
echo more >>"$MNT/small"
rm "$MNT/file7"
vs_expect 0 '' schedule --now
[ "$(stored_kib vault)" -lt $((full_kib + 20)) ] || fail "unchanged data was stored again"
expect_files "$MNT" vault
expect_files first --from "$first" vault
vs_expect 0 '  small' veristore-admin backup --list vault
vs_admin metrics | grep -q '^veristore_backup_age_seconds [0-9]' || fail "no metric"
vs_admin health --json | jq -e '.backup_age_s < 600' >/dev/null || fail "health has no age"

# --- they come by themselves, and those that expire free their space
rm "$MNT"/file[1-3]?
vs_expect 0 '' schedule --every 1s --keep 2
vs_wait 60 has_number 6 || fail "no backups are made: $(schedule)"
vs_expect 0 '' schedule --every 366d --keep 1 --now
[ "$(ids vault | wc -l)" = 2 ] || fail "other backups are kept: $(ids vault)"
[ "$(stored_kib vault)" -lt $((full_kib / 3)) ] || fail "expired data is still stored"

# --- a damaged object is named, and written again once it is gone
object=$(find vault -type f -size +100k)
printf damage | dd of="$object" bs=1 seek=5000 conv=notrunc status=none
vs_expect 3 "${object##*/} is damaged" veristore-admin backup --verify vault
vs_expect 3 "${object##*/} is damaged" veristore-admin restore vault unusable
rm "$object"
vs_expect 0 '' schedule --now
vs_expect 0 'can be restored' veristore-admin backup --verify vault

# --- a failure shows in health, also after a restart
mv vault unmounted
vs_expect 3 'No such file' schedule --now
[ ! -e vault ] || fail "the missing directory was created"
vs_expect 3 'last scheduled backup failed' vs_admin health
vs_expect 3 '"backup-failing"' vs_admin health --json
vs_remount segment=4M
vs_admin metrics | grep -q '^veristore_backup_failing 1' || fail "the failure is forgotten"
mv unmounted vault
vs_expect 0 '' schedule --now
vs_expect 0 healthy vs_admin health

# --- neither a restored store nor a copy of the data directory touches the backups
vs_expect 0 'schedule is off' veristore-admin restore vault restored
vs_expect 0 clean veristore-admin fsck restored
vs_expect 0 'no backups are scheduled' veristore-admin -s restored backup schedule
vs_unmount
cp -a "$DATA" older
vs_mount
vs_expect 0 '' schedule --now
vs_unmount
ids vault >before
DATA=$T/older
vs_mount
vs_expect 0 '' schedule --now
[ "$(ids vault | grep -cFf before)" = "$(wc -l <before)" ] || fail "a copy has deleted backups"
vs_expect 3 'several file systems' veristore-admin restore vault ambiguous

# --- with a key
openssl rand -hex 32 >key
vs_expect 0 "with $T/key" schedule sealed --key key --now
vs_expect 3 'is encrypted' veristore-admin backup --verify sealed
expect_files "$MNT" --key key sealed
vs_expect 3 'cannot vouch' veristore-admin backup --verify --key key --from "$(tail -n1 before)" vault
mv key lost.key
vs_expect 3 'key file' schedule --now
vs_expect 0 'no backups are scheduled' schedule --off
vs_expect 0 healthy vs_admin health

# --- a backup that lacks damaged data is not good, and nothing expires for it
vs_expect 0 '' schedule last --every 366d --keep 1 --no-encrypt --now
vs_expect 0 '' schedule --now
yes 'a line that is easy to find' | head -c 300000 >"$MNT/marked"
vs_unmount
IFS=: read -r file at _ < <(grep -aboH 'easy to find' "$DATA"/log/* | sed -n 5000p)
printf '\377' | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
vs_mount
vs_expect 3 'lacks 1 damaged chunks' schedule --now
[ "$(ids last | wc -l)" = 3 ] || fail "a good backup has expired: $(ids last)"
printf e | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
vs_remount
vs_expect 0 '' schedule --now
expect_files "$MNT" last

# --- a mount with ro makes none, so the last one becomes overdue
vs_expect 0 '' schedule --hourly 1 --now
vs_unmount
LD_PRELOAD=$(vs_libfaketime) FAKETIME=+3h DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 vs_mount ro
vs_expect 3 'the last good backup is 3 h' vs_admin status
vs_expect 3 '"backup-overdue"' vs_admin status --json
vs_admin metrics | grep -q '^veristore_backup_overdue 1' || fail "no metric says so"
