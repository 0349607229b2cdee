#!/bin/bash
# V28 and truncating opens on a single node, whose daemon reaches the kernel's inode by only one of
# its two ways, or not at all.
. "$(dirname "$0")/lib.sh"

need setpriv
unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

check() # NAME CASES COMMAND THAT STARTS THE DAEMON...
{
	local case
	mkdir "$T/$1" "$T/$1.data"
	"${@:3}" veristore "$T/$1.data" "$T/$1" -f >"$T/$1.err" 2>&1 </dev/null &
	vs_wait 120 mountpoint -q "$T/$1" || fail "the daemon does not start"
	for case in $2; do
		python3 "$SRC/tests/mount/client_sharing.py" "$T/$1" "$T/$1" 0 "$case" || fail "by $1"
	done
	vs_wait 60 fusermount3 -u "$T/$1" || fail "cannot unmount"
	wait $! || fail "the daemon exits with $?"
}

emptied=a_log_that_is_emptied_has_only_later_lines
all="a_truncation_beside_several_readers_adds_no_zeros a_log_that_is_cut_stays_readable $emptied
	emptying_a_log_reports_no_other_change a_direct_append_to_an_emptied_file_is_whole"
check handle "$all a_stat_misplaces_no_append_to_an_emptied_log" unshare --pid --fork --kill-child
check descriptor "$all" setpriv --bounding-set -dac_read_search
check neither $emptied unshare --pid --fork --kill-child setpriv --bounding-set -dac_read_search
