#!/bin/bash
# tests/deps.sh lets sudo ask for a password at a terminal, and otherwise prints the command to run.
# It waits for another apt.  A plain make installs nothing.
#  Stand-ins play an ordinary user on a machine without any package.
. "$(dirname "$0")/../lib.sh"
need script python3 apt-get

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

stand_in sudo "echo \"\$*\" >>$T/calls"
deps 0 'installing: dpkg-dev' sh -c
grep -q 'apt-get .* install .* dpkg-dev' calls || fail "sudo without a password was not used"

# Only the goals that set the machine up run apt.
mkdir source
ln -s "$SRC"/{Makefile,tests,tools} source/
stand_in pkg-config "[ \"\$2\" != libzstd ]"
: >calls
vs_expect 2 'install --no-install-recommends libzstd-dev' env -u MAKEFLAGS DEPS= PATH="$T/bin:$PATH" make -C source
[ ! -s calls ] || fail "a plain make has run $(cat calls)"
for goal in run test; do
	rm -rf source/build
	: >calls
	vs_expect 2 'installing: ' env -u MAKEFLAGS DEPS= PATH="$T/bin:$PATH" make -C source $goal
	grep -q 'apt-get .* install .* libzstd-dev' calls || fail "make $goal has installed nothing"
done

# The real apt-get updates an empty list of sources, in a directory whose lock somebody else holds.
mkdir -p lists/partial none
cat >apt.conf <<END
Dir::Etc::SourceList "/dev/null";
Dir::Etc::SourceParts "$T/none";
Dir::Etc::Parts "$T/none";
Dir::State::Lists "$T/lists";
Dir::Cache "$T/none";
END
stand_in sudo "[ \"\$1\" = -n ] || \"\$@\""
stand_in apt-get "case \$* in *update) APT_CONFIG=$T/apt.conf $(command -v apt-get) \"\$@\" ;; esac; echo \"\$* = \$?\" | tee -a calls | grep -q '= 0' || exit 100"
python3 - <<'END' &
import fcntl, time
with open("lists/lock", "w") as lock:
    fcntl.lockf(lock, fcntl.LOCK_EX)
    open("locked", "w").close()
    while "update = 100" not in open("calls").read():
        time.sleep(0.05)
END
vs_wait 60 test -e locked || fail "the lock was not taken"
deps 0 'waiting for another apt' sh -c
wait $!
grep -q 'update = 0' calls || fail "the lists were not updated: $(cat calls)"
