# shellcheck shell=bash
# Lifecycle rules, on a node that is restarted with its clock further ahead each time.  The cases are
# in gateway_lifecycle.py.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
need python3 ip faketime
vs_unshare --net

on_day() # DAY CASE: start at noon UTC, so that no case straddles a midnight
{
	local shift_s=$(($1 * 86400 + NOON - $(date +%s)))
	FAKETIME=+$shift_s DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
		LD_PRELOAD=$(vs_libfaketime) veristore "$DATA" "$MNT" -o s3=9000,s3-upload-expiry=100d ||
		fail "no start on day $1"
	python3 -B "$SRC/tests/mount/s3/gateway_lifecycle.py" "$DATA" "$MNT" "$shift_s" "${@:2}" || fail "cases ${*:2}"
	vs_unmount
}

NOON=$((($(date +%s) / 86400 + 1) * 86400 + 43200))
on_day 0 documents set_up
on_day 3 nothing_is_due
on_day 4 clock_has_jumped
on_day 4 expiry
on_day 8 changed_files_follow
