# Three mounts are one file system: a close on one node is seen by an open on
# another, a name is made by one only, names that move and go do so everywhere,
# what is open on one node stays readable when another removes it.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

cl_form 3 commit=3600 # so that an open new file stays invisible

# --- no waiting: what is closed here is there at once, new, replaced and longer
for n in $(seq 9); do
	i=$((n % 3 + 1)) j=$(((n + 1) % 3 + 1)) k=$(((n + 2) % 3 + 1))
	echo "$n" >"$T/m$i/now" || fail "write on node $i"
	[ "$(cat "$T/m$j/now")" = "$n" ] || fail "node $j reads something old"
	echo more >>"$T/m$k/now" || fail "append on node $k"
	[ "$(wc -l <"$T/m$i/now")" = 2 ] || fail "node $i does not see the longer file"
	[ "$(stat -c %s "$T/m$j/now")" = "$(stat -c %s "$T/m$k/now")" ] || fail "sizes differ"
done

# --- so it is for the admin tool
for n in $(seq 9); do
	i=$((n % 3 + 1)) j=$(((n + 1) % 3 + 1))
	cl_admin "$i" kv put key "$n" >/dev/null || fail "kv put on node $i"
	[ "$(cl_admin "$j" kv get key)" = "$n" ] || fail "kv get on node $j gives something old"
	echo "$n" >"$T/m$i/now"
	[ "$(cl_admin "$j" object get now)" = "$n" ] || fail "object get gives something old"
done

# --- F94: all append to one file at once, and no line is lost
for i in 1 2 3; do
	for n in $(seq 200); do
		echo "$i $n" >>"$T/m$i/log"
	done &
done
wait
for i in 1 2 3; do
	[ "$(sed -n "s/^$i //p" "$T/m1/log")" = "$(seq 200)" ] || fail "lines of node $i are lost"
done

# --- a file that is being made is visible, and its name is taken
# make FILE: write it and close it when $T/close is there (a shell would close a copy at once)
make()
{
	perl -e '
		open(my $f, ">", $ARGV[0]) or die "open: $!";
		syswrite($f, "half\n") == 5 or die "write: $!";
		open(my $m, ">", "$ARGV[1]/made");
		select(undef, undef, undef, 0.05) while !-e "$ARGV[1]/close";
		close($f) or die "close: $!"' "$1" "$T"
}
make "$T/m1/new" &
maker=$!
vs_wait 60 test -e "$T/made" || fail "a file cannot be made"
[ -e "$T/m2/new" ] || fail "a file is not seen before its first close"
[ "$(ls "$T/m2" | grep new)" = new ] || fail "a file is not listed before its first close"
(set -C; echo other >"$T/m2/new") 2>/dev/null && fail "two nodes make the same new file"
touch "$T/close"
wait "$maker" || fail "close fails"
[ "$(cat "$T/m3/new")" = half ] || fail "the closed file is not seen"
rm "$T/close" "$T/made"
make "$T/m1/both" &
maker=$!
vs_wait 60 test -e "$T/made" || fail "a file cannot be made"
echo one >"$T/m2/both" || fail "open for writing fails while another node makes the file"
touch "$T/close"
wait "$maker" || fail "close of a file that two made fails"
[ -e "$T/m3/both" ] || fail "the file that two made is gone"

# --- of three that want the same name one has it
for n in $(seq 15); do
	for i in 1 2 3; do
		mkdir "$T/m$i/race$n" 2>/dev/null && echo "$n" >>"$T/won$i" &
	done
	wait
done
[ "$(cat "$T"/won? | sort -n | uniq | wc -l)" = 15 ] || fail "nobody made some directory"
[ "$(cat "$T"/won? | wc -l)" = 15 ] || fail "two nodes made the same directory"

# --- moving and removing from three sides at once: each name goes one way only
mkdir "$T/m1/a" "$T/m1/b"
for n in $(seq 15); do
	echo "$n" >"$T/m1/a/$n"
done
for n in $(seq 15); do
	mv "$T/m1/a/$n" "$T/m1/b/$n" 2>/dev/null && echo "$n" >>"$T/moved" &
	mv "$T/m2/a/$n" "$T/m2/b/other$n" 2>/dev/null && echo "$n" >>"$T/moved" &
	rm "$T/m3/a/$n" 2>/dev/null && echo "$n" >>"$T/removed" &
	wait
done
touch "$T/moved" "$T/removed"
[ -z "$(ls "$T/m1/a")" ] || fail "left behind: $(ls "$T/m1/a")"
[ "$(cat "$T/moved" "$T/removed" | wc -l)" = 15 ] || fail "a name went two ways"
[ "$(ls "$T/m2/b" | wc -l)" = "$(wc -l <"$T/moved")" ] || fail "moved names are missing"

# --- open here, removed or replaced there: it stays readable here, and goes in the end
# hold FILE TAG: read a byte, wait for $T/go.TAG, read the rest
hold()
{
	perl -e '
		my ($file, $t, $tag) = @ARGV;
		open(my $f, "<", $file) or die "open: $!";
		sysread($f, my $first, 1) == 1 or die "read: $!";
		open(my $m, ">", "$t/held.$tag");
		select(undef, undef, undef, 0.05) while !-e "$t/go.$tag";
		my $sum = 1;
		while (my $n = sysread($f, my $b, 65536) // die "read: $!") { $sum += $n }
		print "$sum\n"' "$1" "$T" "$2"
}
for n in 1 2 3; do
	head -c 3000000 /dev/zero >"$T/m1/big$n" || fail "cannot write"
done
hold "$T/m2/big1" a >"$T/read.a" & a=$!
hold "$T/m3/big2" b >"$T/read.b" & b=$!
vs_wait 60 test -e "$T/held.a" && vs_wait 60 test -e "$T/held.b" || fail "cannot open"
rm "$T/m1/big1" && mv "$T/m1/big3" "$T/m1/big2" || fail "rm or mv of what is open elsewhere"
# longer than a file without a name waits for others to say that they have it open
sleep 15
touch "$T/go.a" "$T/go.b"
wait "$a" && wait "$b" || fail "what was removed elsewhere cannot be read to its end"
[ "$(cat "$T/read.a" "$T/read.b" | tr '\n' ' ')" = '3000000 3000000 ' ] || fail "read too little"
all_named()
{
	[ "$(cl_number 1 inodes)" = "$(find "$T/m1" | wc -l)" ]
}
vs_wait 60 all_named || fail "removed files stay: $(cl_number 1 inodes) objects, $(find "$T/m1" | wc -l) names"
exit 0
