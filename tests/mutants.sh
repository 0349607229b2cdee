#!/bin/bash
# Break the code in one place at a time and check that its test notices.
#
#   mutants.sh [NAME...]    mutations of tests/mutants.txt (all)
#   mutants.sh --check      only verify that each mutation applies and compiles
#
# Builds a copy of the sources in build/mutants with all mutations; VS_MUTANT enables one.
# Prints for each its name, the test that failed, the time and the first line of the failure.  The
# exit status is 1 if a mutation survives or does not apply, or a test fails without one.
#
# Environment: MUTANT_SECONDS (60), which with five times a test's usual time is its limit; SEEDS
# (60) for the simulated node; TESTS, to run instead of the test that the mutation names.
set -u
cd "$(dirname "$0")/.." || exit 1
list=$PWD/tests/mutants.txt
dir=$PWD/build/mutants
margin=${MUTANT_SECONDS:-60}
seeds=${SEEDS:-60}

mapfile -t files < <(grep '^[a-z0-9_/]*\.[ch]$' "$list" | sort -u)

# Write the mutated files to $dir/src.
mutate()
{
	local f status=0
	for f in "${files[@]}"; do
		mkdir -p "$dir/src/${f%/*}"
		awk -v file="$f" '
		FNR == NR {
			if (/^#/ || /^= / || $0 == "") next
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

# Print "NUMBER NAME TEST" for each mutation.
mutations()
{
	awk '/^#/ || /^[-+] / || $0 == "" || /^[a-z0-9_\/]+\.[ch]$/ {next}
	/^= / {test[n] = $2; next}
	{name[++n] = $1}
	END {for (k = 1; k <= n; k++) print k, name[k], test[k]}' "$list"
}

check()
{
	local source=$PWD name test
	while read -r _ name test; do
		[ -f "tests/$test.c" ] || [ -f "tests/$test.sh" ] ||
			{ echo "$name: there is no test '$test'" >&2; return 1; }
	done < <(mutations)
	dir=$(mktemp -d) || return 1
	trap 'rm -rf "$dir"' EXIT
	mutate && cd "$dir/src" || return 1
	# shellcheck disable=SC2046
	${CC:-gcc} -fsyntax-only -std=c11 -D_GNU_SOURCE -D_FILE_OFFSET_BITS=64 -I. -I"$source" \
		-Werror=implicit-function-declaration $(pkg-config --cflags fuse3) "${files[@]}"
}

build() # TEST...
{
	local goals=() test
	for test; do
		[ -f "tests/$test.sh" ] || goals+=("build/release/tests/$test")
	done
	[[ $* != *mount* ]] || goals+=(programs build/release/{old_kernel,late_size}.so)
	mkdir -p "$dir/src"
	cp -a -u Makefile engine consensus fs tools tests "$dir/src/"
	mutate || return 1
	make -C "$dir/src" -j"$(nproc)" "${goals[@]}" >"$dir/build.log" 2>&1 ||
		{ tail -n 20 "$dir/build.log"; return 1; }
}

# The runner ends the daemons that a test leaves behind when it is killed.
run_test() # TEST MUTATION SECONDS
(
	unset VS_SEEDS
	[ "$1" != sim/test_fs_sim ] || export VS_SEEDS=$seeds
	# Stop at the first failure, and do not shrink it.  A test of mounts may have a paused daemon to resume.
	[[ $1 == *mount* ]] || export VS_KEEP=1 CMOCKA_TEST_ABORT=1
	VS_MUTANT=$2 TEST_SECONDS=$3 VARIANT=release bash "$dir/src/tests/run.sh" "$1"
)

# A test that fails or times out without a mutation would seem to notice every one.
calibrate() # TEST
{
	local began=$SECONDS file=$dir/run/${1//\//.}
	if run_test "$1" 0 3600 >"$file.log" 2>&1; then
		echo $((5 * (SECONDS - began) + margin)) >"$file.limit"
	else
		tail -n 20 "$file.log"
		echo "$1 fails without a mutation"
	fi
}

# Print which of the tests is the first to fail with the mutation.
try() # NUMBER NAME TEST...
{
	local began=$SECONDS log=$dir/run/$2.log t by=
	for t in "${@:3}"; do
		run_test "$t" "$1" "$(<"$dir/run/${t//\//.}.limit")" >"$log" 2>&1
		grep -aq "^FAIL $t " "$log" || continue
		by=$t
		! grep -aq "^FAIL $t (killed after" "$log" || by="$t (does not end)"
		touch "$dir/run/$2.noticed"
		break
	done
	printf '%-28s %-40s %4d s%s\n' "$2" "${by:-NOT NOTICED}" $((SECONDS - began)) \
		"$(grep -a '^    ' "$log" | grep -avE -m 1 '^ *(ok |1\.\.|# ok )' | cut -c 3-120)"
}

in_parallel() # COMMAND...
{
	while [ "$(jobs -pr | wc -l)" -ge "$(nproc)" ]; do
		wait -n
	done
	"$@" &
}

if [ "${1:-}" = --check ]; then
	check
	exit
fi
for name; do
	grep -q "^$name " "$list" || { echo "no mutation is named $name" >&2; exit 1; }
done
mapfile -t chosen < <(mutations | awk -v names=" $* " -v tests="${TESTS:-}" \
	'names == "  " || index(names, " " $2 " ") {print $1, $2, tests ? tests : $3}')
mapfile -t tests < <(printf '%s\n' "${chosen[@]}" | cut -d' ' -f3- | xargs -n 1 | sort -u)
build "${tests[@]}" || exit 1
rm -rf "$dir/run" && mkdir "$dir/run" || exit 1
ulimit -c 0

for t in "${tests[@]}"; do
	in_parallel calibrate "$t"
done
wait
[ "$(find "$dir/run" -name '*.limit' | wc -l)" = ${#tests[@]} ] || exit 1

for row in "${chosen[@]}"; do
	# shellcheck disable=SC2086
	in_parallel try $row
done
wait
survived=$((${#chosen[@]} - $(find "$dir/run" -name '*.noticed' | wc -l)))
echo "${#chosen[@]} mutations, $survived not noticed"
[ "$survived" = 0 ]
