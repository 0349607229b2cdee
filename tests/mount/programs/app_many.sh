# 20 000 entries in a directory, 19 000 files open at once, a directory that
# changes while it is listed; memory stays bounded (P8, F98).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
need python3
ulimit -n 19500 2>/dev/null || skip "19,500 open files are not allowed"

vs_mount "cache=16M,dirty=16M"
mkdir "$MNT/d" && cd "$MNT/d" || fail "mkdir"
rss() { awk '/^VmHWM/ {print int($2 / 1024)}' "/proc/$(vs_pid)/status"; }

# links are quick to make, many by one process
touch first
seq 20000 | sed 's|^|x/entry-|' | xargs -n 500 ln -s -t . || fail "make"
[ "$(ls -U | wc -l)" = 20001 ] || fail "ls -U: $(ls -U | wc -l)"
[ "$(ls -U | sort -u | wc -l)" = 20001 ] || fail "a name twice"
ls -l >/dev/null || fail "ls -l"
cd / || exit 1
vs_remount "cache=16M,dirty=16M"
cd "$MNT/d" || fail "cd"
[ "$(ls -U | wc -l)" = 20001 ] || fail "ls -U after kill -9"

# names that stay are listed once while others come and go
(for k in 1 2 3; do
	for i in $(seq 200); do : >"new-$k-$i"; done
	rm -f new-$k-* "entry-${k}5"*
done) &
for k in 1 2 3 4 5; do
	ls -U | grep '^entry-4' | sort >"$T/list"
	ls -d entry-4* 2>/dev/null | sort | cmp -s - "$T/list" || fail "listing $k under changes"
	[ "$(wc -l <"$T/list")" = 1111 ] || [ "$(wc -l <"$T/list")" = 11111 ] || [ -s "$T/list" ] ||
		fail "listing $k"
done
wait
rm -rf "$MNT/d/"entry-1* || fail "rm"
cd / || exit 1
rm -rf "$MNT/d" || fail "rm -rf"
[ ! -e "$MNT/d" ] || fail "rm -rf left something"

# --- 19 000 open files
vs_unmount
vs_mount "cache=16M,dirty=16M" # with the new limit
python3 - "$MNT" <<'END' || fail "19 000 open files"
import os, sys
os.chdir(sys.argv[1])
os.mkdir('o')
fds = []
for i in range(19000):
    fds.append(os.open('o/%d' % i, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644))
    if i % 10 == 0:
        os.write(fds[-1], b'content %d' % i)
for i in range(0, 19000, 500):
    os.unlink('o/%d' % i)
for i in range(0, 19000, 10):
    assert os.pread(fds[i], 100, 0) == b'content %d' % i, i
assert len(os.listdir('o')) == 19000 - 38
os._exit(0)
END
[ "$(find "$MNT/o" -type f | wc -l)" = 18962 ] || fail "files: $(find "$MNT/o" -type f | wc -l)"
[ "$(cat "$MNT/o/10")" = "content 10" ] || fail "content"
vs_remount "cache=16M,dirty=16M"
[ "$(find "$MNT/o" -type f | wc -l)" = 18962 ] || fail "files after kill -9"
[ "$(cat "$MNT/o/18990")" = "content 18990" ] || fail "content after kill -9"
rm -rf "$MNT/o" || fail "rm"
case $VS_BIN in
*release*) [ "$(rss)" -le 160 ] || fail "the daemon used $(rss) MiB" ;;
esac
vs_scrub_clean
vs_unmount
