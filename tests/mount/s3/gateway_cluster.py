"""The cases of gateway_cluster.sh: IP TOP LEADER CASE..."""
import concurrent.futures
import contextlib
import ctypes
import email.utils
import errno
import glob
import http.client
import json
import itertools
import os
import signal
import socket
import subprocess
import sys
import threading
import time

import gateway_mappings
from gateway_client import Client, Reply, admin, etag_of, until

IP, TOP, LEADER = sys.argv[1], sys.argv[2], int(sys.argv[3])
NODES = 1, 2, 3
WRITERS = 16
AT_FDCWD, RENAME_EXCHANGE = -100, 2
key = {"access_key": os.environ["AWS_ACCESS_KEY_ID"], "secret_key": os.environ["AWS_SECRET_ACCESS_KEY"]}
s3 = {n: Client(f"{IP}:{9000 + n}", key) for n in NODES}


def read(node, path):
    with open(f"{TOP}/m{node}{path}", "rb") as f:
        return f.read()


def settled(request):
    """A node may be unavailable during an election."""
    replies = []
    until("the node answers", lambda: replies.append(request()) or replies[-1].status != 503)
    return replies[-1]


def visible():
    """P4, also where a kernel has the old file in its caches."""
    settled(lambda: s3[1]("PUT", "/bucket")).expect(200)
    for n in range(12):
        data = os.urandom(1 + n * 100000)
        settled(lambda: s3[1 + n % 3]("PUT", "/bucket/d/k", data)).expect(200)
        for node in NODES:
            assert read(node, "/bucket/d/k") == data and os.listdir(f"{TOP}/m{node}/bucket/d") == ["k"]
            assert settled(lambda: s3[node]("GET", "/bucket/d/k")).body == data
    settled(lambda: s3[2]("DELETE", "/bucket/d/k")).expect(204)
    # The mounts have used the directory, so it stays there, but is not listed.
    assert [os.listdir(f"{TOP}/m{node}/bucket/d") for node in NODES] == [[]] * 3
    assert not s3[3]("GET", "/bucket", query={"delimiter": "/"}).expect(200).all("CommonPrefixes")


def race(path, condition, mount):
    """All write at once.  No node fails meanwhile, so exactly one wins and the others are refused."""
    start = threading.Barrier(WRITERS + bool(mount))

    def by_s3(n):
        start.wait()
        return s3[1 + n % 3]("PUT", path, b"%s %d" % (tag, n), headers=condition).status

    def by_mount():
        start.wait()
        try:
            with open(f"{TOP}/m{mount}{path}", "xb") as f:
                f.write(b"%s %d" % (tag, WRITERS))
        except FileExistsError:
            return 412
        return 200

    tag = os.urandom(4).hex().encode()
    with concurrent.futures.ThreadPoolExecutor(WRITERS + 1) as pool:
        jobs = [pool.submit(by_s3, n) for n in range(WRITERS)] + ([pool.submit(by_mount)] if mount else [])
    results = [job.result() for job in jobs]
    assert set(results) <= {200, 409, 412} and results.count(200) == 1, results
    assert {read(node, path) for node in NODES} == {b"%s %d" % (tag, results.index(200))}, results


def races():
    for n in range(12):
        path = f"/bucket/race{n // 2}/k{n}"
        if n % 2:
            os.makedirs(os.path.dirname(f"{TOP}/m1{path}"), exist_ok=True)
        race(path, {"if-none-match": "*"}, 1 + n % 3 if n % 2 else None)
        race(path, {"if-match": s3[1]("HEAD", path).expect(200).headers["ETag"]}, None)


def buffered_writes():
    """A conditional change and a write that another node has buffered never both succeed."""
    for method, linked in ("PUT", False), ("DELETE", False), ("PUT", True), ("DELETE", True):
        path = f"/bucket/buffered{method}{linked}"
        with open(f"{TOP}/m1{path}", "wb") as f:
            f.write(b"first")
        if linked:
            os.link(f"{TOP}/m1{path}", f"{TOP}/m1{path}.link")
        etag = settled(lambda: s3[2]("HEAD", path)).expect(200).headers["ETag"]
        status = None
        try:
            with open(f"{TOP}/m1{path}", "r+b", buffering=0) as f:
                f.write(b"mount")
                status = s3[2](method, path, headers={"if-match": etag}).status
                os.fsync(f.fileno())
        except OSError as e:
            assert e.errno == errno.EIO and status in (200, 204), (e, status)
        else:
            assert status in (409, 412) and read(3, path) == b"mount", status
        if linked:
            with open(f"{TOP}/m1{path}.link", "r+b") as f:
                f.write(b"later")
            assert read(3, path + ".link") == b"later"


