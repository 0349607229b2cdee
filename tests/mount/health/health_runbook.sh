#!/bin/bash
# The runbook on real nodes: cause each fault, check state, cause and advice, follow the
# advice, and expect health to return.  health_runbook_hosts.sh has the remaining causes.
# test-suite: long
# shellcheck disable=SC2317 # faults and cures are called from the tables
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_runbook.sh
. "$SRC/tests/mount/lib_runbook.sh"

for id in 3 9; do
	mkdir "$T/d$id"
	mount -t tmpfs -o size=512M small "$T/d$id" 2>/dev/null || skip "cannot mount a small disk"
done
CL_OPTIONS=segment=4M,cache=16M,dirty=16M
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

# --- faults and cures

tls_options() # ID
{
	echo "tls-ca=$T/tls/ca.crt,tls-cert=$T/tls/node-$1.crt,tls-key=$T/tls/node-$1.key"
}

start()
{
	local id
	for id; do
		cl_start "$id" "$(tls_options "$id")"
	done
}

cert()
{
	vs_expect 0 '' veristore-admin cert --dir "$T/tls" "$@"
}

spoil_cert()
{
	echo garbage >"$T/tls/node-$1.crt"
}

restart_expired()
{
	crash "$1"
	vs_expect 0 '' openssl req -new -subj "/CN=node-$1" -key "$T/tls/node-$1.key" -out "$T/request"
	vs_expect 0 '' openssl x509 -req -in "$T/request" -CA "$T/tls/ca.crt" -CAkey "$T/tls/ca.key" \
		-days 0 -out "$T/tls/node-$1.crt"
	start "$1"
}

restart_foreign() # ID: with a certificate of another authority
{
	crash "$1"
	vs_expect 0 '' veristore-admin cert --dir "$T/foreign" "$1"
	cp "$T/foreign/node-$1".* "$T/tls"
	start "$1"
}

fill_disk() # ID
{
	local n
	mount -o "remount,size=$(($(df -m --output=used "$T/d$1" | tail -n1) + 32))M" "$T/d$1" ||
		fail "cannot shrink the disk"
	for n in $(seq 200); do
		dd if=/dev/urandom of="$T/m$1/fill.$n" bs=700K count=1 2>"$T/fill" || break
	done
	grep -q 'No space left' "$T/fill" || fail "no ENOSPC: $(cat "$T/fill")"
}

delete_files()
{
	rm "$T/m$1"/fill.* || fail "cannot delete"
}

