#!/bin/bash
# Run the built tests and count them.
#
#   run.sh [NAME...]    NAME: a folder (unit crash sim fuzz mount mount/tier), a program
#                       (test_base, unit/test_base), a glob of them, or a suite (short long ci)
#
# Environment: VARIANT (release), TEST_SECONDS per program (900; 3000 in the guest),
# JOBS (see default_jobs).
# Each test gets TMPDIR, a directory of its own, and VS_BIN, the directory of
# the programs.  A daemon a test starts must have its data directory below
# TMPDIR: that is how a later run cleans up after one that was killed (on a disk of
# tests/lib/power_loss_disk.h it ends with its mount).  cmocka
# tests count one by one, other programs as one each; exit 77 = skipped.
# With CI set, and in the guest of tests/guest/run.sh (VS_GUEST=1), a skipped test counts as failed.
#
# Every test is in the short suite and runs once, beside others, unless a comment in its source
# says otherwise:
#   test-suite: long        it belongs to `make test-long`, not to `make test`
#   test-suite: long, ci    the same, but .ci/run runs it too
#   test-schedule: slow     start it early, so that the run does not end waiting for it
#   test-schedule: alone    run it at the end, with no other test running
set -u
export LC_ALL=C TZ=UTC
umask 022
cd "$(dirname "$0")/.." || exit 1

build=$PWD/build/${VARIANT:=release}
limit=${TEST_SECONDS:-900}
top=${TMPDIR:-/tmp}
# Debian 13 keeps /tmp in memory, and the tests need a disk.
[ -n "${TMPDIR:-}" ] || [ "$(stat -f -c %T /tmp)" != tmpfs ] || top=/var/tmp
run=$top/veristore-test.$$

# A new mount namespace keeps a copy of every mount that it sees, and so keeps the daemons
# of other tests running.  Each test therefore gets its own.  It has an empty /dev/shm too,
# because libfaketime leaves files there that fail a later process with the same pid.
isolate=(unshare -m --propagation private sh -c 'mount -t tmpfs shm /dev/shm && exec "$@"' sh)
"${isolate[@]}" true 2>/dev/null || isolate=()

# The tests wait for about half of their time, unless a sanitizer slows them down.
default_jobs()
{
	local count=$(($(nproc) + 1))
	[ "$VARIANT" != release ] || count=$((2 * $(nproc)))
	[ -z "${VS_GUEST:-}" ] || count=1 # the timers of three idle clusters can occupy an emulator
	echo $((count < 8 ? count : 8))
}
jobs=${JOBS:-$(default_jobs)}

