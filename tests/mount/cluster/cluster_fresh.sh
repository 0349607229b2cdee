# A node catches up with the others when the kernel asks for attributes, and
# relies on that for names (fs/fuse/rawreq.c): so whatever a system call does with a
# name, the kernel must have asked for attributes in the same call.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

CALLS=20

asked()
{
	cl_admin 1 metrics | sed -n 's/^veristore_operation_duration_seconds_count{operation="getattr"} //p'
}

# asks CALL: the function CALL, with a number, makes one system call that asks
asks()
{
	local before after i
	before=$(asked)
	for i in $(seq $CALLS); do
		"$1" "$i" || fail "$1 $i fails"
	done
	after=$(asked)
	[ $((after - before)) -ge $CALLS ] ||
		fail "$1: $((after - before)) questions in $CALLS calls"
}

# Only what the shell does itself: a program would ask for more.
missing() { [ ! -e "none$1" ]; }
create() { : >"file$1"; }
open_it() { : <"file$1"; }
list() { set -- *; [ $# -ge $CALLS ]; }

cl_form 1 lease=0 # so that the kernel caches no attributes
mkdir "$T/m1/dir" && cd "$T/m1/dir" || fail "no directory"
for call in missing create open_it list; do
	asks $call
done

# Programs ask for more than the one call needs, but no call of theirs less.
make() { mkdir "dir$1"; }
link_it() { ln "file$1" "link$1"; }
move() { mv "link$1" "moved$1"; }
remove() { rm "moved$1"; }
remove_dir() { rmdir "dir$1"; }
for call in make link_it move remove remove_dir; do
	asks $call
done
exit 0
