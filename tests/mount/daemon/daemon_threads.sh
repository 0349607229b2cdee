#!/bin/bash
# With too few threads the start names the cause, and with just enough health does.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need prlimit setpriv
[ "$(id -u)" = 0 ] || skip "only root can count threads under an unused user id"
mkdir "$T/few"
cp "$(command -v veristore)" "$T/few"
chmod a+x "$T"
cd "$T/few" || exit 1
for threads in $(seq 4 40); do
	# A daemon that has failed counts against its user until init has reaped it.
	user=$((3000000 + $$ * 64 + threads))
	chown -R $user .
	setpriv --reuid $user --regid $user --clear-groups prlimit --nproc="$threads" \
		./veristore data --no-mount -o "segment=1M,chunk=64K,node=1,cluster=1@$(cl_addr 2)" 2>err && break
	grep -q thread err || fail "with $threads threads: $(cat err)"
done
vs_wait 60 eval 'veristore-admin -s data health 2>&1 | tee out | grep -qx "degraded: this daemon lacks threads"' ||
	fail "with $threads threads: $(cat out)"
