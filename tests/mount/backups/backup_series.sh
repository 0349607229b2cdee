#!/bin/bash
# A store expires only backups that it has made, and a jump of the clock expires none.
# shellcheck disable=SC2317,SC2119,SC2120 # functions are called by vs_expect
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

series_count() # PLACE
{
	ids "$1" | cut -d- -f1 | sort -u | wc -l
}

expect_kept() # PLACE: it still has the backups that the file `before` lists
{
	[ "$(ids "$1" | grep -cxFf before)" = "$(wc -l <before)" ] || fail "backups were deleted: $(ids "$1")"
}

cd "$T" || exit 1
openssl rand -hex 32 >key
vs_mount segment=4M
vs_expect 0 '' schedule vault --every 366d --keep 1 --key key --now
vs_unmount
cp -a "$DATA" failing
cp -a "$DATA" moving
vs_mount
echo later >"$MNT/later"
vs_expect 0 '' schedule --now
vs_unmount
ids vault >before
cp -a vault second
cp -a vault third

# Failed attempts take a rolled-back store past the number of the original.
DATA=$T/failing
mv vault away
vs_mount
for _ in 1 2 3; do
	vs_expect 3 'No such file' schedule --now
done
mv away vault
vs_expect 0 '' schedule --now
vs_expect 0 '' schedule --now
expect_kept vault
[ "$(series_count vault)" = 2 ] || fail "not one new series: $(ids vault)"
vs_unmount

# So do backups to another place.  A new series is no reason to stop encrypting.
DATA=$T/moving
vs_mount
vs_expect 0 '' schedule elsewhere --no-encrypt --now
for _ in 1 2 3; do
	vs_expect 0 '' schedule --now
done
vs_expect 3 'are encrypted' schedule second --now
vs_expect 0 '' schedule --key key --now
expect_kept second

# A store finds its own series again, also one that was restored and has failed since.
vs_expect 0 '' schedule elsewhere --no-encrypt --now
[ "$(series_count elsewhere) $(ids elsewhere | wc -l)" = '1 2' ] || fail "not continued: $(ids elsewhere)"
vs_unmount
DATA=$T/restored
vs_expect 0 '' veristore-admin restore --key key third "$DATA"
mv key lost.key
vs_mount
vs_expect 3 'key file' schedule third --now
mv lost.key key
vs_expect 0 '' schedule --now
[ "$(series_count third) $(ids third | wc -l)" = '1 2' ] || fail "not continued: $(ids third)"

vs_expect 0 '' schedule jumps --keep 0 --daily 2 --now
ids jumps | sed -n 1p >before
for days in 10 20 30; do
	vs_unmount
	LD_PRELOAD=$(vs_libfaketime) FAKETIME=+${days}d DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 vs_mount
	vs_expect 0 '' schedule --now
done
expect_kept jumps
