#!/bin/bash
# An installed program that fails its check is not run again for each request.
. "$(dirname "$0")/../lib.sh"

children_faults()
{
	cut -d' ' -f11 "/proc/$(vs_pid)/stat"
}

mkdir "$T/bin"
ln -s "$VS_BIN/veristore" "$T/bin"
PATH=$T/bin:$PATH
vs_mount segment=4M
rm "$T/bin/veristore"
install /bin/false "$T/bin/veristore"
runs=0 began=$SECONDS
for _ in {1..8}; do
	before=$(children_faults)
	vs_expect 3 'the program file' vs_admin health
	[ "$(children_faults)" = "$before" ] || runs=$((runs + 1))
done
((runs >= 1 && runs <= 2 + (SECONDS - began) / 10)) || fail "it ran $runs times"
ln -sf "$VS_BIN/veristore" "$T/bin"
vs_expect 0 healthy vs_admin health
vs_unmount
