#!/bin/bash
# Status, metrics and top on a single node with more volumes than one admin frame can describe.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need jq promtool

COUNT=1200
PREFIX=$(printf 'v%.0s' {1..55})

vs_mount
for i in $(seq $COUNT); do
	vs_admin volume create "$PREFIX$i" --size 1M --files 2 >/dev/null || fail "cannot create volume $i"
	echo x >"$MNT/$PREFIX$i/file" || fail "cannot write to volume $i"
done
vs_admin metrics >"$T/metrics" || fail "metrics fails"
vs_expect 0 '' promtool check metrics <"$T/metrics"
for series in 'max_files{.*} 2' 'written_bytes_total{volume="v.*} 2'; do
	[ "$(grep -cx "veristore_volume_$series" "$T/metrics")" = $COUNT ] || fail "volumes lack $series"
done
vs_admin status --json | jq -e ".state == \"healthy\" and .volumes_nearly_full == $COUNT" >/dev/null ||
	fail "status: $(vs_admin status)"

while [ ! -e "$T/enough" ]; do cat "$MNT/$PREFIX$COUNT/file" >/dev/null; done &
vs_expect 0 "$PREFIX$COUNT" vs_admin top --count 3
: >"$T/enough"
wait $!
