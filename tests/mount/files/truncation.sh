#!/bin/bash
# V28, V30 and truncating opens on a single node, whose daemon reaches the kernel's inode by its file
# handle, by the hidden name, or not at all.
. "$(dirname "$0")/../lib.sh"

need setpriv
unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

check() # NAME CASES stays|moves COMMAND THAT STARTS THE DAEMON...
{
	local case mount=$T/$1.$3/mount
	mkdir -p "$T/$1.stays/mount" "$T/$1.data"
	"${@:4}" veristore "$T/$1.data" "$T/$1.stays/mount" -f >"$T/$1.err" 2>&1 </dev/null &
	vs_wait 120 mountpoint -q "$T/$1.stays/mount" || fail "the daemon does not start"
	[ "$3" = stays ] || mv "$T/$1.stays" "$T/$1.moves"
	for case in $2; do
		python3 "$SRC/tests/mount/client/client_sharing.py" "$mount" "$mount" 0 "$case" || fail "by $1"
	done
	vs_wait 60 fusermount3 -u "$mount" || fail "cannot unmount"
	wait $! || fail "the daemon exits with $?"
}

emptied=a_log_that_is_emptied_has_only_later_lines
all="a_truncation_beside_several_readers_adds_no_zeros a_log_that_is_cut_shows_no_zeros $emptied
	emptying_a_log_reports_no_other_change a_direct_append_to_an_emptied_file_is_whole
	an_emptied_log_can_be_freed emptying_a_log_hides_no_acl"
unseen=(unshare --pid --fork --kill-child)
no_handles=(setpriv --bounding-set -dac_read_search)
check handle "$all" stays "${unseen[@]}"
check name "$all a_stat_misplaces_no_append_to_an_emptied_log" stays "${unseen[@]}" "${no_handles[@]}"
check none $emptied moves "${unseen[@]}" "${no_handles[@]}"
