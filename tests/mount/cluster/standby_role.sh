#!/bin/bash
# C22: a standby never votes and serves no files, no write waits for it, and its lag shows.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

start_standby() # [OPTION]
{
	CL_NO_MOUNT=1 cl_launch 4 "$STANDBY${1:+,$1}"
}

standby_refused() # ID OPTIONS TEXT
{
	vs_expect 1 "$3" timeout 60 veristore "$T/d$1" --no-mount -o "$CL_OPTIONS,$2"
}

at_least() # ID FIELD NUMBER
{
	[ "$(cl_number "$1" "$2")" -ge "$3" ]
}

is_current() # ID
{
	[ "$(cl_number "$1" node4_lag_bytes)" = 0 ] && [ "$(cl_number "$1" node4_has_caught_up)" = 1 ]
}

STANDBY=node=4@$(cl_addr 4),join=$(cl_addr 1)
cl_form 1
cl_refused 4 "$STANDBY,standby" 'a standby serves no files'
[ "$(cl_number 1 standbys) $(cl_number 1 nodes)" = '0 1' ] || fail "a refused node is a member"
start_standby standby
cl_join 2
cl_voters 1 2

[[ $(cl_admin 4 status | sed -n 1p) == *"/d4" ]] || fail "status names a mount: $(cl_admin 4 status)"
vs_expect 3 'is a standby' cl_admin 1 member promote 4
vs_expect 3 'is a standby' cl_admin 1 transfer-leader 4
vs_expect 0 '' cl_admin 1 member add "4@$(cl_addr 4)"
vs_expect 3 'is a voter' cl_admin 1 member add --standby "2@$(cl_addr 2)"
vs_expect 0 '' cl_admin 1 member add --standby "5@$(cl_addr 5)"
standby_refused 5 "node=5@$(cl_addr 5),join=$(cl_addr 1)" 'was added as a standby'
vs_expect 0 '' cl_admin 1 member remove 5
vs_expect 1 'it is a standby' timeout 60 veristore "veristore://$(cl_addr 4)" "$MNT" -o timeout=2
vs_mount_client "veristore://$(cl_addr 1)" "$MNT" ''
vs_expect 0 "$(cl_addr 2)" veristore-admin -s "$MNT" status --json
! grep -F "$(cl_addr 4)" "$T/out" || fail "a client knows the standby's address"
umount "$MNT"

# A read on the standby takes no lease, which writers would have to wait for or revoke.
echo first >"$T/m1/file"
vs_expect 0 first cl_admin 4 object get file -
vs_wait 60 is_current 1 || fail "$(cl_admin 1 member list)"
revocations=$(cl_number 1 lease_revocations)
cl_admin 4 object get file - >/dev/null
cl_pause 4
echo second >"$T/m1/file"
[ -n "$revocations" ] && [ "$(cl_number 1 lease_revocations)" = "$revocations" ] || fail "a write has waited"
head -c 30M /dev/urandom >"$T/large"
cp "$T/large" "$T/m1/" || fail "cannot write"
cl_await_health "$T/d2" 'standby 4'
vs_expect 3 standby-unreachable cl_admin 1 health --json
vs_wait 60 at_least 2 node4_lag_bytes $((30 << 20)) || fail "$(cl_admin 2 member list)"
vs_expect 0 'veristore_standby_lag_bytes{peer="4"} 31' cl_admin 1 metrics
vs_expect 0 'veristore_standby_lag_seconds{peer="4"}' cl_admin 1 metrics

# The lag outlasts a change of leader and a restart of all members, and so does the log.
cl_kill 4
: >"$T/d4/veristore.log"
before=$(cl_number 1 node4_lag_ms)
[ "$before" -ge 1000 ] || fail "a lag of only $before ms"
vs_expect 0 '' cl_admin 1 transfer-leader 2
at_least 2 node4_lag_ms $((before - 1500)) || fail "a new leader forgets the lag"
cl_stop 1 2
cl_start 1 &
cl_launch 2 "node=2@$(cl_addr 2),join=$(cl_addr 1)"
wait
echo third >"$T/m1/file"
for id in 1 2; do
	vs_expect 0 '' cl_admin $id snapshot
	at_least $id node4_lag_ms "$before" || fail "a restart forgets the lag"
done
cl_refused 4 "$STANDBY" 'a standby serves no files'
start_standby
vs_wait 60 is_current 1 || fail "$(cl_admin 1 member list)"
! grep 'snapshot transfer' "$T/d4/veristore.log" || fail "the members have not kept their log"
cl_admin 4 object get large - | cmp - "$T/large" || fail "the standby has other data"

# It makes no majority, and takes over with its old options too.
cl_kill 2
vs_expect 2 '' cl_admin 1 --timeout 2 kv PUT key value
cl_kill 1
standby_refused 2 "node=2@$(cl_addr 2),join=$(cl_addr 1),standby" 'cannot become a standby'
cl_stop 4
vs_expect 1 'The state of this standby is' veristore-admin force-new-cluster "$T/d4" </dev/null
rm "$T/d4/veristore.lag"
vs_expect 0 'state is unknown' veristore-admin force-new-cluster --yes "$T/d4"
cl_launch 4 "$STANDBY,standby"
cl_holds 4 file third
