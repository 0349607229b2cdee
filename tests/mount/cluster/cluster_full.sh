# P7, F56: the disk of the leader, of a follower, of a majority, of all is full.  Writes
# fail with ENOSPC on every mount, nothing is lost, rm works, and service resumes.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

for i in 1 2 3; do
	mkdir "$T/d$i"
	mount -t tmpfs -o size=1G small "$T/d$i" 2>/dev/null || skip "no small disk can be mounted here"
done
CL_OPTIONS=segment=4M,cache=32M,dirty=32M
cl_form 3
head -c 700000 /dev/urandom >"$T/one"

# fill ID: copy through that mount until it fails; the names that were acknowledged
fill()
{
	local n
	for n in $(seq 1000); do
		cp "$T/one" "$T/m$1/new.$1" 2>"$T/cp$1.err" &&
			mv "$T/m$1/new.$1" "$T/m$1/$1.$n" 2>"$T/cp$1.err" || return 0
		echo "$1.$n"
	done
}

writes()
{
	head -c 20M /dev/zero 2>/dev/null >"$T/m$1/again" && rm "$T/m$1/again"
}

has_room()
{
	[ "$(df -m --output=avail "$T/m$1" | tail -n1)" -ge 40 ]
}

for small in 1 2 '2 3' '1 2 3'; do
	cl_admin 1 transfer-leader 1 >/dev/null || fail "node 1 does not lead"
	for i in $small; do
		size=$(($(df -m --output=used "$T/d$i" | tail -n1) + 64))
		mount -o remount,size=${size}M "$T/d$i" || fail "disk $i does not shrink"
	done
	for i in 1 2 3; do
		fill "$i" >"$T/good$i" &
	done
	wait
	[ "$(cat "$T"/good? | wc -l)" -ge 50 ] || fail "$small: full too early"
	for i in 1 2 3; do
		grep -q 'No space left' "$T/cp$i.err" || fail "$small: node $i does not say ENOSPC"
		for name in $(cat "$T"/good?); do
			cmp "$T/one" "$T/m$i/$name" || fail "$small: node $i lost $name"
		done
	done
	rm "$T/m2"/* || fail "$small: rm fails"
	vs_wait 120 has_room 3 || fail "$small: no room comes back: $(df "$T"/[dm]?)"
	vs_wait 120 writes 3 || fail "$small: service does not resume"
	for i in $small; do
		mount -o remount,size=1G "$T/d$i"
	done
done
cl_admin 1 --timeout 100 scrub >"$T/out" || fail "scrub: $(cat "$T/out")"
exit 0