def synced_writes():
    """An owner that has nothing left to commit is in no request's way."""
    for node, method, status in (1, "PUT", 200), (4, "DELETE", 204):
        path = f"/bucket/synced{method}"
        settled(lambda: s3[2]("PUT", path, b"first")).expect(200)
        with open(f"{TOP}/m{node}{path}", "r+b", buffering=0) as f:
            f.write(b"mount")
            os.fsync(f.fileno())
            etag = settled(lambda: s3[2]("HEAD", path)).expect(200).headers["ETag"]
            s3[2](method, path, headers={"if-match": etag}).expect(status)


def moves():
    """A move has all earlier writes, or its DELETE is refused, on its own node, a member or a client."""
    def request(*args, **options):
        return settled(lambda: s3[2](*args, **options))

    path, copy = "/bucket/moving", {"x-amz-copy-source": "/bucket/moving"}
    for node in 1, 2, 4:
        request("PUT", path, b"head").expect(200)
        with open(f"{TOP}/m{node}{path}", "ab", buffering=0) as f:
            f.write(b"rows")
            request("PUT", "/bucket/moved", headers=copy).expect(200)
            assert read(3, "/bucket/moved") == b"headrows"
        with open(f"{TOP}/m{node}{path}", "wb", buffering=0) as f:
            f.write(b"new")
            request("PUT", "/bucket/moved", headers=copy).expect(200)
            assert read(3, "/bucket/moved") == b"headrows"
            request("DELETE", path).expect(409)
        assert read(3, path) == b"new"
        request("DELETE", path).expect(204)


def open_writers():
    """With commit=1h.  Among any number of keys, only the files with uncommitted writes stay."""
    top, names, unsaved = "/bucket/jobs/", [f"{n:02}" for n in range(40)], ["00", "21", "39"]
    os.mkdir(f"{TOP}/m3{top}")
    for name in names:
        with open(f"{TOP}/m3{top}{name}", "wb") as f:
            f.write(b"head")
    with contextlib.ExitStack() as stack:
        files = {name: stack.enter_context(open(f"{TOP}/m{node}{top}{name}", mode, buffering=0))
                 for name, node, mode in (("00", 1, "ab"), ("07", 2, "ab"), ("20", 4, "wb"), ("21", 4, "ab"),
                                          ("30", 3, "ab"), ("39", 1, "ab"))}
        for name in "07", "20":
            files[name].write(b"ro")
            files[name].write(b"ws")  # this makes the mount an owner, which outlasts the fsync
            os.fsync(files[name].fileno())
        for name in unsaved:
            files[name].write(b"ro")  # the first append commits at once
            files[name].write(b"ws")
        body = "".join(f"<Object><Key>jobs/{name}</Key></Object>" for name in names)
        reply = s3[2]("POST", "/bucket", f"<Delete>{body}</Delete>".encode(), query={"delete": ""})
        for f in files.values():
            f.write(b"rest")
    reply.expect(409, "ConditionalRequestConflict")
    assert b"jobs/" + unsaved[0].encode() in reply.body, reply.body
    assert sorted(os.listdir(f"{TOP}/m3{top}")) == unsaved
    for name in unsaved:
        assert read(3, top + name) == b"headrowsrest"
        s3[2]("DELETE", top + name).expect(204)


def silent_writer():
    """No request passes over a writer on a mount that does not answer."""
    node, path = 1 + LEADER % 3, "/bucket/unheard"
    for mode in "ab", "r+b":
        etag = settled(lambda: s3[LEADER]("PUT", path, b"head")).expect(200).headers["ETag"]
        requests = [(503, "GET", path, {}), (503, "HEAD", path, {}),
                    (503, "GET", "/bucket", {"query": {"prefix": "unheard"}}),
                    (503, "PUT", path + "-copy", {"headers": {"x-amz-copy-source": path}}),
                    (409, "DELETE", path, {}), (409, "PUT", path, {"headers": {"if-match": "*"}})]
        with open(f"{TOP}/m{node}{path}", mode, buffering=0) as f:
            f.seek(4)
            f.write(b"ro")  # the first append commits at once
            f.write(b"ws")
            signal_node(node, signal.SIGSTOP)
            try:
                with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
                    found = list(pool.map(lambda r: s3[LEADER](r[1], r[2], **r[3]).status, requests))
            finally:
                signal_node(node, signal.SIGCONT)
            assert found == [r[0] for r in requests], (mode, found)
        reply = settled(lambda: s3[LEADER]("GET", path)).expect(200)
        assert reply.body == b"headrows" and reply.headers["ETag"] != etag


