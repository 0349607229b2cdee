#!/bin/bash
# The programs of the last release, built once from the repository's history; sourced after lib.sh.
#
#   as_released COMMAND...   run COMMAND, which may be a function, with those programs

need git make flock

RELEASE=$(sed -n 's/^LAST_RELEASE=//p' "$SRC/.ci/run")
RELEASE_TREE=$SRC/build/released/$RELEASE

build_release()
{
	[ ! -e "$RELEASE_TREE/built" ] || return 0
	git -C "$SRC" archive "$RELEASE" | tar -x -C "$RELEASE_TREE" &&
		MAKEFLAGS='' make -C "$RELEASE_TREE" -j"$(nproc)" VARIANT=release \
			build/release/veristore build/release/veristore-admin &&
		touch "$RELEASE_TREE/built"
}

as_released()
{
	PATH=$RELEASE_TREE/build/release:$PATH "$@"
}

git -C "$SRC" cat-file -e "$RELEASE" 2>/dev/null || skip "the git history lacks release $RELEASE"
mkdir -p "$RELEASE_TREE"
{ flock 9 && build_release; } 9<"$RELEASE_TREE" >"$T/release.err" 2>&1 || fail "cannot build release $RELEASE"
rm "$T/release.err"