start_time() # of process $1; empty when there is none
{
	local s
	s=$(cat "/proc/$1/stat" 2>/dev/null) || return 0
	s=${s##*) }
	set -- $s
	echo "${20}"
}

kill_tree()
{
	local c
	for c in $(cat /proc/"$1"/task/*/children 2>/dev/null); do
		kill_tree "$c"
	done
	kill -TERM "$1" 2>/dev/null
}

# Take down mounts and daemons below directory $1, then the directory.
sweep()
{
	local pid dir
	# by their open files: a look into the directory could hang on a mount
	find /proc/[0-9]*/fd -lname "$1/*" 2>/dev/null | cut -d/ -f3 | uniq | while read -r pid; do
		case $(readlink "/proc/$pid/exe" 2>/dev/null) in
		*/veristore | */veristore' (deleted)') kill -KILL "$pid" ;;
		esac
	done
	awk '{print $2}' /proc/self/mounts | tac | while read -r dir; do
		dir=$(printf '%b' "$dir")
		case $dir in
		"$1"/*) fusermount3 -u -z "$dir" 2>/dev/null || umount -l "$dir" ;;
		esac
	done
	rm -rf --one-file-system "$1"
}

sweep_dead_runs()
{
	local d pid born
	for d in "$top"/veristore-test.*; do
		[ -d "$d" ] || continue
		[ -O "$d" ] || continue
		read -r pid born 2>/dev/null <"$d/run" || { pid=${d##*.}; born=; }
		[ "$(start_time "$pid")" = "${born:-}" ] && [ -n "$born" ] && continue
		[ -z "$born" ] && [ -d "/proc/$pid" ] && continue
		# the tests of a run that was killed may still be going
		cat "$d"/*.running 2>/dev/null | while read -r pid born; do
			[ "$(start_time "$pid")" = "$born" ] && kill_tree "$pid"
		done
		sweep "$d"
	done
}

# Every test as "folder/name".
all_tests()
{
	local f
	for f in "$build"/tests/{unit,crash,sim,fuzz}/*; do
		[ -x "$f" ] && [ -f "$f" ] || continue
		f=${f#"$build"/tests/}
		[ -e "tests/$f.c" ] && echo "$f"
	done
	for f in tests/mount/*/*.sh; do
		f=${f#tests/}
		echo "${f%.sh}"
	done
}

source_of() # TEST
{
	[[ $1 == mount/* ]] && echo "tests/$1.sh" || echo "tests/$1.c"
}

in_suite() # TEST NAME
{
	case $2 in
	long) grep -q 'test-suite: long' "$(source_of "$1")" ;;
	ci) grep -q 'test-suite: long, ci' "$(source_of "$1")" ;;
	short) ! in_suite "$1" long ;;
	*) false ;;
	esac
}

# select_tests NAME... <tests
select_tests()
{
	local t n
	while read -r t; do
		[ $# -gt 0 ] || echo "$t"
		for n; do
			# shellcheck disable=SC2053
			if [[ $t == $n || ${t##*/} == $n || $t == "$n"/* ]] || in_suite "$t" "$n"; then
				echo "$t"
				break
			fi
		done
	done
}

# Run test $1 with its output in $2; the exit status is the program's.
run_test()
{
	local t=$1 out=$2
	local -a cmd
	case $t in
	mount/*) cmd=(bash "tests/$t.sh") ;;
	fuzz/*) cmd=("$build/tests/$t" "tests/fuzz/corpus/${t#fuzz/fuzz_}") ;;
	*) cmd=("$build/tests/$t") ;;
	esac
	TMPDIR=$run/tmp/${t//\//.} VS_BIN=$build CMOCKA_MESSAGE_OUTPUT=TAP \
		ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1} \
		UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1} \
		TSAN_OPTIONS=${TSAN_OPTIONS:-halt_on_error=1:second_deadlock_stack=1} \
		timeout -k 10 "$limit" "${isolate[@]}" "${cmd[@]}" >"$out" 2>&1 </dev/null
}

# Print "passed failed skipped" from exit status $1 and output $2 of test $3.
count()
{
	awk -v rc="$1" -v tap="$(case $3 in unit/* | crash/* | sim/*) echo 1 ;; esac)" '
	tap && /^1\.\.[0-9]+$/ {plan += substr($0, 4)}
	tap && /^(not )?ok [0-9]+ # SKIP/ {s++; next} # the form depends on the version of cmocka
	tap && /^ok [0-9]+/ {p++}
	tap && /^not ok [0-9]+/ {f++}
	END {
		if (rc == 77 && !f && !p)
			s = s ? s : 1
		else if (plan && p + f + s < plan && rc == 0)
			f++ # ended in the middle of a group
		else if (rc != 0 && !f)
			f++
		else if (!plan && rc == 0)
			p = 1
		print p + 0, f + 0, s + 0
	}' "$2"
}

# Print what test $1 with output $2 has skipped, and why.  A cmocka test prints "skipped: REASON"
# first, and any other program ends with the reason.
skips()
{
	awk -v test="$1" '
	/^skipped: / {reason = substr($0, 10)}
	/^(not )?ok [0-9]+ # SKIP/ {cases[reason] = cases[reason] " " $NF; named = 1}
	/^(not )?ok [0-9]+/ {reason = ""}
	{last = $0}
	END {
		for (reason in cases)
			print "SKIP " test ": " reason " (" substr(cases[reason], 2) ")"
		if (!named)
			print "SKIP " test ": " last
	}' "$2"
}

# Print the selected tests whose schedule is $1: slow, alone, or "" for the others.
scheduled()
{
	local t file
	for t in "${tests[@]}"; do
		file=$(source_of "$t")
		[ "$(sed -nE '/test-schedule: (slow|alone)/ {s/.*: (slow|alone).*/\1/p; q}' "$file")" != "$1" ] ||
			echo "$t"
	done
}

# Run test $1, print its line, leave its counts in the results.
one()
{
	local t=$1 id=${1//\//.} rc began=$EPOCHREALTIME secs p f s word note=
	local out=$run/$id.out
	mkdir -p "$run/tmp/$id"
	local me=$BASHPID
	echo "$me $(start_time "$me")" >"$run/$id.running"
	run_test "$t" "$out"
	rc=$?
	secs=$(awk -v a="$began" -v b="$EPOCHREALTIME" 'BEGIN {printf "%.1f", b - a}')
	[ "$rc" = 124 ] || [ "$rc" = 137 ] && note=" (killed after $limit s)"
	read -r p f s <<<"$(count "$rc" "$out" "$t")"
	[ "$s" = 0 ] || skips "$t" "$out" >>"$run/skipped"
	if [ -n "${CI:-}${VS_GUEST:-}" ] && [ "$s" -gt 0 ]; then
		note=" ($s skipped, which CI and the guest do not allow)" f=$((f + s)) s=0
	fi
	word=PASS
	[ "$s" -gt 0 ] && [ "$p" = 0 ] && word=SKIP
	[ "$f" -gt 0 ] && word=FAIL && note="$note exit $rc"
	{
		flock 9
		echo "$word $t $secs$note"
		echo "$p $f $s" >>"$run/counts"
		if [ $word = FAIL ]; then
			sed 's/^/    /' "$out"
			# A log viewer may show only the end of a run.  The daemons' logs follow "--- ".
			echo "$word $t$note" >>"$run/bad"
			sed '/^--- /,$d; s/^/    /' "$out" | tail -n 20 >>"$run/bad"
		fi
	} 9>>"$run/lock"
	rm -f "$run/$id.running"
	sweep "$run/tmp/$id"
}

stop()
{
	trap - EXIT INT TERM HUP
	local p
	for p in $(jobs -pr) $(jobs -ps); do # the pid of a finished job may be another's by now
		kill_tree "$p"
	done
	sweep "$run"
	exit "$1"
}

sweep_dead_runs
mkdir -p "$run/tmp" || exit 1
echo "$$ $(start_time $$)" >"$run/run"
trap 'stop 130' INT TERM HUP
trap 'stop $?' EXIT

mapfile -t tests < <(all_tests | select_tests "$@")
unmatched=0
for name; do
	[ -z "$(printf '%s\n' "${tests[@]}" | select_tests "$name")" ] || continue
	echo "FAIL no test matches: $name" >>"$run/bad"
	unmatched=$((unmatched + 1))
done
: >"$run/counts"
for t in $(scheduled slow) $(scheduled ''); do
	while [ "$(jobs -pr | wc -l)" -ge "$jobs" ]; do
		wait -n
	done
	one "$t" &
done
wait
for t in $(scheduled alone); do
	one "$t" &
	wait
done

[ ! -f "$run/skipped" ] || sort "$run/skipped"
[ ! -f "$run/bad" ] || cat "$run/bad"
read -r p f s <<<"$(awk '{p += $1; f += $2; s += $3} END {print p + 0, f + 0, s + 0}' "$run/counts")"
[ "$(wc -l <"$run/counts")" = ${#tests[@]} ] || f=$((f + 1))
f=$((f + unmatched))
[ "$s" -gt 0 ] && skipped=", $s skipped" || skipped=
echo "$p passed, $f failed$skipped"
[ "$f" = 0 ] && [ ${#tests[@]} -gt 0 ]
