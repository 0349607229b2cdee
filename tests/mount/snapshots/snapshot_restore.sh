#!/bin/bash
# A restore keeps what it replaces (P1), and old versions give no privileges.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"

on_terminal() # DIRECTORY ANSWER ARGUMENTS
{
	env -C "$1" script -qec "veristore-admin -s $DATA snapshot restore $3" /dev/null <<<"$2"
}

vs_mount segment=8M
mkdir -p "$MNT/src" "$MNT/project/src"
vs_expect 0 '' vs_admin snapshot create monday
echo work >"$MNT/src/tuesday"

vs_expect 0 'would move 2 entries' vs_admin snapshot restore --dry-run monday src
vs_expect 4 'no such file' vs_admin snapshot restore --dry-run monday missing
vs_expect 1 'option of snapshot restore' vs_admin snapshot delete --dry-run monday
vs_expect 1 'replaces MOUNT/src' on_terminal "$MNT/project" no 'monday src'
vs_expect 1 'not confirmed' on_terminal / no 'monday /'
[ -e "$MNT/src/tuesday" ] || fail "a restore that did not run changed the tree"
vs_expect 0 'is in .recovered/' on_terminal "$MNT/project" yes 'monday src'
[ ! -e "$MNT/src/tuesday" ] || fail "nothing was restored"
[ "$(cat "$MNT"/.recovered/*/src/tuesday)" = work ] || fail "the replaced file is lost"
vs_expect 0 restored on_terminal "$MNT/project" no '--yes monday src'
vs_expect 0 restored on_terminal "$MNT" no 'monday src'
vs_expect 0 restored on_terminal "$MNT/project" no "monday $MNT/src"
! grep -q replaced "$T/out" || fail "it names a place for nothing: $(cat "$T/out")"
[ -z "$(find "$MNT/.recovered/" -empty)" ] || fail ".recovered has empty directories"

# The way to a replaced tree is no more open than the way to the original.
chmod 700 "$MNT/project"
touch "$MNT/project/src/later"
vs_expect 0 '' vs_admin snapshot restore monday project/src --json
[ "$(stat -c %a "$MNT/$(jq -r .recovered "$T/out")/project")" = 700 ] || fail "a parent's mode is lost"

privileges() # DIRECTORY
{
	(
		cd "$1" || exit
		find . -type f -perm /6000
		find . -type c -exec stat -c '%n %t:%T' {} + | grep -v ' 0:0$'
		getfattr -R -m security.capability . | sed -n 's/^# file: //p'
	) | sort | xargs
}
if [ "$(id -u)" = 0 ]; then
	mkdir -p "$MNT/bin/sub"
	touch "$MNT"/bin/{setuid,sub/setgid,capable,linked}
	chmod 4755 "$MNT"/bin/{setuid,linked}
	chmod 2755 "$MNT/bin/sub/setgid"
	ln "$MNT/bin/linked" "$MNT/live"
	setfattr -n security.capability -v 0x0100000200200000000000000000000000000000 "$MNT/bin/capable"
	mknod "$MNT/bin/null" c 1 3
	all='./linked ./null 1:3 ./setuid ./sub/setgid capable'
	[ "$(privileges "$MNT/bin")" = "$all" ] || fail "cannot set up: $(privileges "$MNT/bin")"
	vs_expect 0 '' vs_admin snapshot create programs
	vs_expect 0 '' vs_admin snapshot restore programs bin
	for old in .snapshots/programs .recovered; do
		[ -z "$(privileges "$MNT/$old")" ] || fail "$old has $(privileges "$MNT/$old")"
	done
	[ "$(privileges "$MNT/bin")" = "$all" ] || fail "restored only $(privileges "$MNT/bin")"
	[ -u "$MNT/live" ] || fail "a live hard link lost its set-uid bit"
fi
vs_unmount

as_user()
{
	setpriv --reuid 4242 --regid 4242 --clear-groups "$@"
}
if [ "$(id -u)" = 0 ]; then
	chmod 755 "$T"
	for row in 'all|0|0|' 'root|0|2|Permission denied' 'hidden|2|2|No such file'; do
		IFS='|' read -r option for_root for_user error <<<"$row"
		vs_mount "old-versions=$option"
		for old in .snapshots/monday .recovered/.; do
			vs_expect "$for_root" '' env -C "$MNT" ls "$old"
			(cd "$MNT" && vs_expect "$for_user" "$error" as_user ls "$old") || exit 1
		done
		vs_expect 0 restored vs_admin snapshot restore monday src
		vs_unmount
	done
fi
vs_expect 0 clean veristore-admin fsck "$DATA"

# Programs on another node keep creating files in a tree that the snapshot lacks.
create_until_refused() # DIRECTORY LIST
{
	local i=0
	cd "$1" || return
	while echo $i >"file$i"; do
		echo "file$i" >>"$2"
		i=$((i + 1))
	done
}
cl_form 3
mkdir "$T/m1/top"
vs_wait 60 cl_admin 1 snapshot create empty >"$T/out" 2>&1 || fail "no snapshot: $(cat "$T/out")"
mkdir -p "$T/m1/top/tree/sub/deep"
for dir in . sub/deep; do
	create_until_refused "$T/m2/top/tree/$dir" "$T/closed${dir#*/}" 2>>"$T/writers.err" &
	writers+=($!)
	vs_wait 60 test -s "$T/closed${dir#*/}" || fail "the writer does not start"
done
vs_expect 0 restored cl_admin 3 snapshot restore empty top
for writer in "${writers[@]}"; do
	vs_wait 60 vs_gone "$writer" || fail "a program still creates files in the replaced tree"
done
for dir in . sub/deep; do
	(cd "$T"/m1/.recovered/*/top/tree/"$dir" && xargs cat) <"$T/closed${dir#*/}" >"$T/out" ||
		fail "closed files are lost in $dir"
	[ "$(wc -l <"$T/out")" = "$(wc -l <"$T/closed${dir#*/}")" ] || fail "closed files are empty"
done

# Of a large tree, only the files that differ or are open on any mount are replaced.
inodes()
{
	(cd "$T/m1/large" && stat -c '%n %i' -- *)
}
mkdir "$T/m1/large"
seq 300 | split -l 1 -a 3 -d - "$T/m1/large/"
vs_expect 0 '' cl_admin 1 snapshot create large
inodes >"$T/inodes"
atime=$(stat -c %x "$T/m1/large/000")
cat "$T/m2/large/000" >/dev/null
echo changed >"$T/m1/large/001"
exec 8>>"$T/m2/large/100" 9>>"$T/m3/large/299"
vs_expect 0 'would move 3 entries' cl_admin 3 snapshot restore --dry-run large large
vs_expect 0 '301 entries' cl_admin 3 snapshot restore large large
! echo late >&8 2>/dev/null && ! echo late >&9 2>/dev/null || fail "a program writes to a restored file"
exec 8>&- 9>&-
[ "$(inodes | grep -vFxf "$T/inodes" | cut -d' ' -f1 | xargs)" = '001 100 299' ] || fail "other files were replaced"
[ "$(stat -c %x "$T/m2/large/000")" = "$atime" ] || fail "an access time was not restored"
diff -r "$T/m2/large" "$T/m2/.snapshots/large/large" || fail "the tree differs from its snapshot"
