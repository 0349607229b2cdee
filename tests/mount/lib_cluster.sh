#!/bin/bash
# Helpers for cases with several nodes on this machine; sourced after lib.sh:
#
#   . "$(dirname "$0")/../lib.sh"
#   . "$SRC/tests/mount/lib_cluster.sh"
#
#   cl_form N [OPTIONS]      start nodes 1..N of a new cluster, each with a mount
#   cl_start ID [OPTIONS]    start node ID (again)
#   cl_join ID [OPTIONS]     start a new node that joins the running cluster
#   cl_kill ID               kill -9 and wait until it is gone
#   cl_stop ID...            SIGTERM and wait until they are gone
#   cl_refused ID OPTIONS TEXT  the node does not start, or ends at once, and says TEXT
#   cl_holds ID FILE TEXT    wait until FILE can be read on node ID; it must hold TEXT
#   cl_logged ID TEXT        wait until the node's log has TEXT
#   cl_voters ID COUNT       wait until node ID sees so many running voters
#   cl_damage ID FILE        invert one byte in every 4 KiB of FILE, and empty the log file
#   cl_pause ID, cl_go ID    SIGSTOP, SIGCONT
#   cl_leader                print who leads, as most nodes see it; waits for one
#   cl_admin ID ARGS...      veristore-admin of node ID
#   cl_number ID FIELD       a number of `status --json`
#   cl_same ID ID...         wait until these nodes have applied the same
#   cl_as_user               from now on, nodes run as an ordinary user and have no mounts
#   cl_limit_threads ID [COUNT]  of such a node; without COUNT, lift the limit
#
# Node ID has its data in $T/dID, its mount on $T/mID.  An address of 127.0.0.0/8
# of our own: no port can be somebody else's.
#
# With CL_NO_MOUNT=1 the nodes have no mounts.  With VS_CLIENT=1 neither, and cl_form mounts a
# client of node ID on $T/mID.

CL_IP=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1))
CL_OPTIONS=segment=8M,cache=32M,dirty=32M

cl_addr()
{
	echo "$CL_IP:$((7000 + $1))"
}

# A case that gives each node a host of its own redefines this and cl_addr.
cl_on_host() # ID COMMAND...
{
	"${@:2}"
}

# The limit on threads does not apply to root.  Clients, whose names are no numbers, stay root's.
cl_as_user()
{
	need prlimit setpriv
	# shellcheck disable=SC2317
	cl_on_host()
	{
		if [ "$(id -u)" = 0 ] && [[ $1 = [0-9] ]]; then
			setpriv --reuid="${CL_USER:-65534}" --regid=65534 --clear-groups --inh-caps=-all "${@:2}"
		else
			"${@:2}"
		fi
	}
	mkdir "$T/bin"
	cp "$VS_BIN/veristore" "$T/bin/"
	PATH=$T/bin:$PATH
	chmod 777 "$T"
	cl_on_host 1 test -x "$T/bin/veristore" || skip "users cannot reach $T"
	CL_NO_MOUNT=1
}

cl_limit_threads()
{
	cl_on_host "$1" prlimit --pid "$(cl_pid "$1")" --nproc="${2:-$(ulimit -u)}": ||
		fail "cannot set the limit of node $1"
}

cl_launch() # ID OPTIONS
{
	local place=$T/m$1
	mkdir -p "$place" 2>/dev/null
	[ -z "${CL_NO_MOUNT:-}${VS_CLIENT:-}" ] || place=--no-mount
	cl_on_host "$1" timeout 120 veristore "$T/d$1" "$place" -o "$CL_OPTIONS,$2" \
		>"$T/start$1.err" 2>&1 </dev/null || fail "node $1 does not start: $(cat "$T/start$1.err")"
}

cl_start()
{
	cl_launch "$1" "node=$1,cluster=$CL_MEMBERS${2:+,$2}"
}

cl_join()
{
	cl_launch "$1" "node=$1@$(cl_addr "$1"),join=$(cl_addr "$(cl_leader)")${2:+,$2}"
}

cl_form()
{
	local i
	CL_COUNT=$1
	CL_MEMBERS=1@$(cl_addr 1)
	for i in $(seq 2 "$1"); do
		CL_MEMBERS=$CL_MEMBERS+$i@$(cl_addr "$i")
	done
	for i in $(seq "$1"); do
		cl_start "$i" "${2:-}"
	done
	cl_leader >/dev/null
	for i in $(seq "$1"); do
		[ -z "${VS_CLIENT:-}" ] || vs_mount_client "veristore://$(cl_addr "$i")" "$T/m$i" "$CL_OPTIONS,${2:-}"
	done
}