def silent_mapper():
    """Nor one that maps the file.  Once its session has ended, its program is told of the loss."""
    key = "/bucket/unnoticed"
    program = gateway_mappings.Program(None, key, f"{TOP}/m4{key}")
    with open(f"{TOP}/m4.pid") as f:
        worker = int(f.read())
    session = json.loads(subprocess.check_output(["veristore-admin", "-s", f"{TOP}/m4", "status", "--json"]))["session"]

    def delete():
        stop(worker)
        try:
            if evicts:
                subprocess.run(["veristore-admin", "-s", f"{TOP}/d1", "client", "evict", str(session)], check=True)
            s3[LEADER]("DELETE", key).expect(204 if evicts else 409)
        finally:
            os.kill(worker, signal.SIGCONT)
        assert os.path.exists(program.path) != evicts

    program.delete = delete
    for evicts in False, True:
        settled(lambda: s3[LEADER]("PUT", key, gateway_mappings.OLD)).expect(200)
        assert gateway_mappings.is_told(program, "open map_unnoticed close store delete sync") == evicts, evicts
        assert evicts or s3[LEADER]("GET", key).expect(200).body == b"new" + gateway_mappings.OLD[3:]


def many_writers():
    """Each of many GETs at once has the writes of a client whose answers all come together."""
    paths = [f"/bucket/many{n}" for n in range(48)]
    with contextlib.ExitStack() as files, concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        for path in paths:
            f = files.enter_context(open(f"{TOP}/m4{path}", "ab", buffering=0))
            os.fsync(f.fileno())
            f.write(b"row")
        with open(f"{TOP}/m4.pid") as f:
            client = int(f.read())
        stop(client)
        threading.Timer(0.3, os.kill, (client, signal.SIGCONT)).start()
        bodies = list(pool.map(lambda path: settled(lambda: s3[LEADER]("GET", path)).expect(200).body, paths))
        assert bodies == [b"row"] * len(paths), bodies


def listed_writers():
    """A listing shows the sizes that GETs then send."""
    with contextlib.ExitStack() as files:
        for node in *NODES, 4:
            f = files.enter_context(open(f"{TOP}/m{node}/bucket/listed{node}", "ab", buffering=0))
            f.write(b"r")
            os.fsync(f.fileno())
            f.write(b"ow")
        assert s3[LEADER]("GET", "/bucket", query={"prefix": "listed"}).expect(200).all("Size") == ["3"] * 4


def shared_new_files():
    """Another mount's open, rename or link makes no object of a new file, and no read commits it."""
    def assert_hidden():
        s3[LEADER]("GET", path).expect(404)
        assert not s3[LEADER]("GET", "/bucket", query={"prefix": os.path.basename(path)}).expect(200).all("Key")
        s3[LEADER]("PUT", path, headers={"if-none-match": "*"}).expect(409)
        s3[LEADER]("DELETE", path).expect(204)

    def content():
        return s3[LEADER]("GET", path).expect(200).body

    large = os.urandom(20 << 20)  # stored in steps before its commit
    cases = *itertools.product((0, os.O_TRUNC, os.O_EXCL), (b"row", b"")), (os.O_APPEND, b"row"), (0, large)
    for node in *NODES, 4:
        own, other = f"{TOP}/m{node}", f"{TOP}/m{1 + node % 3}"
        for flags, data in cases:
            path = f"/bucket/shared{node}-{flags}-{len(data)}"
            with open(os.open(own + path, os.O_WRONLY | os.O_CREAT | flags), "wb", buffering=0) as f:
                f.write(data)
                os.close(os.open(other + path, os.O_WRONLY))
                if flags == os.O_APPEND:
                    assert content() == data, path
                else:
                    assert_hidden()
            assert content() == data, path
            with open(other + path, "wb"):
                assert s3[LEADER]("GET", "/bucket", query={"prefix": os.path.basename(path)}).all("Key"), path
        for name in os.rename, os.link:
            path = f"/bucket/shared{node}{name.__name__}"
            with open(f"{own}{path}.tmp", "wb", buffering=0) as f:
                f.write(b"first")
                name(f"{other}{path}.tmp", other + path)
                assert_hidden()
                with open(other + path, "wb") as second:
                    second.write(b"2")
                assert content() == b"2", path
                f.write(b" ends")
            assert content() == b"2\0\0\0\0 ends", path  # as on ext4


