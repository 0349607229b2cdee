#!/bin/bash
# A rolling upgrade under load: the feature level rises only when every member supports it.
# test-schedule: slow
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

level_is()
{
	[ "$(cl_number "$1" feature_level)" = "$2" ]
}

write_until_stopped() # ID DIRECTORY
{
	local n=0
	until [ -e "$T/stop" ]; do
		n=$((n + 1))
		echo $n | tee "$T/m$1/$2/$n" >"$T/$2/$n" || return 1
	done
}

upgrade() # ID: while the next node writes
{
	local writer dir=load$1 other=$(($1 % 3 + 1))
	rm -f "$T/stop"
	mkdir "$T/$dir" "$T/m$other/$dir" || fail "cannot write"
	write_until_stopped $other "$dir" &
	writer=$!
	vs_wait 60 test -e "$T/$dir/10" || fail "the load does not start"
	cl_stop "$1"
	cl_start "$1"
	cl_holds "$1" "$dir/1" 1
	touch "$T/stop"
	wait $writer || fail "a write failed while node $1 was upgraded"
	diff -r "$T/$dir" "$T/m$1/$dir" || fail "node $1 lacks acknowledged writes"
}

cl_form 3 feature-level=1
upgrade 1
upgrade 2
level_is 1 1 || fail "the level rose while node 3 did not support it"
upgrade 3
for i in 1 2 3; do
	vs_wait 60 level_is $i 4 || fail "the level does not rise on node $i"
done

cl_stop 3
cl_refused 3 "node=3,cluster=$CL_MEMBERS,feature-level=1" 'feature level 4'
cl_refused 4 "node=4@$(cl_addr 4),join=$(cl_addr 1),feature-level=1" 'feature level'
[ "$(cl_number 1 nodes)" = 3 ] || fail "the refused node became a member"

# The hello of a node that speaks only protocol 2.
exec 3<>"/dev/tcp/$CL_IP/7001"
cat "$SRC/tests/fuzz/corpus/frame/hello-old" >&3
cl_logged 1 'stop all nodes, upgrade them'
