#!/bin/bash
# A node of an abandoned history does not splice its log into the one that copies have begun, even
# if kill -9 has left no checkpoint that shows the difference.
# test-suite: long, ci
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

crash() # ID...
{
	for n; do
		cl_kill "$n"
		fusermount3 -uz "$T/m$n"
	done
}

for copies in '1 2' '1 2 3'; do
	cl_form 3
	echo base >"$T/m1/base" || fail "cannot write"
	cl_same 1 2 3
	crash 1 2 3
	for n in $copies; do cp -a "$T/d$n" "$T/copy$n"; done
	for n in 1 2 3; do cl_start $n; done
	for n in 1 2 3 1 2 3; do vs_expect 0 '' cl_admin 1 transfer-leader $n; done
	mkdir "$T"/m3/old{1..60} || fail "cannot write"
	crash 1 2 3
	mv "$T/d3" "$T/abandoned"
	rm -r "$T"/d[12]
	for n in $copies; do
		mv "$T/copy$n" "$T/d$n"
		[ "$copies" = '1 2 3' ] || vs_expect 0 '' veristore-admin confirm-move "$T/d$n" --yes
		cl_start "$n"
	done
	for n in {1..10}; do echo "$n" >"$T/m1/new$n" || fail "the copies cannot write"; done
	# shellcheck disable=SC2086
	crash $copies
	rm -rf "$T/d3"
	mv "$T/abandoned" "$T/d3"
	for n in 3 1 2; do cl_start $n; done
	for n in {1..10}; do cl_holds 1 "new$n" "$n"; done
	for n in 1 2 3; do
		vs_gone "$(cl_pid $n)" || cl_kill $n
		fusermount3 -uz "$T/m$n"
		rm -r "$T/d$n"
	done
done

# Two moves give the abandoned history the later term.  Its node must not replace the copies.
cl_form 3
echo base >"$T/m1/base" || fail "cannot write"
cl_same 1 2 3
crash 1 2 3
for n in 1 2; do cp -a "$T/d$n" "$T/copy$n"; done
for move in 1 2; do
	for n in 1 2 3; do touch "$T/d$n"/veristore.stamp*; done
	for n in 1 2 3; do cl_start $n; done
	mkdir "$T/m3/old$move" || fail "cannot write"
	vs_expect 0 '' cl_admin 3 snapshot
	crash 1 2 3
done
for n in 1 2; do
	rm -r "$T/d$n"
	mv "$T/copy$n" "$T/d$n"
	vs_expect 0 '' veristore-admin confirm-move "$T/d$n" --yes
	cl_start $n
done
for n in 1 2; do echo new >"$T/m$n/new$n" || fail "the copies cannot write"; done
crash 1 2
for n in 3 1 2; do cl_start $n; done
for n in 1 2 3; do cl_await_health "$T/d$n" 'has another history'; done
vs_expect 3 '"other-history"' cl_admin 1 status --json
cl_holds 1 new2 new
echo later >"$T/m2/later" || fail "the copies have stopped"
