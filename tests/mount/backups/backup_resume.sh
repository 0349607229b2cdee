#!/bin/bash
# A schedule that is set again, after --off or a restore, deletes no more and encrypts no less.
# shellcheck disable=SC2317,SC2119,SC2120 # functions are called by vs_wait and vs_expect
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need openssl jq

schedule()
{
	vs_admin backup schedule "$@"
}

has_backups() # N
{
	[ "$(veristore-admin restore --list vault --json | wc -l)" -ge "$1" ]
}

# The first backup of the hour and the newest would also outlast the default counts.
expect_resumed()
{
	veristore-admin restore --list vault --json | jq -r .id | sed '$d' >before
	vs_expect 0 "with $T/key" schedule vault --now
	vs_expect 0 'keep 1000' schedule
	[ "$(veristore-admin restore --list vault | grep -cwFf before)" = "$(wc -l <before)" ] ||
		fail "backups were deleted: $(veristore-admin restore --list vault)"
	vs_expect 3 'is encrypted' veristore-admin backup --verify vault
	vs_expect 0 'no backups are scheduled' schedule --off
}

cd "$T" || exit 1
openssl rand -hex 32 >key
vs_mount segment=4M
echo text >"$MNT/file"
vs_expect 0 '' schedule vault --every 1s --keep 1000 --key key
vs_wait 60 has_backups 3 || fail "no backups are made: $(schedule)"
vs_expect 0 'no backups are scheduled' schedule --off
expect_resumed

vs_unmount
DATA=$T/restored
vs_expect 0 'schedule is off' veristore-admin restore --key key vault "$DATA"
vs_mount
expect_resumed
vs_expect 0 'encrypted  no' schedule vault --no-encrypt --now
vs_expect 0 'can be restored' veristore-admin backup --verify vault

# A schedule that has no key any more adds no plain backup to encrypted ones, unless it is told to.
vs_expect 0 "with $T/key" schedule sealed --key key --every 366d --now
vs_expect 0 'encrypted  no' schedule vault --no-encrypt --now
vs_expect 3 'are encrypted' schedule sealed --now
vs_expect 3 'is encrypted' veristore-admin backup --verify sealed
vs_expect 0 'encrypted  no' schedule --no-encrypt --now
vs_expect 0 'can be restored' veristore-admin backup --verify sealed

# The key of a restore counts even if the schedule was off when the backup was made.
vs_expect 0 '' schedule --off
vs_expect 0 '' vs_admin backup --key key file
vs_unmount
DATA=$T/again
vs_expect 0 '' veristore-admin restore --key key file "$DATA"
vs_mount
vs_expect 0 "with $T/key" schedule elsewhere --now
vs_expect 3 'is encrypted' veristore-admin backup --verify elsewhere
