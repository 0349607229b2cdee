# F96: a node takes a whole copy of the others' state while its mount is in use.  The
# working directory, open files, what is not committed yet and locks all stay.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 3
cl_admin 1 transfer-leader 1 >/dev/null || fail "node 1 does not lead"
seq 2000000 >"$T/lines"
mkdir "$T/m1/dir" && cp "$T/lines" "$T/m1/dir/" || fail "cannot write"

perl -e '
	my ($dir, $t) = @ARGV;
	chdir($dir) or die "chdir: $!";
	open(my $in, "<", "lines") or die "open: $!";
	open(my $out, ">", "copy") or die "open: $!";
	flock($in, 2) or die "flock: $!";
	sysread($in, my $b, 3000000) or die "read: $!";
	syswrite($out, $b) or die "write: $!";
	open(my $m, ">", "$t/half");
	-e "lines" or die "stat: $!" until -e "$t/go";
	syswrite($out, $b) or die "write: $!" while sysread($in, $b, 65536) // die "read: $!";
	close($out) or die "close: $!"' "$T/m3/dir" "$T" 2>"$T/user.err" &
user=$!
vs_wait 60 test -e "$T/half" || fail "the user does not get half-way"

# until the leader's log has lost its beginning a rebuild gets entries, not a copy
copied()
{
	cl_admin 1 snapshot >/dev/null && cl_admin 3 rebuild >/dev/null 2>&1
	vs_wait 5 grep -q 'takes the place of the store' "$T/d3/veristore.log"
}
vs_wait 120 copied || fail "node 3 gets no copy"
cmp "$T/lines" "$T/m3/dir/lines" || fail "node 3 has another file"
flock -n "$T/m1/dir/lines" true && fail "the lock is gone"
touch "$T/go"
wait "$user" || fail "the user noticed"
cmp "$T/lines" "$T/m2/dir/copy" || fail "what was written across the copy differs"

# Calls that are under way when a rebuild begins finish first.
for writer in 1 2 3; do
	(until [ -e "$T/stop" ]; do cp "$SELF" "$T/m3/dir/busy$writer" || exit 1; done) &
	writers+=($!)
done
vs_wait 60 test -e "$T/m3/dir/busy3" || fail "the writers do not start"
rebuilds=$(grep -c 'rebuilding this node' "$T/d3/veristore.log")
has_rebuilt()
{
	[ "$(grep -c 'rebuilding this node' "$T/d3/veristore.log")" -gt "$rebuilds" ]
}
vs_wait 60 cl_admin 3 health >/dev/null || fail "node 3 has not caught up"
vs_expect 0 '' cl_admin 3 rebuild
vs_wait 60 has_rebuilt || fail "node 3 does not rebuild"
touch "$T/stop"
for writer in "${writers[@]}"; do
	wait "$writer" || fail "a write failed during the rebuild"
done
