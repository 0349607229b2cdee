#!/bin/bash
# A commit removes the S3 metadata of the old content, however many extents it stores.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3

cat >"$T/items.py" <<'END'
import errno, os
def has(path, name):
    try:
        return bool(os.getxattr(path, name))
    except OSError as e:
        assert e.errno == errno.ENODATA, e
        return False
END
export PYTHONPATH=$T PYTHONDONTWRITEBYTECODE=1
cat >"$T/overwrite.py" <<'END'
import os, sys
from items import has
path, items, most_extents = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
for extents in range(1, most_extents + 1):
    with open(path, "w") as f:
        f.write("old")
    names = [f"user.s3.x-amz-meta-{n:0230}" for n in range(items)]
    for name in names:
        os.setxattr(path, name, b"old")
    fd = os.open(path, os.O_WRONLY | os.O_TRUNC)
    for n in range(extents):
        os.pwrite(fd, b"x" * 4096, n * 8192)
    os.close(fd)
    with open(path, "rb") as f:
        assert f.read() == bytes(4096).join([b"x" * 4096] * extents), f"{extents} extents differ"
    assert not any(has(path, name) for name in names), f"it outlasts {extents} extents"
END
cl_form 1 cache=4M
vs_expect 0 '' python3 "$T/overwrite.py" "$T/m1/file" 1 50

# The items that a writer sets, as cp -a does, replace more old ones than a transaction can remove.
vs_expect 0 '' python3 - "$T/m1/file" <<'END'
import os, sys
from items import has
path = sys.argv[1]
for n in range(100):
    os.setxattr(path, f"user.s3.x-amz-meta-{n}", b"old")
with open(path, "wb", buffering=0) as f:
    f.write(b"new")
    os.setxattr(f.fileno(), "user.s3.x-amz-meta-new", b"new")
names = [n for n in [*range(100), "new"] if has(path, f"user.s3.x-amz-meta-{n}")]
assert names == ["new"], f"it has {names}"
END

# Names that do not fit a transaction are hidden, and do not fail the commit.
vs_mount chunk=64K,segment=256K
vs_expect 0 '' python3 "$T/overwrite.py" "$MNT/file" 1200 1

# Nor do they keep the collector from freeing that file, and the later ones.
head -c 20M /dev/urandom >"$MNT/later"
rm "$MNT/file" "$MNT/later"
vs_expect 0 '' vs_admin gc
[ "$(vs_admin status --json | jq .live_bytes)" -lt $((1 << 20)) ] || fail "the data is not freed"
