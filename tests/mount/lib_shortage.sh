#!/bin/bash
# P8: a lack of descriptors, threads or memory is never taken for damage or a bad disk.  each_fails
# makes each allocation, open, read and thread of a command fail in turn.  The program then has to
# name the shortage, or have its usual result.  Sourced after lib_cluster.sh.

need cc
! grep -qa '__[at]san_init' "$(command -v veristore)" || skip "a sanitizer has its own allocator"
cd "$T" || exit 1
vs_expect 0 '' cc -D_GNU_SOURCE -O1 -shared -fPIC -o preload.so "$SRC/tests/mount/shortage_preload.c"

SHORTAGE='out of memory|cannot allocate memory|too many open files|thread'
BLAME='damage|lost|missing|checksum|malformed|device|check the disk|errors|forged|altered|unreadable'

has_files() # STORE
{
	local name
	for name in first second; do
		veristore-admin -s "$1" --key key object get $name - 2>>out | cmp -s $name - || return
	done
}

admin()
{
	LD_PRELOAD=$T/preload.so VS_FAIL_AT=$at veristore-admin "$@"
}

# The store `work` is a new copy of $DATA each time.
each_fails() # RESULT COMMAND...
{
	local at status
	for ((at = 1; ; at++)); do
		rm -rf work new*
		cp -a "$DATA" work
		"${@:2}" >out 2>&1
		status=$?
		if [ $status = 0 ]; then
			has_files "$1"
		else
			[ $status -lt 128 ] && grep -qiE "$SHORTAGE" out &&
				{ [[ $* != *--repair* ]] || has_files work; }
		fi && ! grep -v 'were damaged$' out | grep -qiE "$BLAME" ||
			fail "${*:2}: failure $at, status $status: $(cat out)"
		grep -q injected out || break
	done
	echo "${*:2}: $at failures"
	[ $at -gt 3 ] && [ $status = 0 ] || fail "${*:2}: $(cat out)"
}

# The second file is only in the log behind the checkpoint.
fill() # OPTIONS
{
	vs_mount "segment=256K,chunk=64K,$1"
	cp first "$MNT/"
	vs_unmount
	vs_expect 0 '' vs_admin --key key backup "$DATA.full"
	vs_mount "$1"
	cp second "$MNT/"
	vs_expect 0 '' vs_admin --key key backup --since "$DATA.full" "$DATA.more"
}

head -c 300K /dev/urandom >first
head -c 100K /dev/urandom >second
(umask 77 && od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >key)
