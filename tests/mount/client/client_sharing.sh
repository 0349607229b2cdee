#!/bin/bash
# Two clients share files.  The daemon of one cannot see its callers, as in a container.
# V16: nobody commits a change while another mount owns the file.
# V23: after an open or a lock, the kernel has the present pages and size.
# test-suite: long, ci
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

need strace
unshare --pid --fork true 2>/dev/null || skip "needs root, for a PID namespace"

share() # MOUNT MOUNT [PID CASE]
{
	mkdir -p "$T/$1/$1" || fail "cannot write"
	python3 "$SRC/tests/mount/client/client_sharing.py" "$T/$1/$1" "$T/$2/$1" "${@:3}" || fail "on $1 and $2"
}

cl_form 3
# A periodic save would show the readers an empty file if a writer stalls after its truncating open.
client_start seen1 1 commit=1h
client_start seen2 2 commit=1h
client_start_unseen unseen 1 commit=1h
share unseen seen2
mkdir "$T/moved"
mount --bind "$T/unseen" "$T/moved" && mount --make-private "$T/unseen" && mount -t tmpfs none "$T/unseen" ||
	fail "cannot cover the mount point"
share moved seen2 0 stores_behind_an_old_size_are_kept
umount "$T/unseen" "$T/moved" || fail "cannot uncover the mount point"
client_stop unseen

# A writer that waits for a silent owner holds up no reader on its own mount.
echo -n second >"$T/seen1/source"
for call in write copy fallocate; do
	echo old >"$T/seen1/owned"
	python3 - "$T" "$(client_field seen1 pid)" $call <<'END' || fail "$call beside a silent owner"
import os, pathlib, signal, sys, threading, time
owner = os.open(f"{sys.argv[1]}/seen1/owned", os.O_WRONLY | os.O_TRUNC)
os.write(owner, b"first ")
path = f"{sys.argv[1]}/seen2/owned"
source = os.open(f"{sys.argv[1]}/seen2/source", os.O_RDONLY)
fd = os.open(path, os.O_WRONLY | (os.O_APPEND if sys.argv[3] == "write" else 0))
change, added = {"write": (lambda: os.write(fd, b"second"), "second"),
                 "copy": (lambda: os.copy_file_range(source, fd, 6, 0, 6), "second"),
                 "fallocate": (lambda: os.posix_fallocate(fd, 0, 8), "\0\0")}[sys.argv[3]]
writer = threading.Thread(target=change)
os.kill(int(sys.argv[2]), signal.SIGSTOP)
try:
    # The other threads go on answering until one has taken the signal.
    while "State:\tT" not in pathlib.Path(f"/proc/{sys.argv[2]}/status").read_text():
        time.sleep(0.01)
    writer.start()
    time.sleep(0.5)
    reader = os.open(path, os.O_RDONLY)
    assert os.read(reader, 100) in (b"old\n", b"first ")
    assert writer.is_alive()
finally:
    os.kill(int(sys.argv[2]), signal.SIGCONT)
writer.join()
for descriptor in reader, fd, owner:
    os.close(descriptor)
assert open(path).read() == "first " + added
END
done

# V27: a mount gives up the stores of a mapping even while all its threads wait for another mount.
python3 - "$T" "$(client_field seen1 pid)" <<'END' || fail "a busy mount withholds stores"
import mmap, os, pathlib, signal, sys, threading, time
top, silent = sys.argv[1], int(sys.argv[2])
owned = [os.open(f"{top}/seen1/owned{n}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC) for n in range(80)]
files = [os.open(f"{top}/seen2/owned{n}", os.O_WRONLY | os.O_APPEND) for n in range(80)]
writers = [threading.Thread(target=os.write, args=(fd, b"x")) for fd in files]
pathlib.Path(top, "seen2/mapped").write_bytes(b"old")
with mmap.mmap(os.open(f"{top}/seen2/mapped", os.O_RDWR), 0) as pages:
    pages[:] = b"new"
os.kill(silent, signal.SIGSTOP)
try:
    while "State:\tT" not in pathlib.Path(f"/proc/{silent}/status").read_text():
        time.sleep(0.01)
    for writer in writers:
        writer.start()
    time.sleep(0.5)
    assert pathlib.Path(top, "m3/mapped").read_bytes() == b"new"
    assert all(writer.is_alive() for writer in writers)
finally:
    os.kill(silent, signal.SIGCONT)
for writer in writers:
    writer.join()
for fd in files + owned:
    os.close(fd)
assert all(pathlib.Path(top, f"m3/owned{n}").read_bytes() == b"x" for n in range(80))
END

python3 - "$T"/seen{1,1,2,2} <<'END' || fail "a reader under a lock file gets an old version"
import fcntl, os, pathlib, sys
for header in "", "count ":
    pathlib.Path(sys.argv[1], "counter").write_text(header + "0")
    workers = [(mount, os.open(f"{mount}/counter", os.O_RDONLY)) for mount in sys.argv[1:]]
    for expected, (mount, fd) in enumerate(workers * 3):
        with open(f"{mount}/counter.lock", "a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            assert int(os.pread(fd, 99, len(header))) == expected, (header, expected)
            pathlib.Path(mount, "counter").write_text(f"{header}{expected + 1}")
    for _, fd in workers:
        os.close(fd)
END

for case in a_write_waits_for_an_absent_mapping a_lock_waits_for_an_absent_mapping a_slow_drop_mixes_no_versions \
	an_overwrite_during_a_read_adds_no_zeros an_append_after_a_truncation_uncovers_no_zeros \
	a_truncating_open_waits_through_a_failover a_readers_page_keeps_stores_behind_the_old_end \
	a_fault_needs_no_refresh_for_its_page; do
	share seen1 seen2 "$(client_field seen1 pid)" $case
done

for case in a_signal_hides_no_deadlock unmapped_stores_show_during_a_failover mapped_stores_outlast_the_member; do
	member=$(client_field seen1 member)
	vs_expect 0 '' cl_admin "$member" transfer-leader "$(client_field seen2 member)"
	share seen1 seen2 "$(cl_pid "$member")" $case
done
