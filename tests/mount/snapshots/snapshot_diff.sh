#!/bin/bash
# snapshot diff finds what a comparison of all files finds, and does not look at the others.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need python3 jq

lookups()
{
	vs_admin status --json | jq .cache_hits
}

vs_mount segment=4M,durability=fsync
python3 - "$MNT" <<'P' || fail "a difference is wrong"
import itertools, os, random, shutil, stat, subprocess, sys
os.chdir(sys.argv[1])
random.seed(1)

def admin(*words):
    return subprocess.check_output(["veristore-admin", "-s", ".", "snapshot", *words], text=True)

def tree(root):
    found = {}
    for top, dirs, files in os.walk(root):
        for path in (os.path.join(top, name) for name in dirs + files):
            s = os.lstat(path)
            content = stat.S_ISREG(s.st_mode) and (s.st_mtime_ns, open(path, "rb").read())
            found[os.path.relpath(path, root)] = (s.st_mode, content)
    return found

def change():
    paths = sorted(tree("."))
    dirs = [p for p in paths if os.path.isdir(p)]
    new = os.path.join(random.choice(dirs + ["."]), random.choice("abcdefgh"))
    old = random.choice(paths + ["a"])
    actions = [lambda: os.mkdir(new), lambda: os.mkdir(new), lambda: open(new, "a").write("x"),
               lambda: open(new, "a").write("x"), lambda: open(old, "a").write("more"),
               lambda: os.rename(old, new), lambda: os.link(old, new), lambda: os.unlink(old),
               lambda: os.chmod(old, random.choice([0o700, 0o755])),
               lambda: old.count("/") > 1 and shutil.rmtree(old)]
    try:
        random.choice(actions)()
    except OSError:
        pass  # the action does not fit that name

names = []
for count in (150, 1, 1, 3, 10, 1, 30, 2):
    names.append(f"s{len(names)}")
    for _ in range(count):
        change()
    admin("create", names[-1])
admin("delete", names.pop(3))
for _ in range(10):
    change()
trees = {name: tree(f".snapshots/{name}") for name in names} | {None: tree(".")}
for a, b in itertools.product(names, trees):
    old, new = trees[a], trees[b]
    expected = {("added" if p not in old else "removed" if p not in new else "changed", p)
                for p in old | new if old.get(p) != new.get(p)}
    lines = admin("diff", a, *([b] if b else [])).splitlines()
    assert sorted(tuple(line.split()) for line in lines) == sorted(expected), (a, b, lines, expected)
P

mkdir "$MNT/many"
(cd "$MNT/many" && touch {1..2000}) || fail "cannot create the files"
vs_expect 0 '' vs_admin snapshot create filled
echo more >>"$MNT/many/1000"
before=$(lookups)
[ "$(vs_admin snapshot diff filled)" = 'changed many/1000' ] || fail "wrong difference"
[ $(($(lookups) - before)) -lt 400 ] || fail "$(($(lookups) - before)) lookups for one change"