damage() # ID...: the same chunk on each
{
	local id file offset
	{ head -c 100000 /dev/urandom && echo needle && head -c 100000 /dev/urandom; } >"$T/backup"
	cp "$T/backup" "$T/m$1/victim" || fail "cannot write"
	for id; do
		vs_wait 60 grep -rq needle "$T/d$id/log" || fail "node $id lacks the chunk"
		vs_expect 0 '' cl_admin "$id" snapshot
		grep -raboH needle "$T/d$id/log" | while IFS=: read -r file offset _; do
			printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc,fsync status=none
		done
	done
	vs_expect 3 DAMAGED cl_admin "$1" --timeout 100 scrub
	[ "$(grep -c '^node ' "$T/out")" = $(($# > 1 ? $# : 0)) ] || fail "nodes in the report: $(cat "$T/out")"
	grep -qx 'damaged file: victim' "$T/out" || fail "scrub names no file: $(cat "$T/out")"
	vs_wait 60 prints 'damaged file victim' cl_admin "$1" status || fail "status names no file"
}

damage_snapshot() # ID
{
	damage "$1"
	vs_expect 0 '' cl_admin "$1" snapshot create old
	rm "$T/m$1/victim"
	vs_expect 3 'damaged file: .snapshots/old/victim' cl_admin "$1" scrub
	vs_wait 60 prints 'file .snapshots/old/victim' cl_admin "$1" status || fail "status has the old path"
}

delete_and_restore() # ID
{
	vs_expect 0 '' cl_admin "$1" snapshot delete old
	restore "$1"
	vs_wait 60 eval "! prints 'damaged file' cl_admin $1 status" || fail "status still names a file"
}

old_version_collected()
{
	cl_admin "$1" gc >/dev/null && [ "$(cl_number "$1" live_bytes)" -lt 300000 ]
}

restore()
{
	cp "$T/backup" "$T/m$1/victim" || fail "cannot restore"
	vs_wait 120 old_version_collected "$1" || fail "the damaged version stays"
	[ $# = 1 ] || cl_same "$@"
	vs_expect 0 clean cl_admin "$1" --timeout 100 scrub
}

use_up_snapshots() # ID
{
	seq 1024 | xargs -P4 -n1 veristore-admin -s "$T/d$1" snapshot create >/dev/null ||
		fail "cannot take snapshots"
	vs_expect 0 '' cl_admin "$1" snapshot schedule --weekly 1
}

delete_snapshots() # ID
{
	vs_expect 0 '' cl_admin "$1" snapshot delete 1
	vs_expect 0 '' cl_admin "$1" snapshot delete 2
}

shorten_authority() # DAYS
{
	vs_expect 0 '' openssl x509 -in "$T/tls/ca.crt" -signkey "$T/tls/ca.key" -days "$1" -out "$T/short"
	mv "$T/short" "$T/tls/ca.crt"
}

restart_with_expired_authority() # ID
{
	crash "$1"
	shorten_authority 0
	start "$1"
}

fill_by_another_program() # ID
{
	cat /dev/zero >"$T/d$1/foreign" 2>/dev/null
	vs_wait 120 dd if=/dev/zero of="$T/m1/more" bs=1M count=40 2>/dev/null || fail "the majority cannot write"
	cat /dev/zero >>"$T/d$1/foreign" 2>/dev/null
}

free_space() # ID
{
	rm "$T/d$1/foreign" "$T/m1/more"
}

restart_copied() # ID: as the second of two voters
{
	cl_stop 1 2 3
	replace_by_copy "$1"
	start 1 "$1"
}

confirm_move() # ID
{
	cl_stop "$1"
	vs_expect 0 '' veristore-admin confirm-move --yes "$T/d$1"
	start "$1"
	vs_wait 120 touch "$T/m1/probe" || fail "no leader after confirm-move"
	start 3
}

replace() # OLD NEW
{
	cert "$2"
	cl_launch "$2" "node=$2@$(cl_addr "$2"),join=$(cl_addr 1),$(tls_options "$2")"
	vs_wait 120 prints "$(cl_addr "$2")" cl_admin 1 member list || fail "node $2 does not join"
	vs_wait 120 cl_admin 1 member remove "$1" || fail "cannot remove node $1"
	cl_voters 1 3
}

force_new_cluster() # ID
{
	cl_stop "$1"
	vs_expect 0 '' veristore-admin force-new-cluster --yes "$T/d$1"
	start "$1"
	cl_holds "$1" last precious
}

# --- the tables

cl_launch 9 ''
run_table 9 <<'END'
fill_disk 9|9|read-only|no-space|full|delete files|delete_files 9
damage 9|9|degraded|data-damaged|damaged|from a backup|restore 9
damage_snapshot 9|9|degraded|data-damaged|damaged|delete the snapshots|delete_and_restore 9
use_up_snapshots 9|9|degraded|snapshot-schedule-failing|too many|delete snapshots|delete_snapshots 9
END
cl_stop 9
cl_launch 9 ro # mounted-read-only is no alarm
vs_expect 0 'without ro' cl_admin 9 status
cl_stop 9
cl_launch 9 ''
expect_healthy "without ro" 9
cl_stop 9

cert 1 2 3
start 1 2 3
run_table 1 2 3 <<'END'
crash 3|1 2|degraded|node-unreachable|node 3|start that node|start 3
cl_pause 2|1 3|degraded|node-unreachable|node 2|network|cl_go 2
crash 2 3|1|unavailable|no-majority|1 of 3|start the missing|start 2 3
cert --days 10 3|1 2 3|degraded|certificate-expiring|node 3|cert ID|cert 3
spoil_cert 2|1 2 3|degraded|certificate-unusable|node 2|correct the files|cert 2
restart_expired 3|3|unavailable|certificate-expired|node 3|cert ID|cert 3
restart_foreign 3|1 2|degraded|tls-refused|node 3|same authority|cert 3
shorten_authority 10|1 2 3|degraded|ca-expiring|CA certificate|--renew-ca|cert --renew-ca
restart_with_expired_authority 3|3|unavailable|ca-expired|CA certificate|--renew-ca|cert --renew-ca
restart_copied 2|1|unavailable|unconfirmed-copy|node 2|confirm-move|confirm_move 2
fill_by_another_program 3|1 2|degraded|disk-full|node 3|free space|free_space 3
fill_disk 3|1 2 3|read-only|no-space|node 3|delete files|delete_files 1
damage 1 2 3|1 2|degraded|data-damaged|node 3|from a backup|restore 1 2 3
END
run_table 1 2 <<'END'
crash 3|1 2|degraded|node-unreachable|node 3|member remove|replace 3 4
END
echo precious >"$T/m1/last"
run_table 1 <<'END'
crash 2 4|1|unavailable|no-majority|1 of 3|force-new-cluster|force_new_cluster 1
END
