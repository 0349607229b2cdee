# Locks hold across nodes: flock and fcntl, waiting for them, who holds them,
# a counter that all nodes count up, and a node that dies with a lock.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# posix FILE COMMAND TYPE: fcntl(2) on bytes 10..19; prints the type that F_GETLK answers
posix()
{
	timeout 100 perl -e '
		use Fcntl;
		my ($file, $what, $type) = @ARGV;
		my %t = (r => F_RDLCK, w => F_WRLCK, u => F_UNLCK);
		my %c = (get => F_GETLK, set => F_SETLK, wait => F_SETLKW, hold => F_SETLK);
		open(my $f, "+<", $file) or die "open: $!";
		my $l = pack("s s x4 q q i x4", $t{$type}, 0, 10, 10, 0);
		fcntl($f, $c{$what}, $l) or exit($!{EAGAIN} || $!{EACCES} ? 3 : 4);
		my ($got) = unpack("s", $l);
		print $got == F_UNLCK ? "free\n" : $got == F_WRLCK ? "write\n" : "read\n";
		if ($what eq "hold") {
			$| = 1;
			print "held\n";
			sleep 1 while !-e "$file.release";
		}' "$@"
}

refused()
{
	! flock -n "$1" true
}

cl_form 3
touch "$T/m1/f" "$T/m1/count" || fail "cannot write"

# --- flock: held on one node, refused on the others, had by who waits
flock "$T/m1/f" sh -c "echo >'$T/held'; while [ ! -e '$T/release' ]; do sleep 0.1; done" &
vs_wait 60 test -e "$T/held" || fail "no lock"
refused "$T/m2/f" || fail "two nodes have the lock"
refused "$T/m3/f" || fail "two nodes have the lock"
flock -n -s "$T/m3/f" true && fail "a reader beside a writer"
timeout 100 flock "$T/m2/f" sh -c "[ -e '$T/release' ] && echo >'$T/second'" &
waiting=$!
touch "$T/release"
wait "$waiting" || fail "who waited does not get the lock"
[ -e "$T/second" ] || fail "the lock was not waited for"
flock -s "$T/m1/f" flock -n -s "$T/m2/f" true || fail "two readers"

# --- who waits can be interrupted
flock "$T/m1/f" timeout -s INT 2 flock "$T/m2/f" true
[ $? = 124 ] || fail "waiting for a lock cannot be interrupted"

# --- fcntl: ranges, who asks, close gives up
posix "$T/m1/f" hold w >"$T/posix" &
holder=$!
vs_wait 60 grep -q held "$T/posix" || fail "no fcntl lock"
[ "$(posix "$T/m2/f" get w)" = write ] || fail "F_GETLK does not see the lock of another node"
posix "$T/m2/f" set r >/dev/null
[ $? = 3 ] || fail "F_SETLK gets what another node has"
posix "$T/m3/f" wait w >"$T/got" &
waiting=$!
touch "$T/m1/f.release"
wait "$waiting" || fail "F_SETLKW does not get the lock"
wait "$holder"
[ "$(posix "$T/m2/f" get w)" = free ] || fail "close does not give up the lock"

# --- what the last holder wrote is what the next one reads
count()
{
	local i
	for i in $(seq 8); do
		flock "$T/m$1/lock" sh -c "n=\$(cat '$T/m$1/count'); echo \$((n + 1)) >'$T/m$1/count'" ||
			return 1
	done
}
echo 0 >"$T/m1/count"
touch "$T/m1/lock"
count 1 & a=$!
count 2 & b=$!
count 3 & c=$!
wait "$a" && wait "$b" && wait "$c" || fail "counting fails"
[ "$(cat "$T/m2/count")" = 24 ] || fail "counted to $(cat "$T/m2/count"), not to 24"

# --- a node dies with a lock: others have it when its lease is over
flock "$T/m3/f" sh -c "echo >'$T/held3'; exec sleep 600" &
dead=$!
vs_wait 60 test -e "$T/held3" || fail "no lock on node 3"
refused "$T/m1/f" || fail "two nodes have the lock"
cl_kill 3
timeout 200 flock "$T/m1/f" true || fail "the lock of a dead node stays"
kill "$dead" 2>/dev/null
exit 0
