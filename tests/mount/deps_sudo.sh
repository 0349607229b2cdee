#!/bin/bash
# tests/deps.sh lets sudo ask for a password at a terminal, and otherwise prints the command to run.
# Stand-ins play an ordinary user on a machine without any package.
. "$(dirname "$0")/lib.sh"
need script

stand_in() # PROGRAM SCRIPT
{
	printf '#!/bin/sh\n%s\n' "$2" >"$T/bin/$1" && chmod +x "$T/bin/$1"
}

deps() # STATUS TEXT RUNNER...
{
	rm -rf build
	: >calls
	vs_expect "$1" "$2" env DEPS= PATH="$T/bin:$PATH" SRC="$SRC" SHELL=/bin/sh "${@:3}" "sh \"\$SRC/tests/deps.sh\" deb"
}

cd "$T" && mkdir bin || exit 1
stand_in id 'echo 1000'
stand_in dpkg-query 'exit 1'
stand_in sudo "[ \$1 != -n ] && echo \"\$*\" >>calls && [ ! -e refuse ]"
advice='sudo apt-get install --no-install-recommends dpkg-dev'

deps 1 "$advice" sh -c
[ ! -s calls ] || fail "sudo asked without a terminal"

deps 0 'installing: dpkg-dev' script -qe /dev/null -c
grep -q 'apt-get .* install .* dpkg-dev' calls || fail "nothing was installed at a terminal"

touch refuse
deps 1 "$advice" script -qe /dev/null -c
[ "$(wc -l <calls)" = 1 ] || fail "sudo asked again after it had refused"

stand_in sudo "echo \"\$*\" >>calls"
deps 0 'installing: dpkg-dev' sh -c
grep -q 'apt-get .* install .* dpkg-dev' calls || fail "sudo without a password was not used"
