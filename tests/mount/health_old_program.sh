#!/bin/bash
# Health notices that an older release was installed over the running program.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_release.sh"

built=$(command -v veristore)
mkdir "$T/bin"
install "$built" "$T/bin"
PATH=$T/bin:$PATH
for options in segment=4M segment=4M,supervise; do
	vs_mount $options
	install "$RELEASE_TREE/build/release/veristore" "$T/bin"
	cl_await_health "$DATA" 'older release'
	install "$built" "$T/bin"
	cl_await_health "$DATA" healthy
	vs_unmount
done
