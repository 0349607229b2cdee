"""The cases of gateway_versions_cluster.sh: IP TOP CASE..."""
import concurrent.futures
import errno
import http.client
import itertools
import os
import random
import signal
import subprocess
import sys
import time

from gateway_client import Client, etag_of, until
from gateway_versioning import WITH_LOCK, at, put, retain, set_versioning

IP, TOP = sys.argv[1:3]
WORKERS, ROUNDS = 4, 60
key = {"access_key": os.environ["AWS_ACCESS_KEY_ID"], "secret_key": os.environ["AWS_SECRET_ACCESS_KEY"]}
nodes = [Client(f"{IP}:{9000 + n}", key) for n in (1, 2, 3)]
pool = concurrent.futures.ThreadPoolExecutor(WORKERS + 3)


def attempt(request, *args, **options):
    """None: the outcome is unknown."""
    try:
        reply = request(*args, **options)
    except (OSError, http.client.HTTPException):
        return None
    return None if reply.status == 503 else reply


def settled(request, *args, **options):
    replies, each = [], itertools.cycle(nodes)
    until("a node answers", lambda: replies.append(attempt(request, next(each), *args, **options)) or replies[-1])
    return replies[-1]


def before_upgrade():
    settled(Client.__call__, "PUT", "/early").expect(200)
    assert b"feature level 6" in settled(set_versioning, "/early").expect(501).body


def enabling():
    """A bucket gets either a file or versioning, never both.  A put always succeeds."""
    def create(path):
        try:
            open(path, "x").close()
        except PermissionError:
            return False
        return True

    until("the upgrade is finished", lambda: settled(set_versioning, "/early").status == 200)
    for n in range(24):
        mount, b = f"{TOP}/m{2 + n % 3}", f"/race{n}"
        os.mkdir(mount + b)
        enabled = pool.submit(settled, set_versioning, b)
        if n % 4 == 3:
            data = os.urandom(1 + n * 100000)
            put(nodes[1], b + "/k", data)
            assert enabled.result().status in (200, 409) and nodes[2]("GET", b + "/k").body == data
            continue
        if n % 4 < 2:
            time.sleep(random.random() / 100)
        else:
            enabled.result()
        is_created = create(mount + b + "/k")
        assert enabled.result().status == (409 if is_created else 200)
        assert nodes[2].keys(b) == ["k"] * is_created
        try:
            assert os.listdir(mount + b) == ["k"]
        except OSError as error:
            assert error.errno == errno.EREMOTE and not is_created


def leader_dies():
    """Put, delete and get on one key are linearizable, and a retention never crosses a delete."""
    history, numbers, k = [], itertools.count(1), "/history/k"

    def record(kind, version, other, request, *args, **options):
        begin = time.monotonic_ns()
        try:
            reply = request(*args, **options)
        except ConnectionRefusedError:
            return None
        except (OSError, http.client.HTTPException):
            reply = None
        end = time.monotonic_ns() if reply and reply.status != 503 else 0
        assert not end or reply.status in (200, 204, 404, 412), (reply.status, reply.body)
        if kind == "get" and end:
            version = int(reply.body) if reply.status == 200 else 0
        if kind == "swap" and end and reply.status != 200:
            kind, version = "refused", 0
        if end or kind != "get":
            history.append(f"{begin} {end} {kind} {version} {other}\n")
        return reply if end else None

    def work(seed):
        """It deletes what it has added, so that few orders remain to be tried."""
        rnd = random.Random(seed)
        for n in range(ROUNDS):
            if seed == 0 and n == ROUNDS // 3:
                os.kill(int(os.environ["LEADER_PID"]), signal.SIGKILL)
            number, kind = next(numbers), rnd.choice(["put", "swap", "marker"])
            seen = record("get", 0, 0, rnd.choice(nodes), "GET", k)
            old = int(seen.body) if seen and seen.status == 200 else 0
            condition = {"if-match": etag_of(seen.body)} if old else {"if-none-match": "*"}
            request = ("DELETE", k) if kind == "marker" else ("PUT", k, b"%d" % number)
            reply = record(kind, number, old, rnd.choice(nodes), *request, headers=condition if kind == "swap" else {})
            record("get", 0, 0, rnd.choice(nodes), "GET", k)
            if reply and reply.status < 300:
                until("the version is deleted", lambda: record("delete", number, 0, at, rnd.choice(nodes), "DELETE", k,
                                                               reply.headers["x-amz-version-id"]))

    def lock_or_delete():
        for n in range(ROUNDS):
            path = f"/history/locked{n}"
            version = settled(Client.__call__, "PUT", path).expect(200).headers["x-amz-version-id"]
            locking = pool.submit(attempt, retain, nodes[n % 3], path, version, "COMPLIANCE", 86400)
            deleted = attempt(at, nodes[(n + 1) % 3], "DELETE", path, version)
            locked, status = locking.result(), settled(at, "GET", path, version).status
            assert not locked or locked.status == status, (locked.status, status)
            assert not deleted or (deleted.status, status) in ((204, 404), (403, 200)), (deleted.status, status)

    def is_linearizable(lines):
        return subprocess.run(["linear-key"], input="".join(lines), text=True).returncode == 0

    settled(Client.__call__, "PUT", "/history", headers=WITH_LOCK).expect(200)
    for job in [pool.submit(lock_or_delete)] + [pool.submit(work, seed) for seed in range(WORKERS)]:
        job.result()
    with open(f"{TOP}/history", "w") as f:
        f.writelines(history)
    assert len(history) > WORKERS * ROUNDS and is_linearizable(history)
    assert not is_linearizable(["1 2 put 1 0\n", "3 4 put 2 0\n", "5 6 get 1 0\n"])
    assert len(settled(Client.__call__, "GET", "/history", query={"versions": "", "prefix": "k"}).all("Key")) <= sum(
        line.split()[1] == "0" for line in history)


for case in sys.argv[3:]:
    globals()[case]()
