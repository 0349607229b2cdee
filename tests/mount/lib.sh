# Helpers for the mount cases; sourced by each of them, first thing:
#
#   . "$(dirname "$0")/../lib.sh"
#
# It skips (exit 77) where FUSE cannot be mounted, makes a directory of its own
# ($T, below TMPDIR) with an empty $DATA (not there yet) and $MNT, and takes
# everything down again when the case ends, however it ends.
#
#   vs_mount [OPTIONS]       start a daemon in the background on $DATA and $MNT
#   vs_mount_fg [OPTIONS]    the same with -f (messages go to $T/daemon.err)
#   vs_kill                  kill -9 and wait until it is gone; the mount is stale
#   vs_unmount               unmount in order and wait until the daemon is gone
#   vs_remount [OPTIONS]     vs_kill, then vs_mount
#   vs_pid                   print the pid of the daemon
#   vs_mounted               whether a veristore is mounted on $MNT
#   vs_wait SECONDS CMD...   until CMD succeeds; fails when the time is over
#   vs_admin ARGS...         veristore-admin -s $DATA ARGS
#   vs_scrub_clean           fail unless scrub finds nothing
#   vs_unshare [--net]       restart the case in its own mount (and network) namespace; as root
#   vs_expect STATUS TEXT CMD...  CMD exits with STATUS and prints TEXT (kept in $T/out)
#   fail TEXT                end the case as failed
#   skip TEXT                end the case as skipped
#   need PROGRAM...          skip the case unless these are installed
#
# With VS_CLIENT=1, vs_mount starts a cluster of one without a mount, and mounts a client of it.
# vs_pid is then the client; vs_kill and vs_unmount end both.
#
# $SRC is the top of the source tree.  DATA and MNT may be changed by the case as
# long as they stay below $T.  Daemons are ended by the pid in DATA's
# veristore.pid, never by name.
set -u
export LC_ALL=C TZ=UTC
umask 022

skip()
{
	echo "$*"
	exit 77
}

need()
{
	local program
	for program; do
		command -v "$program" >/dev/null || skip "$program is not installed"
	done
}

fail()
{
	echo "FAIL: $*"
	echo "  at $(caller 0)"
	for f in "$T"/*.err "$T"/*/veristore.log; do
		[ -s "$f" ] && echo "--- $f" && tail -n 20 "$f"
	done
	exit 1
}

[ -e /dev/fuse ] || skip "no /dev/fuse here"
command -v fusermount3 >/dev/null || skip "no fusermount3 here (package fuse3)"
(: <>/dev/fuse) 2>/dev/null || skip "/dev/fuse cannot be opened: not permitted"

SRC=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
SELF=$(realpath -- "$0")
export PYTHONPATH=$SRC/tests/mount # the modules that several subjects share
VS_BIN=${VS_BIN:-$SRC/build/release}
[ -x "$VS_BIN/veristore" ] || skip "veristore was not built"
PATH=$VS_BIN:$PATH:/usr/sbin:$SRC/build # deps.sh puts promtool there

T=$(mktemp -d "${TMPDIR:-/tmp}/vs.XXXXXX") || exit 1
export VS_TEST_DIR=$T # marks the processes of this test for vs_cleanup
# a process that dies with the mount must not keep the directory busy
cd / || exit 1
DATA=$T/data
MNT=$T/mnt
mkdir "$MNT"

# A daemon that started on a full disk has no pid file.
vs_store_pid()
{
	head -n1 "$DATA/veristore.pid" 2>/dev/null | grep . ||
		vs_admin status --json 2>/dev/null | sed -n 's/^ *"pid": \([0-9]*\).*/\1/p'
}

vs_pid()
{
	if [ -n "${VS_CLIENT:-}" ]; then cat "$MNT.pid" 2>/dev/null; else vs_store_pid; fi
}

# The pid goes to MOUNTPOINT.pid and the log to MOUNTPOINT.err.  Options for a store are left out.
vs_mount_client() # SOURCE MOUNTPOINT OPTIONS [COMMAND THAT RUNS ON ITS HOST...]
{
	local own
	own=$(tr , '\n' <<<"$3" | grep -vE '^(node|cluster|join|segment|chunk|scrub|feature-level)=' | paste -sd,)
	"${@:4}" timeout 120 veristore "$1" "$2" -o "log=$2.err,$own" >"$T/start.err" 2>&1 </dev/null ||
		fail "the client on $2 does not start"
	"${@:4}" veristore-admin -s "$2" --timeout 60 status --json | sed -n 's/^ *"pid": \([0-9]*\).*/\1/p' >"$2.pid"
	[ -s "$2.pid" ] || fail "the client on $2 has no status"
}

vs_mount_through_client() # OPTIONS
{
	: "${VS_MEMBER:=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):7001}"
	timeout 60 veristore "$DATA" --no-mount -o "node=1,cluster=1@$VS_MEMBER,$1" >"$T/start.err" 2>&1 </dev/null ||
		fail "the member does not start"
	vs_mount_client "veristore://$VS_MEMBER" "$MNT" "$1"
}

vs_end_member() # SIGNAL
{
	local pid
	[ -n "${VS_CLIENT:-}" ] || return 0
	pid=$(vs_store_pid)
	kill "-$1" "$pid" && vs_wait 60 vs_gone "$pid" || fail "the member does not end"
}

