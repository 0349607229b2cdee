#!/bin/bash
# Break the code in one place at a time and see which test notices.
#
#   mutants.sh [NAME...]    mutations of tests/mutants.txt (all)
#   mutants.sh --check      only verify that each mutation applies and compiles
#
# Builds a copy of the sources in build/mutants with all mutations; VS_MUTANT enables one.
# Prints for each its name, the test that failed, the seed and the time.  The exit status is 1
# if a mutation survives or does not apply, or a test fails without one.
#
# Environment: MUTANT_SECONDS (60), which with five times a test's usual time is its limit; SEEDS
# (60) for the simulated node; TESTS, to run instead of those of the mutation's layer.
set -u
cd "$(dirname "$0")/.." || exit 1
list=$PWD/tests/mutants.txt
dir=$PWD/build/mutants
margin=${MUTANT_SECONDS:-60}
seeds=${SEEDS:-60}

engine='sim/test_fs_sim unit/test_store unit/test_log unit/test_record unit/test_superblock
	unit/test_tree crash/test_fail_io crash/test_flip unit/test_log_crash crash/test_random
	crash/test_full_disk crash/test_crash_enum'
store='sim/test_store_member sim/test_store_recover sim/test_store_clean'
consensus='unit/test_raft_parts sim/test_raft_faults sim/test_raft_faults_more
	sim/test_raft_faults_disk sim/test_raft_edges sim/test_raft_sim sim/test_raft_exhaust'
fs='unit/test_fs_states unit/test_fs_names unit/test_fs_data unit/test_fs_update
	unit/test_fs_shared sim/test_fs_sim unit/test_fs_mount'
group='sim/test_fs_scenario sim/test_fs_append sim/test_node sim/test_node_sick sim/test_node_space
	sim/test_fs_group'
client='sim/test_fs_client sim/test_fs_client_cache sim/test_fs_witness sim/test_fs_group'
tier='unit/test_tier_refusal unit/test_tier unit/test_tier_backup'
pages='crash/test_mount_pages crash/test_mount_coherence crash/test_mount_mapping'
retry='crash/test_shortage'
posix='unit/test_env_posix crash/test_mount_power_loss'

mapfile -t files < <(grep '^[a-z0-9_/]*\.[ch]$' "$list" | sort -u)