def slow_writer():
    """A GET has the writes of a mount that answers late, and of one that has just come back."""
    node, path = 1 + LEADER % 3, "/bucket/answers-late"
    with open(f"{TOP}/m{node}{path}", "ab", buffering=0) as f:
        os.fsync(f.fileno())
        for pause_s in 0, 0.3:
            signal_node(node, signal.SIGSTOP)
            settled(lambda: s3[LEADER]("GET", path)).expect(200)
            if pause_s:
                time.sleep(1)  # its late replies then show a long round trip
            signal_node(node, signal.SIGCONT)
            os.utime(f"{TOP}/m{node}/bucket")
            f.write(b"row")
            signal_node(node, signal.SIGSTOP)
            resume = threading.Timer(pause_s, signal_node, (node, signal.SIGCONT))
            resume.start()
            assert len(settled(lambda: s3[LEADER]("GET", path)).expect(200).body) == f.tell(), pause_s
            resume.join()


def moved_directory():
    """A PUT goes to what its key names when its body is complete, on any node."""
    for n, (node, mover) in enumerate([(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)] * 2):
        path = f"/bucket/live{n}"
        settled(lambda: s3[node]("PUT", path + "/k", b"old")).expect(200)
        uri, headers, _ = s3[node].prepare("PUT", path + "/k", b"new")
        connection = s3[node].connect()
        connection.request("PUT", uri, headers={**headers, "content-length": "3", "expect": "100-continue"})
        assert b" 100 " in connection.sock.recv(100)
        os.rename(f"{TOP}/m{mover}{path}", f"{TOP}/m{mover}{path}.old")
        connection.send(b"new")
        assert connection.getresponse().status == 200
        connection.close()
        assert (read(mover, path + ".old/k"), read(mover, path + "/k")) == (b"old", b"new")


def rotated_directory():
    """No request changes a directory or a bucket after its rename has returned."""
    def change(node):
        while not done.is_set():
            settled(lambda: s3[node]("PUT", "/live/d/k", b"new")).expect(200)
            settled(lambda: s3[node]("DELETE", "/live/d/one")).expect(204)
            s3[node]("POST", "/live", b"<Delete><Object><Key>d/many</Key></Object></Delete>", query={"delete": ""})

    def files(path):
        return {entry.name: entry.inode() for entry in os.scandir(path)}

    done, top, archived = threading.Event(), f"{TOP}/m{LEADER}", {}
    for name in ["live"] + [f"next{n}" for n in range(100)]:
        os.makedirs(f"{top}/{name}/d")
        for file in "one", "many":
            os.mknod(f"{top}/{name}/d/{file}")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        jobs = [pool.submit(change, node) for node in NODES * 2]
        try:
            until("a PUT has arrived", lambda: os.path.exists(f"{top}/live/d/k"))
            for n in range(100):
                paths = [f"{top}/{name}{n % 2 * '/d'}".encode() for name in ("live", f"next{n}")]
                assert ctypes.CDLL(None).renameat2(AT_FDCWD, paths[0], AT_FDCWD, paths[1], RENAME_EXCHANGE) == 0
                archived[n] = files(f"{top}/next{n}/d")
        finally:
            done.set()
    for job in jobs:
        job.result()
    assert [n for n, found in archived.items() if files(f"{top}/next{n}/d") != found] == []


def rotated_attributes():
    """Nor does one change the settings of a bucket, or the tags of an object."""
    def change(node, path):
        while not done.is_set():
            tag = f"<Tag><Key>k</Key><Value>{os.urandom(8).hex()}</Value></Tag>"
            s3[node]("PUT", path, f"<Tagging><TagSet>{tag}</TagSet></Tagging>".encode(), query=query).expect(200)
            s3[node]("DELETE", path, query=query).expect(204)

    def tags(n):
        replies = [s3[LEADER]("GET", f"/tagged{n}{k}", query=query) for k in ("", "/k")]
        return [(r.expect(404, "NoSuchTagSet") if r.status != 200 else r).all("Value") for r in replies]

    done, top, query, archived = threading.Event(), f"{TOP}/m{LEADER}/tagged", {"tagging": ""}, {}
    for n in "", *range(100):
        os.mkdir(f"{top}{n}")
        os.mknod(f"{top}{n}/k")
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        jobs = [pool.submit(change, node, path) for node in NODES for path in ("/tagged", "/tagged/k")]
        try:
            for n in range(100):
                paths = top.encode(), f"{top}{n}".encode()
                assert ctypes.CDLL(None).renameat2(AT_FDCWD, paths[0], AT_FDCWD, paths[1], RENAME_EXCHANGE) == 0
                archived[n] = tags(n)
        finally:
            done.set()
    for job in jobs:
        job.result()
    assert any(any(found) for found in archived.values())
    for n, found in archived.items():
        assert tags(n) == found, (n, found, tags(n))