vs_mounted()
{
	awk -v m="$MNT" '$5 == m && / - fuse\.veristore / {found = 1} END {exit !found}' \
		/proc/self/mountinfo
}

# The library's path.  faketime(1) fails if a killed process with its pid has left a semaphore.
vs_libfaketime()
{
	compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' | head -n 1
}

# vs_wait SECONDS CMD...
vs_wait()
{
	local end=$((SECONDS + $1))
	shift
	until "$@"; do
		[ "$SECONDS" -lt "$end" ] || return 1
		sleep 0.05
	done
}

# A zombie is gone too, since a container's init may never reap it.  But the main thread becomes
# one while other threads can still hold the process's files and locks.
vs_gone() # PID
{
	local status
	status=$(cat "/proc/$1/status" 2>/dev/null) || return 0
	[[ $status == *$'\nState:\t'[ZX]* && $status == *$'\nThreads:\t'[01]$'\n'* ]]
}

vs_mount()
{
	if [ -n "${VS_CLIENT:-}" ]; then
		vs_mount_through_client "${1:-}"
		return
	fi
	timeout 60 veristore "$DATA" "$MNT" ${1:+-o "$1"} >"$T/start.err" 2>&1 </dev/null ||
		fail "start failed: $(cat "$T/start.err")"
	vs_mounted || fail "started, but nothing is mounted"
}

vs_mount_fg()
{
	veristore "$DATA" "$MNT" -f ${1:+-o "$1"} >"$T/daemon.err" 2>&1 </dev/null &
	vs_wait 60 vs_mounted || fail "the mount did not come"
	vs_wait 60 timeout 5 stat "$MNT/." >/dev/null 2>&1 || fail "the mount does not answer"
}

vs_kill()
{
	local pid
	pid=$(vs_pid)
	[ -n "$pid" ] || fail "no pid file"
	kill -KILL "$pid" 2>/dev/null
	vs_wait 30 vs_gone "$pid" || fail "the daemon does not die"
	vs_end_member KILL
}

vs_unmount()
{
	local pid
	pid=$(vs_pid)
	vs_wait 60 fusermount3 -u "$MNT" 2>"$T/umount.err" ||
		fail "unmount failed: $(cat "$T/umount.err")"
	[ -z "$pid" ] || vs_wait 60 vs_gone "$pid" || fail "the daemon does not end after the unmount"
	vs_end_member TERM
}

vs_remount()
{
	vs_kill
	vs_mount "$@"
}

vs_admin()
{
	veristore-admin -s "$DATA" "$@"
}

vs_expect()
{
	local status
	"${@:3}" >"$T/out" 2>&1
	status=$?
	[ $status = "$1" ] || fail "${*:3}: status $status instead of $1: $(cat "$T/out")"
	[ -z "$2" ] || grep -qF -- "$2" "$T/out" || fail "${*:3}: no \"$2\" in: $(cat "$T/out")"
}

vs_scrub_clean()
{
	vs_admin scrub >"$T/scrub.out" 2>&1 || fail "scrub is not clean: $(cat "$T/scrub.out")"
}

# What the case mounts over /dev or /sbin is then seen by nobody else.
vs_unshare()
{
	if [ -n "${VS_UNSHARED:-}" ]; then
		[ "${1:-}" != --net ] || ip link set lo up || fail "cannot enable loopback"
		return 0
	fi
	[ "$(id -u)" = 0 ] || skip "creating namespaces needs root"
	unshare -m "$@" true 2>/dev/null || skip "cannot create namespaces"
	trap - EXIT
	rm -rf "$T"
	VS_UNSHARED=1 exec unshare -m "$@" --propagation private bash "$SELF"
}

# Everything of this case, found by pid files and by mount points below $T.
vs_cleanup()
{
	local rc=$? f pid m
	trap - EXIT INT TERM HUP
	# A member without a mount would outlive its data directory on another disk.
	[ -z "${VS_MEMBER:-}" ] || vs_store_pid >"$T/member.pid"
	find "$T" -xdev -name '*.pid' -type f 2>/dev/null | while read -r f; do
		pid=$(head -n1 "$f" | tr -cd 0-9)
		# The pid of a daemon that was killed may belong to another test's by now.
		grep -qsaF "$T" "/proc/${pid:-none}/cmdline" "/proc/${pid:-none}/environ" || continue
		# A supervisor would start another worker.
		if grep -qs veristore-supervision "/proc/${pid:-none}/maps"; then
			m=$(awk '/^PPid:/ {print $2}' "/proc/$pid/status")
			! grep -qs veristore-supervision "/proc/$m/maps" || pid=$m
		fi
		case $(readlink "/proc/${pid:-none}/exe" 2>/dev/null) in
		*/veristore | */veristore' (deleted)') kill -CONT "$pid" && kill -KILL "$pid" ;;
		esac
	done
	awk '{print $5}' /proc/self/mountinfo | tac | while read -r m; do
		m=$(printf '%b' "$m")
		case $m in
		"$T"/*) umount -l "$m" 2>/dev/null || fusermount3 -u -z "$m" 2>/dev/null ;;
		esac
	done
	for pid in $(jobs -pr) $(jobs -ps); do
		kill -KILL "$pid" 2>/dev/null
	done
	rm -rf --one-file-system "$T"
	exit $rc
}
trap vs_cleanup EXIT
trap 'exit 130' INT TERM HUP