# Write the mutated files to $dir/src.
mutate()
{
	local f status=0
	for f in "${files[@]}"; do
		mkdir -p "$dir/src/${f%/*}"
		awk -v file="$f" '
		FNR == NR {
			if (/^#/ || $0 == "") next
			if (/^- /) old[n] = substr($0, 3)
			else if (/^\+ /) new[n] = substr($0, 3)
			else if (/^[a-z0-9_\/]+\.[ch]$/) {if ($0 == file) mine[n] = 1}
			else name[++n] = $1
			next
		}
		{line[FNR] = $0; last = FNR}
		END {
			for (k = 1; k <= n; k++) {
				if (!mine[k]) continue
				found = 0
				for (i = 1; i <= last; i++)
					if (index(line[i], old[k])) {found++; at = i}
				if (found != 1) {
					print name[k] ": its text is " found " times in " file > "/dev/stderr"
					bad = 1
					continue
				}
				gsub(/MUTANT/, "(vs_mutant() == " k ")", new[k])
				p = index(line[at], old[k])
				line[at] = substr(line[at], 1, p - 1) new[k] \
					substr(line[at], p + length(old[k]))
			}
			print "#include \"../mutant.h\""
			for (i = 1; i <= last; i++) print line[i]
			exit bad
		}' "$list" "$f" >"$dir/new.c" || status=1
		cmp -s "$dir/new.c" "$dir/src/$f" || cp "$dir/new.c" "$dir/src/$f"
	done
	cat >"$dir/mutant.h" <<-'END'
		#pragma once
		#include <stdlib.h>
		static inline int vs_mutant(void)
		{
			static int n = -1;
			const char *v = n < 0 ? getenv("VS_MUTANT") : NULL;
			if (n < 0)
				n = v ? (int)strtol(v, NULL, 10) : 0;
			return n;
		}
	END
	return $status
}

check()
{
	local source=$PWD
	dir=$(mktemp -d) || return 1
	trap 'rm -rf "$dir"' EXIT
	mutate && cd "$dir/src" || return 1
	# shellcheck disable=SC2046
	${CC:-gcc} -fsyntax-only -std=c11 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -I. -I"$source" \
		-Werror=implicit-function-declaration $(pkg-config --cflags fuse3) "${files[@]}"
}

build()
{
	mkdir -p "$dir/src"
	cp -a -u Makefile engine consensus fs tools tests "$dir/src/"
	mutate || return 1
	# shellcheck disable=SC2046,SC2086
	make -C "$dir/src" -j"$(nproc)" $([[ ${TESTS:-mount} != *mount* ]] || echo programs) \
		$(printf 'build/release/tests/%s\n' ${TESTS:-$engine $store $consensus $fs $group $client $tier $posix $pages $retry} |
			sort -u) >"$dir/build.log" 2>&1 ||
		{ tail -n 20 "$dir/build.log"; return 1; }
}

run_test() # TEST MUTATION SECONDS
{
	unset VS_SEEDS
	[ "$1" != sim/test_fs_sim ] || export VS_SEEDS=$seeds
	# A simulator stops at the first failure and does not shrink it.  Other tests have daemons to stop.
	[[ $1 == sim/* ]] && export VS_KEEP=1 CMOCKA_TEST_ABORT=1 || unset VS_KEEP CMOCKA_TEST_ABORT
	VS_MUTANT=$2 TMPDIR=$dir/tmp VS_BIN=$dir/src/build/release timeout -k 5 "$3" \
		"$dir/src/build/release/tests/$1" </dev/null
} >"$dir/test.log" 2>&1

declare -A limit

# A test that fails or times out without a mutation would seem to notice every one.
calibrate() # TEST
{
	local began=$SECONDS
	run_test "$1" 0 3600 || [ $? = 77 ] || {
		tail -n 20 "$dir/test.log"
		echo "$1 fails without a mutation"
		exit 1
	}
	limit[$1]=$((5 * (SECONDS - began) + margin))
}

# Set `by` to the first of the tests $2... that fails with mutation number $1.
notice()
{
	local t
	by=
	for t in "${@:2}"; do
		[ -n "${limit[$t]:-}" ] || calibrate "$t"
		run_test "$t" "$1" "${limit[$t]}"
		case $? in
		0 | 77) continue ;;
		124 | 137) by="$t (does not end)" ;;
		*) by=$t$(grep -m1 -aoE 'seed [0-9]+' "$dir/test.log" | sed 's/^/, /;q') ;;
		esac
		return
	done
}

if [ "${1:-}" = --check ]; then
	check
	exit
fi
for name; do
	grep -q "^$name " "$list" || { echo "no mutation is named $name" >&2; exit 1; }
done
build || exit 1
mkdir -p "$dir/tmp"
ulimit -c 0
n=0 done=0 survived=0
while read -r name file; do
	n=$((n + 1))
	[ $# = 0 ] || [[ " $* " == *" $name "* ]] || continue
	case $file:$name in
	engine/tier/*:group-*) tests="$tier $group" ;;
	*:group-* | *:lease-* | *:rename-*) tests=$group ;;
	*:client-*) tests=$client ;;
	*:pages-*) tests=$pages ;;
	*:edge-*) tests=$store ;;
	engine/base/env_retry.c:*) tests=$retry ;;
	engine/base/env_posix.c:*) tests=$posix ;;
	engine/*) tests=$engine ;;
	consensus/*) tests=$consensus ;;
	*) tests=$fs ;;
	esac
	began=$SECONDS
	# shellcheck disable=SC2086
	notice "$n" ${TESTS:-$tests}
	printf '%-22s %-40s %4d s\n' "$name" "${by:-NOBODY NOTICES}" $((SECONDS - began))
	done=$((done + 1))
	[ -n "$by" ] || survived=$((survived + 1))
done < <(awk '/^#/ || /^[-+] / || $0 == "" {next} /^[a-z0-9_\/]+\.[ch]$/ {print name, $0; next} {name = $1}' "$list")
echo "$done mutations, $survived not noticed"
[ "$survived" = 0 ]
