#!/bin/bash
# make, rsync and git decide by times, sizes and lock files.  They must decide correctly right
# after another node's change, and while another node runs them too.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
for program in make cc rsync git; do
	command -v $program >/dev/null || skip "$program is missing"
done
unset MAKEFLAGS
export GIT_{AUTHOR,COMMITTER}_{NAME,EMAIL}=test GIT_CONFIG_GLOBAL=/dev/null

cl_form 3
cd "$T" || exit 1

# Edit, build and run on three different nodes.
mkdir m1/build
for n in 1 2 3 4; do
	edit=m$((n % 3 + 1))/build build=m$(((n + 1) % 3 + 1))/build run=m$(((n + 2) % 3 + 1))/build
	echo "int main(void) { return $n; }" >$edit/program.c
	make -s -C $build program || fail "make failed"
	make -sq -C $edit program || fail "the program is out of date on another node"
	$run/program
	[ $? = $n ] || fail "version $n of the program did not run"
done

mkdir -p tree/{a,b}
n=0
for how in --whole-file --no-whole-file --inplace; do
	n=$((n + 1))
	for file in tree/{a,b}/{1..8}; do
		seq $((n * 3000)) >"$file"
	done
	rm tree/a/$n
	rsync -a --delete $how tree/ m$n/copy || fail "rsync $how failed"
	for mount in m1 m2 m3; do
		left=$(rsync -acni --delete tree/ $mount/copy 2>&1)
		[ -z "$left" ] || fail "after rsync $how, $mount differs: $left"
	done
done

push() # NODE
{
	local n clone=m$1/clone$1
	git init -q -b "node$1" "$clone" || return
	for n in 1 2 3; do
		echo $n >"$clone/file$n"
		git -C "$clone" add . && git -C "$clone" commit -qm "$1.$n" &&
			git -C "$clone" push -q ../shared.git "node$1" || return
	done
}
git init -q --bare -b node1 m3/shared.git
push 1 &
push 2 || fail "git push failed on node 2"
wait $! || fail "git push failed on node 1"
git -C m3/shared.git gc -q || fail "git gc failed"
git -C m1/shared.git fsck --strict || fail "git fsck failed"
[ "$(git -C m2/shared.git rev-list --all --count)" = 6 ] || fail "commits are missing"
[ -z "$(git -C m2/clone1 status --porcelain)" ] || fail "git status reports a change"
echo 9 >m1/clone1/file1
[ "$(git -C m2/clone1 status --porcelain)" = " M file1" ] || fail "git status misses a change"
