#!/bin/bash
# A client that mounts /PATH.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

refused() # PATH TEXT
{
	vs_expect 1 "$2" veristore "veristore://$(cl_addr 1)$1" "$MNT"
}

cl_form 1
all=$T/m1
mkdir -p "$all/top/sub, dir/inner" "$all/other" && echo secret >"$all/other/file" && ln -s top "$all/link" ||
	fail "cannot write"
dir="$all/top/sub, dir"
refused /none 'the directory /none does not exist'
refused /other/file 'is not a directory'
refused /link 'symbolic link'
refused /top/.. "must not contain '..'"
refused "/$(printf %0300d 0)" 'too long'

client_start a '1//top/./sub, dir/'
[ "$(ls -A "$T/a")" = inner ] || fail "the mount shows $(ls -A "$T/a")"
[ "$(stat -c %i "$T/a" "$T/a/inner" "$T/a/inner/..")" = "$(stat -c %i "$dir" "$dir/inner" "$dir")" ] ||
	fail "inode numbers differ from the member's"
[ "$(stat -c %d:%i "$T/a/..")" = "$(stat -c %d:%i "$T")" ] || fail ".. does not leave the mount"

# Requests that name the root as their second directory, and changes of the root itself.
echo one >"$T/a/inner/f" && mv "$T/a/inner/f" "$T/a/f" && ln "$T/a/f" "$T/a/g" && chmod 751 "$T/a" &&
	setfattr -n user.a -v b "$T/a" && mkdir "$T/a/.snapshots" && rmdir "$T/a/.snapshots" || fail "cannot write"
[ "$(cat "$dir"/{f,g}; stat -c %a "$dir" "$all")" = $'one\none\n751\n755' ] || fail "changes went elsewhere"
[ ! -e "$T/a/.recovered" ] && [ ! -e "$all/f" ] || fail "the two roots are confused"

# The kernel's cached root is recalled.
for n in {1..10}; do
	stat "$T/a" "$T/a/new$n" &>/dev/null
	touch "$dir/new$n" && chmod 7$((n % 8))5 "$dir" || fail "cannot write"
	[ -e "$T/a/new$n" ] && [ "$(stat -c %a "$T/a")" = 7$((n % 8))5 ] || fail "the client misses change $n"
done

# A process follows its directory, and the mount follows its root.
is_in()
{
	[ "$(readlink /proc/$$/cwd)" = "$1" ]
}
cd "$T/a/inner" || fail "cannot enter"
mv "$all/top" "$all/moved" && dir="$all/moved/sub, dir" && mv "$dir/inner" "$dir/renamed" || fail "cannot rename"
vs_wait 60 is_in "$T/a/renamed" || fail "the working directory is $(readlink /proc/$$/cwd)"
client_reports a restart-would-fail
mv "$dir/renamed" "$all/other/" && echo out >out && [ "$(cat "$all/other/renamed/out")" = out ] ||
	fail "a directory that was moved out of the mount is unusable"
cd /
[ ! -e "$T/a/renamed" ] || fail "a directory that was moved away is still there"

if [ "$(id -u)" = 0 ]; then
	mkdir -p "$dir/x/y"
	# The handles come from the member's mount, so the client's kernel has to climb to its root.
	vs_expect 0 "$T/a/x/y ESTALE" python3 - "$T/a" "$dir/x/y" "$all/other/renamed" <<'END'
import ctypes, errno, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
mount = os.open(sys.argv[1], os.O_RDONLY)
for path in sys.argv[2:]:
    handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
    assert libc.name_to_handle_at(-100, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    fd = libc.open_by_handle_at(mount, handle, os.O_RDONLY)
    print(os.readlink(f"/proc/self/fd/{fd}") if fd >= 0 else errno.errorcode[ctypes.get_errno()], end=" ")
END
fi

vs_wait 60 cl_admin 1 snapshot create before >"$T/snapshot.err" 2>&1 || fail "cannot take a snapshot"

# A restore leaves the directory in place, unless the snapshot lacks it.  That takes the mount to
# /.recovered, where nothing new may be written.
mkdir "$all/jobs" || fail "cannot write"
vs_expect 0 '' cl_admin 1 snapshot create empty
mkdir -p "$all/jobs/"{one,two} && echo first >"$all/jobs/one/log" || fail "cannot write"
vs_expect 0 '' cl_admin 1 snapshot create jobs
client_start job 1/jobs/one
client_start idle 1/jobs/two
echo undone >>"$T/job/log" || fail "cannot append"
vs_expect 0 .recovered cl_admin 1 snapshot restore --yes jobs /jobs
client_holds job log first
vs_expect 0 healthy client_admin job health
rm -r "$all"/.recovered/*
echo second >>"$T/job/log" || fail "cannot append"
vs_expect 0 .recovered cl_admin 1 snapshot restore --yes empty /jobs
vs_expect 1 Read-only tee -a "$T/job/log" </dev/null
vs_expect 1 Read-only tee "$T/job/new" </dev/null
vs_expect 1 Read-only chmod 600 "$T/job/log"
vs_expect 1 Read-only python3 -c 'import os, sys; os.truncate(sys.argv[1], 0)' "$T/job/log"
vs_expect 1 Read-only python3 -c 'import os, sys; os.setxattr(sys.argv[1], "user.a", b"")' "$T/job/log"
client_holds job log $'first\nsecond'
vs_wait 60 grep -q 'VS7007.*mount again' "$T/job.err" || fail "the replacement is not logged"
client_reports idle directory-replaced
client_stop idle
client_stop job
vs_expect 0 restored cl_admin 1 snapshot restore --yes jobs /jobs/one
client_start job 1/jobs/one
client_holds job log first
client_stop job
replaced=("$all"/.recovered/*/jobs/one)
client_start job "1${replaced[0]#"$all"}"
vs_expect 0 healthy client_admin job health
client_stop job

rm -r "$dir" || fail "cannot remove"
client_start old '1/.snapshots/before/moved/sub, dir'
client_holds old f one
vs_expect 1 Read-only touch "$T/old/new"
vs_expect 0 '' cl_admin 1 snapshot delete before
client_reports old directory-removed
grep -q 'VS7007.*removed' "$T/old.err" || fail "the removal is not logged"
client_stop old

# As with a bind mount, a removed root is empty for good.
mkdir "$dir"
vs_expect 1 'No such file' touch "$T/a/new"
[ "$(stat -c %h "$T/a")" = 0 ] && [ -z "$(ls -A "$T/a" 2>/dev/null)" ] || fail "the removed root is not empty"
client_reports a directory-removed
client_stop a