def moved_empty_tree():
    """The removal of empty directories ends when they are moved out of its way."""
    top = f"{TOP}/m{LEADER}/hollow"
    for n, (method, path, moved, codes) in enumerate([("DELETE", "", "", (404,)), ("DELETE", "", "/a/b", (204,)),
                                                      ("PUT", "/a", "/a", (200,))]):
        os.makedirs(f"{top}{n}/a/b" + "/d" * 60)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            job = pool.submit(s3[LEADER % 3 + 1], method, f"/hollow{n}{path}")
            while os.path.isdir(f"{top}{n}/a/b" + "/d" * 60) and not job.done():
                pass
            try:
                os.rename(f"{top}{n}{moved}", f"{top}{n}.old")
            except FileNotFoundError:  # the request has won
                codes += (204,)
            left = list(os.walk(f"{top}{n}.old"))
        assert job.result().status in codes and list(os.walk(f"{top}{n}.old")) == left


def abandoned_file():
    """The O_EXCL file of an evicted client keeps its name until somebody removes it."""
    status = subprocess.run(["veristore-admin", "-s", f"{TOP}/m4", "status", "--json"], capture_output=True)
    session = json.loads(status.stdout)["session"]
    # It starts first, because a child would close the file, which commits it.
    evict = subprocess.Popen(["xargs", "veristore-admin", "-s", f"{TOP}/d1", "client", "evict"], stdin=subprocess.PIPE)
    fd = os.open(f"{TOP}/m4/bucket/left", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
    s3[1]("PUT", "/bucket/left", headers={"if-none-match": "*"}).expect(409)
    evict.communicate(str(session).encode())
    assert evict.returncode == 0
    until("it is removed",
          lambda: s3[1]("DELETE", "/bucket/left").expect(204) and not os.path.lexists(f"{TOP}/m1/bucket/left"))
    s3[1]("PUT", "/bucket/left", headers={"if-none-match": "*"}).expect(200)
    with contextlib.suppress(OSError):
        os.close(fd)


def closed_shared_files():
    """Whatever precedes it, a close that succeeds makes such a file an object."""
    def restart():
        command = ["veristore-admin", "-s", f"{TOP}/m4", "restart"]
        assert helper.submit(subprocess.call, command).result() == 0

    # A child of this process would close the files.
    with concurrent.futures.ProcessPoolExecutor(1) as helper:
        helper.submit(int).result()
        for event in "unlink", "restart":
            files = {}
            for flags in 0, os.O_EXCL, os.O_EXCL | os.O_APPEND, os.O_TRUNC | os.O_APPEND:
                for data in b"", b"row":
                    path = f"/bucket/closed-{event}{flags}-{len(data)}"
                    files[path] = os.open(f"{TOP}/m4{path}.tmp", os.O_WRONLY | os.O_CREAT | flags), data
                    os.write(*files[path])
                    os.link(f"{TOP}/m2{path}.tmp", f"{TOP}/m2{path}")
                    if event == "unlink":
                        os.unlink(f"{TOP}/m4{path}.tmp")
            if event == "restart":
                restart()
            for path, (fd, data) in files.items():
                os.close(fd)
                assert s3[1]("GET", path).body == data, path


def abandoned_shared_files():
    """A new file that another mount has renamed becomes no object when its writer's session ends."""
    status = subprocess.run(["veristore-admin", "-s", f"{TOP}/m4", "status", "--json"], capture_output=True)
    evict = subprocess.Popen(["xargs", "veristore-admin", "-s", f"{TOP}/d1", "client", "evict"], stdin=subprocess.PIPE)
    files = {}
    for flags in os.O_TRUNC, os.O_EXCL, 0:
        path = f"/bucket/half{flags}"
        files[path] = os.open(f"{TOP}/m4{path}.tmp", os.O_WRONLY | os.O_CREAT | flags)
        os.write(files[path], b"half")
        os.close(os.open(f"{TOP}/m2{path}.tmp", os.O_RDWR))  # has a replacement saved
        os.rename(f"{TOP}/m2{path}.tmp", f"{TOP}/m2{path}")
    evict.communicate(str(json.loads(status.stdout)["session"]).encode())
    assert evict.returncode == 0
    until("a saved version is recovered", lambda: glob.glob(f"{TOP}/m1/.recovered/*/bucket/half{os.O_EXCL}"))
    for path, fd in files.items():
        with contextlib.suppress(OSError):
            os.close(fd)
            raise AssertionError(f"the writer of {path} gets no error")
        s3[1]("GET", path).expect(404)
    assert s3[1].keys("/bucket", prefix="half") == []
    appended, removed, replaced = files
    for command in ("create", "half"), ("restore", "half", removed), ("delete", "half"):
        subprocess.run(["veristore-admin", "-s", f"{TOP}/d1", "snapshot", *command], check=True)
    s3[1]("GET", removed).expect(404)
    with open(f"{TOP}/m2{appended}", "ab") as f:
        f.write(b"row")
    assert s3[1]("GET", appended).expect(200).body == b"row"
    s3[1]("DELETE", removed).expect(204)
    assert not os.path.lexists(f"{TOP}/m1{removed}")
    s3[1]("PUT", replaced, b"new").expect(200)
    assert s3[1].keys("/bucket", prefix="half") == sorted(os.path.basename(path) for path in (appended, replaced))


def mappings():
    def request(*args, **options):
        return settled(lambda: s3[2](*args, **options))

    for node in 1, 2, 4:
        gateway_mappings.run(request, "/bucket/mapped", f"{TOP}/m{node}/bucket/mapped", single=False)
        gateway_mappings.moves(request, "/bucket/mapped", f"{TOP}/m{node}/bucket/mapped")


def linked_writers():
    """A descriptor of a file with a second link would go on writing to that link alone."""
    for node in 1, 2:
        path = f"/bucket/linked{node}"
        condition = {"if-match": settled(lambda: s3[2]("PUT", path, b"first")).expect(200).headers["ETag"]}
        os.link(f"{TOP}/m1{path}", f"{TOP}/m1{path}.link")
        status = None
        try:
            with open(f"{TOP}/m{node}{path}", "r+b", buffering=0) as f:
                status = s3[2]("PUT", path, headers=condition).status
                f.write(b"mount")
        except OSError as e:
            assert e.errno == errno.EIO and status == 200, (e, status)
        else:
            assert status == 409 and read(3, path) == b"mount", status
        until("the writer is gone", lambda: s3[2]("PUT", path, headers={"if-match": "*"}).status == 200)
        with open(f"{TOP}/m{node}{path}.link", "ab") as f:
            f.write(b"later")


def described_drafts():
    """No metadata is set while another mount owns the file, whose next commit would remove it."""
    path = "/bucket/described"
    headers = {"x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE", "x-amz-meta-a": "1"}
    with open(f"{TOP}/m1{path}", "wb") as f:
        f.write(b"first")
    with open(f"{TOP}/m1{path}", "wb", buffering=0) as f:
        f.write(b"mount")
        s3[2]("PUT", path, headers=headers).expect(409)
    assert s3[2]("PUT", path, headers=headers).expect(200).all("ETag") == [etag_of(b"mount")]
    now = s3[3]("GET", path).expect(200)
    assert (now.body, now.headers["x-amz-meta-a"]) == (b"mount", "1")


def appends():
    """A line whose write has succeeded stays, even if nobody looks at the result of close."""
    def rewrite():
        while not done.is_set():
            reply = settled(lambda: s3[2]("GET", "/bucket/log")).expect(200)
            s3[2]("PUT", "/bucket/log", reply.body, headers={"if-match": reply.headers["ETag"]})

    settled(lambda: s3[2]("PUT", "/bucket/log")).expect(200)
    done, written = threading.Event(), set()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(rewrite)
        for n in range(200):
            with contextlib.suppress(OSError), open(f"{TOP}/m{1 + n % 4}/bucket/log", "ab", buffering=0) as f:
                for line in b"a%d" % n, b"b%d" % n:
                    f.write(line + b"\n")
                    written.add(line)
            done.wait(0.01)
        done.set()
    job.result()
    lost = written - set(read(3, "/bucket/log").split())
    assert written and not lost, lost


def slow_clock():
    """The clock of mount 4 is an hour behind, which must not date what it writes."""
    settled(lambda: s3[1]("PUT", "/bucket/dated", b"old")).expect(200)
    for name in "dated", "dated.new":
        date = settled(lambda: s3[1]("HEAD", "/bucket/dated")).headers["Last-Modified"]
        with open(f"{TOP}/m4/bucket/{name}", "wb") as f:
            f.write(b"new")
        os.rename(f.name, f"{TOP}/m4/bucket/dated")
        before = email.utils.parsedate_to_datetime(date).timestamp() - 600
        assert os.stat(f"{TOP}/m1/bucket/dated").st_mtime < before
        condition = {"if-unmodified-since": email.utils.formatdate(before, usegmt=True)}
        settled(lambda: s3[1]("GET", "/bucket/dated", headers=condition)).expect(412)


def growing_file():
    """A download or a copy has one of the versions of a file that is being appended to."""
    def append():
        while not done.is_set():
            with open(f"{TOP}/m1/bucket/log", "ab") as f:
                f.write(b"line")

    start, done = os.urandom(3 << 20), threading.Event()
    settled(lambda: s3[1]("PUT", "/bucket/log", start)).expect(200)
    writer = threading.Thread(target=append, daemon=True)
    writer.start()
    for node in NODES:
        settled(lambda: s3[node]("PUT", "/bucket/copy", headers={"x-amz-copy-source": "/bucket/log"})).expect(200)
        for path in "/bucket/log", "/bucket/copy":
            body = settled(lambda: s3[node]("GET", path)).expect(200).body
            assert body == start + b"line" * ((len(body) - len(start)) // 4)
    done.set()
    writer.join()


def is_stopped(pid):
    with open(f"/proc/{pid}/status") as f:
        return "State:\tT" in f.read()


def stop(pid):
    os.kill(pid, signal.SIGSTOP)
    until("it has stopped", lambda: is_stopped(pid))  # the other threads go on until one has taken the signal


def signal_node(node, number):
    with open(f"{TOP}/d{node}/veristore.pid") as f:
        pid = int(f.readline())
    if number == signal.SIGSTOP:
        stop(pid)
    else:
        os.kill(pid, number)


def lagging_node():
    """A PUT that waits at a stopped node is judged by the keys, buckets and objects of the majority."""
    def send(key, path, headers=None):
        client = Client(s3[node].address, key)
        uri, headers, _ = client.prepare("PUT", path, b"new", headers=headers)
        connection = client.connect()
        connection.request("PUT", uri, b"new", headers)
        return connection

    node, data = 1 + LEADER % 3, f"{TOP}/d{LEADER}"
    deleted = admin(data, "key", "create", "deleted", "--user", "0")
    settled(lambda: Client(s3[node].address, deleted)("PUT", "/bucket/lag", b"old")).expect(200)
    signal_node(node, signal.SIGSTOP)
    try:
        settled(lambda: s3[LEADER]("PUT", "/lagging")).expect(200)
        s3[LEADER]("PUT", "/bucket/lag", b"next").expect(200)
        admin(data, "key", "delete", "deleted")
        waiting = [send(deleted, "/bucket/denied"),
                   send(admin(data, "key", "create", "added", "--user", "0"), "/bucket/allowed"),
                   send(key, "/lagging/k"), send(key, "/bucket/lag", {"if-match": etag_of(b"next")})]
    finally:
        signal_node(node, signal.SIGCONT)
    assert [connection.getresponse().status for connection in waiting] == [403, 200, 200, 200]


def abandoned_requests():
    """A stalled node drops a change whose client has hung up, but answers a prompt one."""
    def send(method, path):
        uri, headers, _ = s3[node].prepare(method, path, b"old" * (method == "PUT"))
        connection = s3[node].connect()
        connection.request(method, uri, b"old" * (method == "PUT"), headers)
        connection.sock.shutdown(socket.SHUT_WR)
        return connection

    node = 1 + LEADER % 3
    signal_node(node, signal.SIGSTOP)
    try:
        waiting = [send("PUT", "/bucket/late"), send("DELETE", "/bucket/late")]
        settled(lambda: s3[LEADER]("PUT", "/bucket/late", b"new")).expect(200)
        time.sleep(1)
        send("PUT", "/bucket/late").close()  # like the end of a long body, it has not waited
    finally:
        signal_node(node, signal.SIGCONT)
    assert [connection.getresponse().status for connection in waiting] == [503, 503]
    settled(lambda: s3[node]("PUT", "/bucket/later", b"")).expect(200)
    time.sleep(1)
    assert s3[LEADER]("GET", "/bucket/late").expect(200).body == b"new"
    settled(lambda: Reply(send("PUT", "/bucket/late").getresponse())).expect(200)


def slow_reply():
    """Two completions wait long for the majority.  Their replies begin, and the loser's breaks off."""
    def begin():
        upload = settled(lambda: s3[LEADER]("POST", "/bucket/slow", query={"uploads": ""})).all("UploadId")[0]
        etag = s3[LEADER].put_part("/bucket/slow", upload, 1, b"part").expect(200).headers["etag"]
        part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
        body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
        uri, headers, _ = s3[LEADER].prepare("POST", "/bucket/slow", body, query={"uploadId": upload},
                                             headers={"if-none-match": "*"})
        connection = s3[LEADER].connect()
        connection.request("POST", uri, None, {**headers, "content-length": len(body), "expect": "100-continue"})
        assert b" 100 " in connection.sock.recv(100)
        return connection, body

    def outcome(response):
        try:
            return Reply(response).all("Key")
        except http.client.IncompleteRead as cut:
            return ["broken" + cut.partial.decode().strip()]

    requests, others = [begin(), begin()], set(NODES) - {LEADER}
    try:
        for node in others:
            signal_node(node, signal.SIGSTOP)
        for connection, body in requests:
            connection.send(body)
        responses = [connection.getresponse() for connection, _ in requests]
        for response in responses:
            assert response.status == 200 and response.readline().startswith(b"<?xml")
            assert response.read(1) == b" ", response.read()
            assert response.length, "a proxy that does not chunk would hide the break"
    finally:
        for node in others:
            signal_node(node, signal.SIGCONT)
    assert sorted(map(outcome, responses)) == [["broken"], ["slow"]]


def slow_failures():
    """Some clients and proxies take any reply with status 200 for a success."""
    def begin(method, path, version, framing, body=b"", **options):
        uri, headers, _ = s3[LEADER].prepare(method, path, body, **options)
        connection = s3[LEADER].connect()
        connection.connect()
        fields = "".join(f"{name}: {value}\r\n" for name, value in {**headers, **framing}.items())
        connection.sock.sendall(f"{method} {uri} HTTP/{version}\r\n{fields}\r\n".encode())
        return connection.sock

    def reply_on(sock):
        response = http.client.HTTPResponse(sock)
        response.begin()
        return response

    body, others = b"<Delete><Object><Key>none</Key></Object></Delete>", set(NODES) - {LEADER}
    settled(lambda: s3[LEADER]("PUT", "/bucket/source", b"data")).expect(200)
    delete = begin("POST", "/bucket", "1.0", {"content-length": len(body)}, body, query={"delete": ""})
    copy = begin("PUT", "/bucket/target", "1.1", {"transfer-encoding": "chunked", "expect": "100-continue"},
                 headers={"x-amz-copy-source": "/bucket/source"})
    assert b" 100 " in copy.recv(100)
    time.sleep(1)
    try:
        for node in others:
            signal_node(node, signal.SIGSTOP)
        delete.sendall(body)
        copy.sendall(b"0\r\n\r\n")
        assert [reply_on(sock).status for sock in (delete, copy)] == [503, 503]
    finally:
        for node in others:
            signal_node(node, signal.SIGCONT)


def leader_dies():
    """What was acknowledged stays, and an upload that began on the leader ends elsewhere."""
    first, second = (s3[n] for n in NODES if n != LEADER)
    parts, acknowledged = [os.urandom(5 << 20), b"end"], []
    upload = settled(lambda: s3[LEADER]("POST", "/bucket/big", query={"uploads": ""})).all("UploadId")[0]
    settled(lambda: s3[LEADER].put_part("/bucket/big", upload, 1, parts[0])).expect(200)

    def put_until_killed():
        try:
            while True:
                path = f"/bucket/stream/{len(acknowledged)}"
                if s3[LEADER]("PUT", path, path.encode()).status == 200:
                    acknowledged.append(path)
        except (OSError, http.client.HTTPException):
            pass

    writer = threading.Thread(target=put_until_killed)
    writer.start()
    until("objects are put", lambda: len(acknowledged) > 20)
    signal_node(LEADER, signal.SIGKILL)
    writer.join()
    for path in acknowledged:
        assert settled(lambda: first("GET", path)).body == path.encode()
    settled(lambda: first.put_part("/bucket/big", upload, 2, parts[1])).expect(200)
    settled(lambda: second.complete("/bucket/big", upload, parts)).expect(200)
    assert settled(lambda: first("GET", "/bucket/big")).body == b"".join(parts)


def member_is_down():
    """A member that stays away stops no move of a mount's file (P6)."""
    node = 1 + LEADER % 3
    open(f"{TOP}/m{node}/bucket/written", "wb").close()
    s3[node]("PUT", "/bucket/moved", headers={"x-amz-copy-source": "/bucket/written"}).expect(200)
    s3[node]("DELETE", "/bucket/written").expect(204)


def no_majority():
    """A node alone neither writes nor reads."""
    for method in "PUT", "GET":
        s3[LEADER](method, "/bucket/after").expect(503, "ServiceUnavailable")


def rebuilt():
    """After its replica was replaced."""
    assert settled(lambda: s3[LEADER]("GET", "/bucket/big")).body.endswith(b"end")
    settled(lambda: s3[LEADER]("PUT", "/bucket/after", b"x")).expect(200)
    assert read(LEADER, "/bucket/after") == b"x"


for case in sys.argv[4:]:
    globals()[case]()