cl_pid()
{
	head -n1 "$T/d$1/veristore.pid" 2>/dev/null
}

cl_kill()
{
	local pid
	pid=$(cl_pid "$1")
	[ -n "$pid" ] || fail "node $1 has no pid file"
	kill -KILL "$pid" 2>/dev/null
	vs_wait 60 vs_gone "$pid" || fail "node $1 does not die"
}

cl_pause()
{
	kill -STOP "$(cl_pid "$1")"
}

cl_go()
{
	kill -CONT "$(cl_pid "$1")"
}

cl_admin()
{
	local id=$1
	shift
	veristore-admin -s "$T/d$id" "$@"
}

cl_number()
{
	cl_admin "$1" --timeout 5 status --json 2>/dev/null | sed -n "s/^ *\"$2\": \([0-9]*\),*\$/\1/p"
}

# the leader that more than half of the nodes name
cl_voted()
{
	local i
	for i in $(seq "$CL_COUNT"); do
		cl_number "$i" leader
	done | sort | uniq -c | awk -v n="$CL_COUNT" '$2 && 2 * $1 > n {print $2; found = 1} END {exit !found}'
}

cl_leader()
{
	vs_wait 120 cl_voted >"$T/leader" || fail "no node leads"
	tail -n1 "$T/leader"
}

cl_is_same()
{
	local i want
	want=$(cl_number "$1" applied_index)
	[ -n "$want" ] || return 1
	for i in "$@"; do
		[ "$(cl_number "$i" applied_index)" = "$want" ] || return 1
	done
}

cl_same()
{
	vs_wait 120 cl_is_same "$@" || fail "the nodes do not come to the same state"
}

cl_stop()
{
	local i pid pids=()
	for i; do
		pids+=("$(cl_pid "$i")")
	done
	kill -TERM "${pids[@]}" || fail "one of the nodes $* is not running"
	for pid in "${pids[@]}"; do
		vs_wait 60 vs_gone "$pid" || fail "one of the nodes $* does not stop"
	done
}

cl_refused()
{
	local status
	mkdir -p "$T/m$1" 2>/dev/null
	timeout 60 veristore "$T/d$1" "$T/m$1" -f -o "$CL_OPTIONS${2:+,$2}" >"$T/out" 2>&1 </dev/null
	status=$?
	if [ $status = 0 ] || [ $status = 124 ] || ! grep -qF -- "$3" "$T/out"; then
		fail "node $1 with '$2': status $status, expected '$3': $(cat "$T/out")"
	fi
}

cl_holds()
{
	vs_wait 60 cp "$T/m$1/$2" "$T/content" 2>"$T/out" || fail "node $1: $(tail -n1 "$T/out")"
	[ "$(cat "$T/content")" = "$3" ] || fail "node $1: $2 holds '$(cat "$T/content")', not '$3'"
}

cl_logged()
{
	vs_wait 90 grep -qF -- "$2" "$T/d$1/veristore.log" || fail "node $1 does not log '$2'"
}

cl_has_voters()
{
	[ "$(cl_admin "$1" member list 2>/dev/null | grep -cE ' (leader|follower) ')" = "$2" ]
}

cl_voters()
{
	vs_wait 90 cl_has_voters "$@" || fail "not $2 voters: $(cl_admin "$1" member list)"
}

cl_damage()
{
	: >"$T/d$1/veristore.log"
	perl -e 'open(my $f, "+<", $ARGV[0]) or die $!;
		for (my $at = 100; $at < -s $f; $at += 4096) {
			sysseek($f, $at, 0); sysread($f, my $byte, 1);
			sysseek($f, $at, 0); syswrite($f, ~$byte);
		}' "$T/d$1/$2" || fail "cannot damage $2"
}

cl_health_says() # DIRECTORY TEXT
{
	[[ $(veristore-admin -s "$1" health) == *"$2"* ]]
}

cl_await_health() # DIRECTORY TEXT
{
	vs_wait 120 cl_health_says "$@" || fail "no \"$2\": $(veristore-admin -s "$1" health)"
}
