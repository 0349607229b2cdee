"""The cases of gateway_single.sh: ADDRESS DATA_DIR MOUNTPOINT CASE..."""
import concurrent.futures
import contextlib
import email.utils
import errno
import gzip
import http.client
import json
import mmap
import os
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time

import gateway_mappings
from gateway_client import ALGORITHM, TIMEOUT_S, Client, Reply, admin, aws_chunked, crc32, etag_of, until

ADDRESS, DATA, MNT = sys.argv[1:4]
MIB = 1 << 20
PARTS = [bytes([n]) * 5 * MIB for n in (1, 2)] + [b"tail"]
TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
NOBODY = 54321
os.chdir(MNT)


def new_client(*options):
    user = [] if "--user" in options else ["--user", "0"]
    return Client(ADDRESS, admin(DATA, "key", "create", os.urandom(6).hex(), *user, *options))


def read(path):
    with open(path, "rb") as f:
        return f.read()


def write(path, data, mode="wb"):
    with open(path, mode) as f:
        f.write(data)


def status(name):
    """The exit status is about the health, which a slow disk may lower."""
    return json.loads(subprocess.run(["veristore-admin", "-s", DATA, "--json", "status"],
                                     stdout=subprocess.PIPE).stdout)[name]


s3 = new_client()


def user_metadata(path, client=s3):
    """By name.  An mtime that is the file's own is left out."""
    found = {h[11:]: v for h, v in client("HEAD", path).expect(200).headers.items() if h.startswith("x-amz-meta-")}
    if found.get("mtime") == "%d.%09d" % divmod(os.stat(path[1:]).st_mtime_ns, 10**9):
        del found["mtime"]
    return found


def files():
    """Objects are files at once, and the reverse."""
    s3("PUT", "/files").expect(200)
    assert os.listdir("files") == [] and not os.path.exists("files/a/b")
    for data in b"one", os.urandom(5000), os.urandom(3 * MIB + 1), b"":
        reply = s3("PUT", "/files/a/b", data, headers={"x-amz-meta-color": "red"}).expect(200)
        assert reply.headers["ETag"] == etag_of(data)
        assert read("files/a/b") == data == s3("GET", "/files/a/b").body
    assert os.getxattr("files/a/b", "user.s3.x-amz-meta-color") == b"red"
    os.setxattr("files/a/b", "user.s3.content-type", b"text/plain")
    os.setxattr("files/a/b", "user.s3.x-amz-meta-bad", b"x\r\nInjected: 1")
    os.setxattr("files/a/b", "user.s3.set-cookie", b"x")
    headers = s3("HEAD", "/files/a/b").expect(200).headers
    assert headers["Content-Type"] == "text/plain" and headers["ETag"] == etag_of(b"")
    assert "Injected" not in headers and "Set-Cookie" not in headers

    # A write drops the MD5, even if it keeps the size and the time.
    s3("PUT", "/files/k", b"abc").expect(200)
    before = os.stat("files/k")
    write("files/k", b"x", "r+b")
    os.utime("files/k", ns=(before.st_atime_ns, before.st_mtime_ns))
    reply = s3("GET", "/files/k")
    assert reply.body == b"xbc" and reply.headers["ETag"].endswith('-1"')
    s3("PUT", "/files/k", b"new", headers={"if-match": etag_of(b"abc")}).expect(412)
    s3("PUT", "/files/k", b"new", headers={"if-match": reply.headers["ETag"]}).expect(200)

    with open("files/new", "xb"):
        s3("PUT", "/files/new", headers={"if-none-match": "*"}).expect(409, "ConditionalRequestConflict")
    s3("PUT", "/files/new", headers={"if-none-match": "*"}).expect(412)
    os.unlink("files/new")

    os.mkdir("files/kept")
    for key in "kept/x", "a-b", "empty/":
        s3("PUT", "/files/" + key).expect(200)
    write(b"files/odd<&\x01\xff", b"odd")
    assert s3.keys("/files") == ["a-b", "a/b", "empty/", "k", "kept/x", "odd<&\ufffd\ufffd"]
    assert s3.keys("/files", prefix="o", **{"encoding-type": "url"}) == ["odd%3C%26%01%FF"]
    for key in "a", "k/x", "k/":
        s3("PUT", "/files/" + key).expect(409, "KeyConflict")
    for key in "x//y", "./x", "a/../k", "x" * 256:
        s3("PUT", "/files/" + key).expect(400)
    for key in "a/b", "a-b", "empty/", "k", "kept/x", "odd<&\x01\udcff", "missing":
        s3("DELETE", "/files/" + key).expect(204)
    assert sorted(os.listdir("files")) == ["a", "kept"] and not os.listdir("files/a")  # the mount has used "a"
    os.rmdir("files/a")
    s3("PUT", "/files/kept/left/over").expect(200)
    s3("DELETE", "/files").expect(409, "BucketNotEmpty")
    os.rename("files/kept/left", "files/left")
    os.unlink("files/left/over")
    os.rmdir("files/kept")
    s3("DELETE", "/files").expect(204)


def mappings():
    os.mkdir("mapped")
    gateway_mappings.run(s3, "/mapped/k", "mapped/k", single=True)
    gateway_mappings.moves(s3, "/mapped/k", "mapped/k")


def metadata():
    """What describes or validates a content ends with it, however it changes."""
    def keeping_time(path):
        before = os.stat(path)
        write(path, b"x", "r+b")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))

    def like_an_editor(path):
        write(path + "~", b"edited")
        for name in os.listxattr(path):
            if name.startswith("user."):
                os.setxattr(path + "~", name, os.getxattr(path, name))
        os.rename(path + "~", path)

    def mapped(path):
        with open(path, "r+b") as f:
            if not os.path.getsize(path):
                f.truncate(1)
            with mmap.mmap(f.fileno(), 1) as m:
                m[0] = 1
                m.flush()

    def by_range(path):
        with open("meta/large", "rb") as source, open(path, "r+b") as f:
            os.copy_file_range(source.fileno(), f.fileno(), MIB)

    def allocated(*options):
        return lambda path: subprocess.check_call(["fallocate", *options, path])

    s3("PUT", "/meta").expect(200)
    write("meta/large", bytes(2 * MIB))
    given = {"x-amz-meta-mtime": "17", "content-type": "text/plain"}
    copy = {"x-amz-copy-source": "/meta/large", "x-amz-metadata-directive": "REPLACE"}
    for change in (lambda p: write(p, b"new"), lambda p: write(p, b"more", "ab"), lambda p: os.truncate(p, 1),
                   keeping_time, like_an_editor, mapped, by_range, allocated("-l", "3M"), allocated("-z", "-l", "1")):
        for body, headers in (b"old", given), (b"", given), (b"", {**given, **copy}):
            s3("PUT", "/meta/k", body, headers=headers).expect(200)
            os.chmod("meta/k", 0o640)
            assert s3("HEAD", "/meta/k").headers["x-amz-meta-mtime"] == "17"
            change("meta/k")
            s3("PUT", "/meta/copy", headers={"x-amz-copy-source": "/meta/k"}).expect(200)
            for path in "/meta/k", "/meta/copy":
                found = s3("HEAD", path).expect(200).headers
                assert found["x-amz-meta-mtime"] == "%d.%09d" % divmod(os.stat("meta/k").st_mtime_ns, 10**9)
                assert found["content-type"] == ("binary/octet-stream" if change == like_an_editor else "text/plain")
    for mode in "wb", "r+b":
        s3("PUT", "/meta/k", b"old", headers=given).expect(200)
        with open("meta/k", mode, buffering=0) as f:
            f.write(b"new")
            reply = s3("GET", "/meta/k")
            assert mode != "wb" or (reply.body, reply.headers["x-amz-meta-mtime"]) == (b"old", "17")
            os.setxattr("meta/k", "user.s3.x-amz-meta-new", b"1")
        assert user_metadata("/meta/k") == {"new": "1"}
    for target in "meta/k", "meta/other":
        s3("PUT", "/meta/k", b"old").expect(200)
        subprocess.check_call(["cp", "-a", "meta/k", "meta/saved"])
        write(target, b"new")
        shutil.copystat("meta/saved", target)
        s3("PUT", "/" + target, headers={"if-match": etag_of(b"old")}).expect(412)
    os.utime("meta/large", (1, 1))
    s3("GET", "/meta/large", headers={"if-modified-since": "Sat, 01 Jan 2000 00:00:00 GMT"}).expect(200)


def kept_metadata():
    """Metadata outlasts what leaves the content alone, and what a program sets is served."""
    def served():
        return set(user_metadata("/kept/k"))

    def put():
        s3("PUT", "/kept/k", b"data", headers={"x-amz-meta-mtime": "17", "x-amz-meta-iv": "1"}).expect(200)

    s3("PUT", "/kept").expect(200)
    for command in "touch", "fallocate -n -l 1M", "fallocate -l 2", "truncate -s 4":
        put()
        subprocess.check_call(command.split() + ["kept/k"])
        os.setxattr("kept/k", "user.s3.x-amz-meta-color", b"red")
        assert served() == {"mtime", "iv", "color"}, command
    with open("kept/k", "r+b", buffering=0) as f:
        os.posix_fallocate(f.fileno(), 0, 2)
        f.write(b"x")
    assert served() == set()

    put()
    subprocess.check_call("touch -d @1 k && chmod 600 k && ln k link && mv link n && mv -f n other",
                          shell=True, cwd="kept")
    assert served() == {"mtime", "iv"} and os.getxattr("kept/other", "user.s3.x-amz-meta-iv") == b"1"

    with open("kept/unpacked", "wb") as f:  # tar sets the attributes before it writes
        os.setxattr(f.fileno(), "user.s3.x-amz-meta-iv", b"2")
        f.write(b"data")
    assert user_metadata("/kept/unpacked") == {"iv": "2"}

    # The manual of release 0.4.0 asks for a stamp beside a sync tool's item.
    os.setxattr("kept/unpacked", "user.s3.x-amz-meta-mtime", b"17")
    assert user_metadata("/kept/unpacked") == {"iv": "2"}
    os.setxattr("kept/unpacked", "user.s3-stamp", b"4 %d" % os.stat("kept/unpacked").st_mtime_ns)
    assert user_metadata("/kept/unpacked") == {"iv": "2", "mtime": "17"}


def uncopied_metadata():
    """No program carries an object's headers to another file, or takes them from an upload."""
    given = {"x-amz-meta-mtime": "5", "x-amz-meta-sha": "5", "content-encoding": "br", "x-amz-tagging": "a=b"}
    os.mkdir("uncopied")
    s3("PUT", "/uncopied/k", b"data", headers=given).expect(200)
    put_parts("/uncopied/parts", [b"data"], given)
    assert os.listxattr("uncopied/k") == os.listxattr("uncopied/parts") == []
    for command in "cp -a k n", "rsync -aX k n", "cp -a k e && printf DATA 1<>e && touch -r k e && mv e n":
        subprocess.check_call("rm -f n && " + command, shell=True, cwd="uncopied")
        assert user_metadata("/uncopied/n") == {} and not s3("HEAD", "/uncopied/n").headers["content-encoding"]
    subprocess.check_call("cp -a k n && rsync -aX n k", shell=True, cwd="uncopied")  # it sends no data
    assert user_metadata("/uncopied/k") == {"mtime": "5", "sha": "5"}
    assert s3("HEAD", "/uncopied/k").headers["etag"] == etag_of(b"data")


def one_answer():
    """Every client gets the same headers: for a file that a mount wrote, its mtime and no MD5."""
    def answer(agent, method):
        client.agent = agent
        headers = client(method, "/alike/k").expect(200).headers
        return {h.lower(): v for h, v in headers.items() if h.lower() not in ("date", "x-amz-request-id")}

    client, etags = new_client(), set()
    agents = [{}, {"user-agent": "rclone/v1.70"}, {"user-agent": "MinIO minio-go/v7 mc/RELEASE"},
              {"user-agent": "aws-cli/2"}, {"user-agent": "renamed", "amz-sdk-request": "attempt=1"}]
    os.mkdir("alike")
    s3("PUT", "/alike/k", b"old", headers={"x-amz-meta-md5chksum": "as put"}).expect(200)
    for content in None, b"new", b"NEW":
        if content:
            write("alike/k", content)
            os.utime("alike/k", ns=(0, 17123456789))
        first, *others = [answer(agent, method) for agent in agents for method in ("HEAD", "GET")]
        assert all(other == first for other in others), (first, others)
        wanted = {"x-amz-meta-mtime": "17.123456789"} if content else {"x-amz-meta-md5chksum": "as put"}
        assert {h: v for h, v in first.items() if h.startswith("x-amz-meta-")} == wanted, first
        assert first["etag"].endswith('-1"') == bool(content) and first["etag"] not in etags
        etags.add(first["etag"])
    os.truncate("alike/k", 1 << 40)  # a HEAD does not read it
    assert answer({}, "HEAD")["content-length"] == str(1 << 40)
    os.remove("alike/k")


def put_parts(path, parts, headers):
    upload = s3("POST", path, query={"uploads": ""}, headers=headers).expect(200).all("UploadId")[0]
    for n, part in enumerate(parts, 1):
        s3.put_part(path, upload, n, part).expect(200)
    s3.complete(path, upload, parts).expect(200)


def stored_upload():
    """The fixture has part 3 of an upload."""
    upload, = s3("GET", "/old", query={"uploads": ""}).expect(200).all("UploadId")
    parts = [PARTS[0], PARTS[1] + b"longer", b"tail"]
    for number in 1, 2:
        s3.put_part("/old/parts", upload, number, parts[number - 1]).expect(200)
    s3.complete("/old/parts", upload, parts).expect(200)
    assert read("old/parts") == b"".join(parts) and "sha" in user_metadata("/old/parts")


def encodings():
    """An encoding is served with what was put, and with a new content that can have it."""
    def served():
        s3("PUT", "/coded/copy", headers={"x-amz-copy-source": "/coded/k"}).expect(200)
        listed = s3("GET", "/coded", query={"prefix": "k", "metadata": "true"}).all("content-encoding") or [None]
        return {s3(method, path).expect(200).headers["content-encoding"]
                for method in ("GET", "HEAD") for path in ("/coded/k", "/coded/copy")} | set(listed)

    s3("PUT", "/coded").expect(200)
    for name, encoded in ("gzip", gzip.compress(b"new")), ("zstd", bytes.fromhex("28b52ffd2000010000")):
        s3("PUT", "/coded/k", bytes(2 * MIB), headers={"content-encoding": name}).expect(200)
        os.utime("coded/k")
        assert served() == {name}
        for content, wanted in (b"plain", None), (b"", None), (encoded, name):
            write("coded/k", content)
            assert served() == {wanted}, (name, content)
    for name in "br", "deflate", "x-gzip", "gzip, br":
        for edit in "echo plain >k", "echo plain >n && cp --attributes-only --preserve=xattr k n && mv n k":
            s3("PUT", "/coded/k", b"coded", headers={"content-encoding": name}).expect(200)
            assert served() == {name}
            subprocess.check_call(edit, shell=True, cwd="coded")
            assert served() == {None}, (name, edit)
        with open("coded/k", "wb", buffering=0) as f:
            f.write(b"coded again")
            os.setxattr("coded/k", "user.s3.content-encoding", name.encode())
        assert served() == {name}


def mtimes():
    """The mtime of a file that a mount wrote outlasts renames, links and server-side copies."""
    def after(command):
        subprocess.check_call(command, shell=True, cwd="timed")
        return s3("HEAD", "/timed/d/k").expect(200).headers["x-amz-meta-mtime"]

    os.makedirs("timed/d")
    s3("PUT", "/timed/d/k", b"a").expect(200)
    for edit, wanted in (":", None), ("echo a >d/k && touch -d @17.123456789 d/k", "17.123456789"):
        after(edit)
        for command in "ln d/k link && rm link", "mv d/k k && mv k d/k", "mv d e && mv e d":
            assert after(command) == wanted, command
    assert after("touch -d @-0.5 d/k") == "-0.500000000"
    for size in 1, 2 * MIB:
        after(f"head -c {size} /dev/zero >d/k && touch -d @19 d/k")
        for source, target in ("d/k", "copy"), ("copy", "d/k"):
            s3("PUT", "/timed/" + target, headers={"x-amz-copy-source": "/timed/" + source}).expect(200)
        assert after(":") == "19.000000000"
        for source in "d/k", "copy":
            s3("PUT", "/timed/d/k", headers={"x-amz-copy-source": "/timed/" + source,
                                             "x-amz-metadata-directive": "REPLACE"}).expect(200)
            assert after(":") is None
        assert float(after("printf x 1<>d/k")) > 20


def private_keys():
    """A default ACL does not open what a private key creates."""
    os.mkdir("inheriting")
    subprocess.check_call(["setfacl", "-dm", f"u:{NOBODY}:rwx,o::rwx", "inheriting"])
    for umask, mode in ("077", 0o700), ("007", 0o770), ("022", 0o777):
        client = new_client("--umask", umask)
        for size in 1, 2 * MIB:
            path = f"inheriting/{umask}/{size}"
            client("PUT", "/" + path, bytes(size)).expect(200)
            assert os.stat(path).st_mode & 0o777 == mode & 0o666, path
            for wider in 0o666, 0o660:
                os.chmod(path, wider)
                client("PUT", "/" + path, bytes(size)).expect(200)
                assert os.stat(path).st_mode & 0o777 == mode & wider, path
        assert os.stat("inheriting/" + umask).st_mode & 0o777 == mode
        if os.getuid() == 0:
            os.chown(path, NOBODY, NOBODY)
            os.chmod(path, 0o622)
            client("PUT", "/" + path, b"secret").expect(200)
            assert os.stat(path).st_uid == (NOBODY if umask == "022" else 0), umask
    if os.getuid() != 0:
        return
    os.mkdir("regrouped")
    for umask in "007", "027", "022":
        client, kept = new_client("--umask", umask), umask == "022"
        for name, command in ("group", ["chgrp", str(NOBODY)]), ("acl", ["setfacl", "-m", f"u:{NOBODY}:r"]):
            path = f"regrouped/{umask}-{name}"
            client("PUT", "/" + path).expect(200)
            client("PUT", f"/{path}.d/", b"first").expect(200)
            subprocess.check_call([*command, path, path + ".d"])
            client("PUT", "/" + path, b"secret").expect(200)
            assert (os.stat(path).st_gid == NOBODY or "system.posix_acl_access" in os.listxattr(path)) == kept, path
            client("PUT", f"/{path}.d/", b"secret").expect(200 if kept else 403)


def private_copies():
    """As with cp, a copy is not readable for a class of users that cannot read its source."""
    os.mkdir("narrow")
    for mode, copied in (0o600, 0o600), (0o440, 0o640), (0o755, 0o644):
        for size in 1, 2 * MIB:
            name = f"narrow/{mode:o}-{size}"
            write(name, bytes(size))
            os.chmod(name, mode)
            source = {"x-amz-copy-source": name}
            s3("PUT", f"/{name}.d/whole", headers=source).expect(200)
            path = f"/{name}.d/parts"
            upload = s3("POST", path, query={"uploads": ""}).expect(200).all("UploadId")[0]
            s3("PUT", path, headers=source, query={"uploadId": upload, "partNumber": "1"}).expect(200)
            s3.complete(path, upload, [bytes(size)]).expect(200)
            assert [os.stat(f"{name}.d/{n}").st_mode & 0o777 for n in ("", "whole", "parts")] == [0o755, copied, copied]


def private_folders():
    """A private key stores nothing in a directory that others can read."""
    os.makedirs("folders/open")
    os.chmod("folders/open", 0o755)
    private, note = new_client("--umask", "077"), {"x-amz-meta-note": "secret"}
    private("PUT", "/folders/own/k", b"secret", headers=note).expect(200)
    refused = ["open"]
    if os.getuid() == 0:
        os.mkdir("folders/foreign", 0o700)
        os.chown("folders/foreign", NOBODY, NOBODY)
        refused.append("foreign")
    for name in refused + ["own", "new"]:
        for body, headers in ((b"secret", None), (b"", note), (b"", {"x-amz-tagging": "secret"}),
                              (b"", {"x-amz-copy-source": "/folders/own/k"})):
            private("PUT", f"/folders/{name}/", body, headers=headers).expect(403 if name in refused else 200)
        private("PUT", f"/folders/{name}/", headers={"content-type": "application/x-directory"}).expect(200)
        # s3fs stores what stat would show, at each chmod or touch.
        stat = {f"x-amz-meta-{item}": "1" for item in ("mode", "uid", "gid", "atime", "ctime", "mtime")}
        copy = {"x-amz-copy-source": f"/folders/{name}/", "x-amz-metadata-directive": "REPLACE"}
        for headers in stat, {**stat, **copy}:
            private("PUT", f"/folders/{name}/", headers=headers).expect(200)
        private("PUT", f"/folders/{name}/", headers={**stat, **note}).expect(403 if name in refused else 200)
    s3("PUT", "/folders/open/", b"public", headers=note).expect(200)
    if os.getuid() != 0:
        return
    # The members of a group share their folders, unless an outsider could have made one.
    member = new_client("--umask", "007")
    for name, mode, status in ("team", 0o2770, 200), ("drop", 0o2777, 403):
        os.makedirs(f"folders/{name}/d", 0o770)
        os.chmod(f"folders/{name}", mode)
        os.chown(f"folders/{name}/d", NOBODY, 0)
        member("PUT", f"/folders/{name}/d/", headers=note).expect(status)
    # Another user's folder object is protected by its parent, as a file is.
    other = new_client("--user", f"{NOBODY}:{NOBODY}")
    for mode, allowed in (0o1777, False), (0o755, False), (0o777, True):
        path = f"folders/shared{mode}/d/"
        s3("PUT", "/" + path, b"first").expect(200)
        os.chmod(path, 0o777)
        os.chmod(path + "..", mode)
        other("PUT", "/" + path, b"second").expect(200 if allowed else 403)
        other("DELETE", "/" + path).expect(204 if allowed else 403)


def as_minio():
    """What MinIO ignores or adds."""
    s3("PUT", "/minio-like").expect(200)
    s3("PUT", "/minio-like/k", headers={"x-amz-website-redirect-location": "/other"}).expect(200)
    for owner, code in ("111122223333", 200), ("000000000017", 200), ("minio", 200), (os.getuid(), 200), (NOBODY, 403):
        s3("GET", "/minio-like/k", headers={"x-amz-expected-bucket-owner": str(owner)}).expect(code)
        s3("PUT", "/minio-like/copy", headers={"x-amz-copy-source": "/minio-like/k",
                                               "x-amz-source-expected-bucket-owner": str(owner)}).expect(code)
    listed = s3("GET", "/minio-like", query={"prefix": "k", "metadata": "true"})
    assert listed.all("content-type") == [s3("HEAD", "/minio-like/k").headers["content-type"]]


def version(bucket, key):
    listed = s3("GET", bucket, query={"prefix": key}).expect(200)
    assert listed.all("ETag")[0] == s3("HEAD", f"{bucket}/{key}").headers["ETag"]
    return listed.all("ETag")[0], listed.all("LastModified")[0]


def touched_copies():
    """The date of a copy without a digest outlasts a touch, in whichever part of a millisecond it falls."""
    s3("PUT", "/touched").expect(200)
    write("touched/source", bytes(2 * MIB))
    for _ in range(200):
        s3("PUT", "/touched/copy", headers={"x-amz-copy-source": "/touched/source"}).expect(200)
        before = version("/touched", "copy")
        os.utime("touched/copy")
        assert version("/touched", "copy") == before, (before, version("/touched", "copy"))


def renamed_at_once():
    """However new the file, its key is not older than the object that it has replaced."""
    def date():
        return s3("GET", "/published").all("LastModified")[0]

    s3("PUT", "/published").expect(200)
    for _ in range(50):
        write("unpublished", b"new")
        s3("PUT", "/published/k", b"old").expect(200)
        before = date()
        os.rename("unpublished", "published/k")
        assert date() >= before, (date(), before)


def versions():
    """The ETag and the date change with the content, and only then."""
    def after(command, key):
        subprocess.check_call(["sh", "-c", command, key], cwd="versions")
        return version("/versions", key)

    s3("PUT", "/versions").expect(200)
    for key in "written", "new":
        write("versions/" + key, b"x" * 2 * MIB)
    os.rename("versions/new", "versions/renamed")
    s3("PUT", "/versions/put", b"data").expect(200)
    s3("PUT", "/versions/copied", headers={"x-amz-copy-source": "/versions/written"}).expect(200)
    first = {key: version("/versions", key) for key in ("written", "renamed", "put", "copied")}
    write("versions/older", b"")
    older = version("/versions", "older")
    time.sleep(1.1)
    for key, last in first.items():
        s3("PUT", "/versions/" + key, TAGS, query={"tagging": ""}).expect(200)
        for command in ("chmod 640 $0", "setfacl -m u:5:r $0", "chattr +d $0", "touch $0", "fallocate -n -l 3M $0",
                        ": >>$0", "ln $0 a", "mv a b", "ln b a", "rm a"):
            assert after(command, key) == last, (key, command)
        assert version("/versions", "b")[1] > last[1]
        assert "trusted.veristore.links" not in os.listxattr("versions/b")
        for command in ("echo | dd of=b conv=notrunc status=none", "fallocate -p -l 8K $0", "echo >>$0",
                        "truncate -s 2 $0", "echo a >$0", "echo b >$0"):
            now = after(command + " && touch -d @1 $0", key)
            assert now[0] != last[0] and now[1] > first[key][1], (key, command)
            last = now
    assert after("ln older $0 && for n in $(seq 33); do ln older l$n; done", "newer")[1] > older[1]


def upgraded():
    """Release 4635dde has made "copy" and edited "edited"; "dated" has a stored date and a link."""
    root = new_client("--user", "0")
    root("PUT", "/old/again", headers={"x-amz-copy-source": "/old/copy"}).expect(200)
    for key in "copy", "again":
        assert "color" in user_metadata("/old/" + key)
    assert not {"mtime", "md5chksum"} & set(user_metadata("/old/edited"))
    for key in "copy", "edited":
        date = version("/old", key)[1]
        root("PUT", "/old/" + key, TAGS, query={"tagging": ""}).expect(200)
        assert version("/old", key)[1] == date
    assert version("/old", "dated") == ('"664307f506941e7a8985b0382ed23d5e-1"', "2026-12-28T07:33:29.879Z")
    assert version("/old", "link") == ('"664307f506941e7a8985b0382ed23d5e-1"', "2026-12-28T07:33:30.888Z")


def unfilled():
    """Another mount has renamed a new file that its creator never committed."""
    root = new_client("--user", "0")
    assert os.listdir("inbox") == ["unfilled"]
    root("HEAD", "/inbox/unfilled").expect(404)
    assert b"unfinished files" in root("DELETE", "/inbox").expect(409, "BucketNotEmpty").body
    with open("inbox/unfilled", "ab") as file:
        file.write(b"filled")
    assert root("GET", "/inbox/unfilled").expect(200).body == b"filled"


def released():
    """Release 4635dde has stored these without stamps.  No edit hides behind the time of an earlier content."""
    for key in "edited", "summed-edited", "small-edited", "backdated", "written":
        assert "mtime" not in user_metadata("/old/" + key), key
    for key in "copy", "chmodded", "summed":
        assert os.getxattr("old/" + key, "user.s3.x-amz-meta-mtime") == b"5", key
    assert s3("HEAD", "/old/put").expect(200).headers["etag"] == etag_of(read("old/put"))


def dates():
    """A date never validates a version other than the one that it was given for."""
    def modified():
        date = s3("HEAD", "/dates/live/d/k").expect(200).headers["Last-Modified"]
        listed = s3("GET", "/dates", query={"prefix": "live"}).all("LastModified")[0]
        assert email.utils.parsedate_to_datetime(date).isoformat()[:19] == listed[:19]
        return date

    def get(date):
        return s3("GET", "/dates/live/d/k", headers={"if-modified-since": date})

    def swap(name):
        os.rename("dates/live" + name, "dates/retired")
        os.rename("dates/next" + name, "dates/live" + name)

    def restore():
        subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "restore", "dates", "/dates/live"])

    s3("PUT", "/dates").expect(200)
    s3("PUT", "/dates/live/d/k", b"other").expect(200)
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "create", "dates"])
    for change in lambda: swap(""), lambda: swap("/d/k"), restore:
        subprocess.check_call(["rm", "-rf", "dates/retired", "dates/live"])
        s3("PUT", "/dates/next/d/k", b"other").expect(200)
        s3("PUT", "/dates/live/d/k", b"first").expect(200)
        date = modified()
        s3("PUT", "/dates/live/d/sibling").expect(200)
        get(date).expect(304)
        time.sleep(1.1)
        change()
        assert get(date).expect(200).body == b"other"
        s3("GET", "/dates/live/d/k", headers={"if-unmodified-since": date}).expect(412)
        get(modified()).expect(304)
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "delete", "dates"])
    write("dates/live/d/k", b"by a slow clock")
    get(email.utils.formatdate(time.time() + 60, usegmt=True)).expect(200)


def memory_limit():
    """With s3-memory=32M and timeout=3.  Requests wait for memory, and are refused if none comes."""
    uri, headers, _ = s3.prepare("PUT", "/signed/held", payload="UNSIGNED-PAYLOAD")
    held = [s3.connect() for _ in range(32)]
    for connection in held:
        connection.request("PUT", uri, b"x", {**headers, "content-length": 2 * MIB})
    until("they have it all", lambda: status("s3_received_bytes") == len(held))
    s3("GET", "/signed/k").expect(503, "SlowDown")
    s3("HEAD", "/signed/k").expect(200)
    with concurrent.futures.ThreadPoolExecutor(48) as pool:
        jobs = [pool.submit(s3, "GET", "/signed/k") for _ in range(48)]
        for connection in held:
            connection.close()
        assert {job.result().body for job in jobs} == {b"data"}
    assert s3.keys("/signed") == ["k", "pooled"]


def prefixes():
    """Directories without objects are not listed, and give way only to a request that succeeds."""
    def listed():
        return s3("GET", "/ghosts", query={"delimiter": "/"}).expect(200).all("Prefix")[1:]

    for path in "a/empty", "a/z", "b/c/d":
        os.makedirs("ghosts/" + path)
    write("ghosts/a/z/k", b"")
    assert listed() == ["a/"]
    s3("PUT", "/ghosts/a").expect(409)
    s3("PUT", "/ghosts/b", b"x", payload="0" * 64).expect(400)
    s3("DELETE", "/ghosts").expect(409)
    for key, code in ("b", 409), ("b/", 412):  # mkdir has won
        s3("PUT", "/ghosts/" + key, headers={"if-none-match": "*"}).expect(code)
    for key in "b/", "b/c/d/", "b/c/d/":  # until the key is deleted
        s3("DELETE", "/ghosts/" + key).expect(204)
        s3("HEAD", "/ghosts/" + key).expect(404)
        assert listed() == ["a/"]
        for code in 200, 412:
            s3("PUT", "/ghosts/" + key, headers={"if-none-match": "*"}).expect(code)
        s3("DELETE", "/ghosts/" + key).expect(204)
    s3("PUT", "/ghosts/adopted/k").expect(200)
    os.chmod("ghosts/adopted", 0o750)
    for code in 200, 412:
        s3("PUT", "/ghosts/adopted/", headers={"if-none-match": "*"}).expect(code)
    shutil.rmtree("ghosts/adopted")
    s3("PUT", "/ghosts/made/d/k").expect(200)
    os.mkdir("ghosts/made/d/lock")
    s3("DELETE", "/ghosts/made/d/k").expect(204)
    s3("PUT", "/ghosts/made", headers={"if-none-match": "*"}).expect(409)
    os.rmdir("ghosts/made/d/lock")
    for key in "made", "made/":
        s3("PUT", "/ghosts/made/k").expect(200)
        os.unlink("ghosts/made/k")
        s3("PUT", "/ghosts/" + key, headers={"if-none-match": "*"}).expect(200)
        s3("DELETE", "/ghosts/" + key).expect(204)
    assert os.path.isdir("ghosts/a/empty") and os.path.isdir("ghosts/b/c/d")
    s3("PUT", "/ghosts/b").expect(200)
    deep = "ghosts/a/" + ("x" * 250 + "/") * 5
    os.makedirs(deep)
    write(deep + "k", b"")
    s3("GET", "/ghosts").expect(400, "KeyTooLongError")
    os.unlink(deep + "k")
    shutil.rmtree("ghosts/a/" + "x" * 250)
    for key in "a/z/k", "b":
        s3("DELETE", "/ghosts/" + key).expect(204)
    assert listed() == []
    s3("DELETE", "/ghosts").expect(204)


def empty_trees():
    """Directories without objects go many at a time."""
    for method, path, code in ("PUT", "/hollow/k", 200), ("DELETE", "/hollow", 204):
        for n in range(400):
            os.makedirs(f"hollow/k/{n % 100}/{n}")
        before = status("applied_index")
        s3(method, path).expect(code)
        assert status("applied_index") - before < 250, method
        if method == "PUT":
            os.unlink("hollow/k")
    assert not os.path.exists("hollow")


def markers():
    """Pages continue exactly behind names that XML cannot hold."""
    def walk(query, marker, element):
        found = []
        for _ in range(len(names) + 1):
            reply = s3("GET", "/markers", query={**query, "max-uploads" if "uploads" in query else "max-keys": 1})
            found += reply.expect(200).all("Key")
            if reply.all("IsTruncated") == ["false"]:
                break
            query = {**query, marker: reply.all(element)[0]}
        return found

    s3("PUT", "/markers").expect(200)
    names = [b"\1", b"%41", b"a\1%", b"apple", b"b\xfc", b"b\xfe", b"c"]
    for name in names:
        write(b"markers/" + name, b"")
    shown = ["\ufffd", "%41", "a\ufffd%", "apple", "b\ufffd", "b\ufffd", "c"]
    assert walk({}, "marker", "NextMarker") == shown
    assert walk({"marker": "//c"}, "marker", "NextMarker") == shown[2:]
    assert walk({"versions": ""}, "key-marker", "NextKeyMarker") == shown
    assert walk({"list-type": 2}, "continuation-token", "NextContinuationToken") == shown
    uploads = {key: s3.begin_upload("/markers/" + key) for key in ("a\1", "apple")}
    assert walk({"uploads": ""}, "key-marker", "NextKeyMarker") == ["a\ufffd", "apple"]
    for key, upload in uploads.items():
        s3("DELETE", "/markers/" + key, query={"uploadId": upload}).expect(204)


def readers():
    """A reader on the mount always finds a whole file, and a GET keeps its version."""
    s3("PUT", "/readers").expect(200)
    versions = [bytes([n]) * (3000 + n) for n in range(100)]
    s3("PUT", "/readers/k", versions[0]).expect(200)
    writer = threading.Thread(target=lambda: [s3("PUT", "/readers/k", v).expect(200) for v in versions])
    writer.start()
    while writer.is_alive():
        assert read("readers/k") in versions and os.stat("readers/k").st_size >= 3000
    assert read("readers/k") == versions[-1]

    data = os.urandom(24 * MIB)
    for change in (lambda: write("readers/big", b"short"), lambda: s3("DELETE", "/readers/big"),
                   lambda: write("readers/big", bytes(len(data)), "r+b")):
        s3("PUT", "/readers/big", data).expect(200)
        uri, headers, _ = s3.prepare("GET", "/readers/big")
        connection = s3.connect()
        connection.request("GET", uri, headers=headers)
        response = connection.getresponse()
        change()
        assert response.read() == data
        connection.close()


def self_copies():
    """A change of metadata undoes no write, whatever the interleaving."""
    def touch():
        return s3("PUT", "/self/k", headers={"x-amz-copy-source": "/self/k", "x-amz-metadata-directive": "REPLACE"})

    def touch_until_done():
        while not done.is_set():
            statuses.add(touch().status)

    s3("PUT", "/self").expect(200)
    s3("PUT", "/self/k", b"old").expect(200)
    touch().expect(200)
    with open("self/k", "ab", buffering=0) as f:
        f.write(b", new")
        assert touch().status in (200, 409)
    assert read("self/k") == b"old, new"
    done, statuses = threading.Event(), set()
    toucher = threading.Thread(target=touch_until_done, daemon=True)
    toucher.start()
    for n in range(100):
        data = b"%d " % n * 3000
        s3("PUT", "/self/k", data).expect(200)
        assert all(s3("GET", "/self/k").body == data for _ in range(3))
    done.set()
    toucher.join()
    assert statuses <= {200, 409, 503}, statuses


def copy_parts(path, ranges, headers=None):
    upload = s3("POST", path, query={"uploads": ""}, headers=headers).expect(200).all("UploadId")[0]
    for n, (start, end) in enumerate(ranges, 1):
        s3("PUT", path, query={"uploadId": upload, "partNumber": n},
           headers={"x-amz-copy-source": path, "x-amz-copy-source-range": f"bytes={start}-{end - 1}"}).expect(200)
    return upload


def kept_files():
    """A copy onto itself keeps the file, with its attributes, mtime and writers."""
    def whole():
        return s3("PUT", path, headers={"x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE", **given})

    def in_parts():
        upload = copy_parts(path, [(0, 5 * MIB), (5 * MIB, size)], given)
        reply = s3.complete(path, upload, [data[:5 * MIB], data[5 * MIB:]])
        assert s3("GET", path, query={"partNumber": 2}).body == data[5 * MIB:]
        return reply

    def served():
        return {"x-amz-meta-" + name: value for name, value in user_metadata(path).items()}

    s3("PUT", "/same").expect(200)
    write("same/k", b"")
    os.setxattr("same/k", "user.mine", b"1")
    path, given = "/same/k", {"x-amz-meta-mtime": "17"}
    for copy, size in (whole, 3), (whole, 2 * MIB), (in_parts, 5 * MIB + 3):
        data = os.urandom(size)
        write("same/k", data)
        inode = os.stat("same/k").st_ino
        os.setxattr("same/k", "user.s3.x-amz-meta-old", b"1")
        os.utime("same/k", (1, 1))
        with open("same/k", "ab", buffering=0) as f:
            assert copy().expect(200).all("ETag") == [s3("HEAD", path).headers["ETag"]]
            assert os.stat("same/k").st_ino == inode and os.stat("same/k").st_mtime == 1
            assert os.getxattr("same/k", "user.mine") == b"1" and served() == given
            os.utime("same/k", (2, 2))
            assert served() == given
            f.write(b"later")
        assert s3("GET", path).body == data + b"later" and not served()


def linked_keys():
    """A request for one link leaves the metadata of the others."""
    def replace(headers):
        return s3("PUT", path, headers={"x-amz-copy-source": path, "x-amz-metadata-directive": "REPLACE", **headers})

    os.mkdir("links")
    write("links/other", b"data")
    path, given = "/links/k", {"x-amz-meta-color": "red"}
    for copy in lambda: replace(given), lambda: s3.complete(path, copy_parts(path, [(0, 4)], given), [b"data"]):
        os.link("links/other", "links/k")
        s3("PUT", path, TAGS, query={"tagging": ""}).expect(409)
        s3("DELETE", path, query={"tagging": ""}).expect(204)
        replace({"x-amz-meta-mtime": "17", "content-type": "binary/octet-stream"}).expect(200)
        assert os.path.samefile("links/k", "links/other")
        copy().expect(200)
        assert [s3("HEAD", p).headers["x-amz-meta-color"] for p in (path, "/links/other")] == ["red", None]
        assert read("links/k") == b"data"
        os.unlink("links/k")


def early_metadata():
    """What a program sets while it overwrites a file never describes the old content."""
    def shown(key):
        reply = s3("GET", "/early/" + key).expect(200)
        return reply.body, {name: value for name in "abcd" if (value := reply.headers["x-amz-meta-" + name])}

    s3("PUT", "/early").expect(200)
    s3("PUT", "/early/put", b"old", headers={"x-amz-meta-a": "old"}).expect(200)
    write("early/written", b"old")
    for key in "put", "written":
        before = shown(key)
        with open("early/" + key, "wb", 0) as f:
            f.write(b"new")
            assert shown(key) == before
            for name in "b", "c":
                os.setxattr(f.fileno(), "user.s3.x-amz-meta-" + name, b"new")
            assert shown(key) == (b"new", {"b": "new", "c": "new"})
            os.utime(f.fileno(), (5, 5))
        assert shown(key) == (b"new", {"b": "new", "c": "new"})
        with open("early/" + key, "ab", 0) as f:
            os.setxattr(f.fileno(), "user.s3.x-amz-meta-d", b"new")
            f.write(b"er")
        assert shown(key) == (b"newer", {})


def open_files():
    """A copy has the writes so far, and then a DELETE is an rm."""
    os.mkdir("open")
    write("open/k", b"head")
    with open("open/k", "ab", buffering=0) as f:
        f.write(b"rows")
        s3("PUT", "/open/moved", headers={"x-amz-copy-source": "/open/k"}).expect(200)
        assert read("open/moved") == b"headrows"
        reply = s3("GET", "/open/k")
        s3("GET", "/open/k", headers={"range": "bytes=1-", "if-range": reply.headers["Last-Modified"]}).expect(200)
        s3("DELETE", "/open/k").expect(204)
        f.write(b"rest")
    for mode in "wb", "r+b":
        write("open/k", b"head")
        with open("open/k", mode, buffering=0) as f:
            f.write(b"synced")
            os.fsync(f.fileno())
            s3("DELETE", "/open/k").expect(204)
            f.write(b"rest")
    assert os.listdir("open") == ["moved"]


def unfinished_files():
    """A DELETE discards no replacement under way."""
    os.mkdir("unfinished")
    write("unfinished/k", b"old")
    with open("unfinished/k", "wb", buffering=0) as f:
        f.write(b"new")
        s3("DELETE", "/unfinished/k").expect(409)
        for others in 0, 100:
            body = b"<Delete><Object><Key>k</Key></Object>%s</Delete>" % (b"<Object><Key>x</Key></Object>" * others)
            write("unfinished/x", b"")
            s3("POST", "/unfinished", body, query={"delete": ""}).expect(409, "ConditionalRequestConflict")
            assert os.path.exists("unfinished/x") == (not others)
    assert read("unfinished/k") == b"new"
    for n in range(200):
        write("unfinished/k", b"closed")
        with open("unfinished/k", "rb") if n % 2 else contextlib.nullcontext():
            s3("DELETE", "/unfinished/k").expect(204)
        assert os.listdir("unfinished") == []


def refusals():
    """What would have no effect, or the wrong one, fails."""
    force = {"x-minio-force-delete": "true"}
    s3("PUT", "/refused").expect(200)
    s3("PUT", "/refused/d/k", b"old").expect(200)
    s3("PUT", "/refused/d/k", headers={"if-match": "W/" + etag_of(b"old")}).expect(412)
    s3("PUT", "/refused/d/k", headers={"if-match": 'W/"a", ' + etag_of(b"old")}).expect(200)
    s3("GET", "/refused/d/k", headers={"if-none-match": "W/" + etag_of(b"")}).expect(304)
    s3("GET", "/refused/d/k", query={"versionId": ""}).expect(200)
    s3("PUT", "/refused/tar", headers={"x-amz-meta-snowball-auto-extract": "true"}).expect(501)
    for key in "d", "d/":
        s3("DELETE", "/refused/" + key, headers=force).expect(501)
    s3("DELETE", "/refused/d/k", headers=force).expect(204)
    assert os.listdir("refused") == []


def copied_parts():
    """An upload with parts of its own object undoes no write."""
    s3("PUT", "/own").expect(200)
    for start, end in (0, 4), (0, 2), (2, 4):
        write("own/k", b"data")
        upload, parts = copy_parts("/own/k", [(start, end)]), [b"data"[start:end]]
        write("own/k", b"more", "ab")
        s3.complete("/own/k", upload, parts).expect(409)
        s3("DELETE", "/own/k", query={"uploadId": upload}).expect(204)
        assert read("own/k") == b"datamore"
        s3.complete("/own/k", copy_parts("/own/k", [(start, end)]), parts).expect(200)
        assert [read("own/k")] == parts


def stand_ins():
    """What a listing shows for a name that XML cannot hold is never reported as deleted or empty."""
    s3("PUT", "/odd").expect(200)
    os.mkdir(b"odd/d\xfcr")
    for name in b"caf\xe9", b"\1", b"\xe9t\xe9", b"d\xfcr/k", b"\xe9" * 100:
        write(b"odd/" + name, b"")
    shown = s3.keys("/odd")
    assert len(shown) == 5
    for key in "cafe", "caf\ufffds":
        s3("PUT", "/odd/" + key).expect(200)
    for key in shown:
        for method in "GET", "DELETE":
            s3(method, "/odd/" + key).expect(409)
        for query in {"marker": key}, {"list-type": "2", "start-after": key}, {"versions": "", "key-marker": key}:
            s3("GET", "/odd", query=query).expect(409)
        body = f"<Delete><Object><Key>{key}</Key></Object></Delete>".encode()
        s3("POST", "/odd", body, query={"delete": ""}).expect(409)
    s3("GET", "/odd", query={"prefix": "d\ufffdr/"}).expect(409)
    for agent in "rclone/v1.70", "s3fs/1.90", "aws-cli/1.45":
        reply = s3("GET", "/odd", query={"encoding-type": "url"}, headers={"user-agent": agent}).expect(200)
        assert {"caf%E9", "%01", "d%FCr/k"} <= set(reply.all("Key")), reply.body
    s3("GET", "/odd/caf\udce9").expect(200)
    for key in "caf\ufffds", "caf\ufffds", "caf\udce9", "caf\ufffd":
        s3("DELETE", "/odd/" + key).expect(204)


def bodies():
    """Each form of a body is accepted, and none that is damaged leaves anything."""
    s3("PUT", "/bodies").expect(200)
    data = os.urandom(MIB + 150000)
    for form in ("STREAMING-UNSIGNED-PAYLOAD-TRAILER", f"STREAMING-{ALGORITHM}-PAYLOAD",
                 f"STREAMING-{ALGORITHM}-PAYLOAD-TRAILER"):
        headers = {"content-encoding": "aws-chunked", "x-amz-decoded-content-length": len(data)}
        if form.endswith("TRAILER"):
            headers["x-amz-trailer"] = "x-amz-checksum-crc32"
        uri, headers, signer = s3.prepare("PUT", "/bodies/d/k", headers=headers, payload=form)
        body = aws_chunked(signer, data, form, crc32(data))
        flipped = body[:500] + bytes([body[500] ^ 1]) + body[501:]
        s3.send("PUT", uri, flipped, headers).expect(403 if ALGORITHM in form else 400)
        s3.send("PUT", uri, body[:-200], headers).expect(400)
        s3.send("PUT", uri, b"zz\r\n" + body, headers).expect(400)
        assert os.listdir("bodies") == []
        s3.send("PUT", uri, iter([body[:77], body[77:]]), headers).expect(200)
        reply = s3("GET", "/bodies/d/k", headers={"x-amz-checksum-mode": "ENABLED"})
        assert reply.body == data and "Content-Encoding" not in reply.headers
        assert reply.headers["x-amz-checksum-crc32"] == (crc32(data) if "TRAILER" in form else None)
        s3("DELETE", "/bodies/d/k").expect(204)
    s3("PUT", "/bodies/k", b"x", payload="0" * 64).expect(400, "XAmzContentSHA256Mismatch")
    s3("PUT", "/bodies/k", b"x", headers={"content-md5": "A" * 22 + "=="}).expect(400, "BadDigest")
    s3("PUT", "/bodies/k", b"x", headers={"x-amz-checksum-crc32": crc32(b"y")}).expect(400, "BadDigest")
    s3("PUT", "/bodies/k", headers={"x-amz-meta-a": "x" * 2048}).expect(400, "MetadataTooLarge")
    s3("PUT", "/bodies/k", headers={"other": "x" * 17000}).expect(400, "RequestHeaderSectionTooLarge")
    s3("PUT", "/bodies/k", headers={"content-length": 6 << 30}).expect(400, "EntityTooLarge")
    s3("POST", "/bodies", bytes(3 * MIB), query={"delete": ""}).expect(400, "MaxMessageLengthExceeded")
    s3("POST", "/bodies", b"<!DOCTYPE a><Delete/>", query={"delete": ""}).expect(400, "MalformedXML")
    for options in ({"query": {"restore": ""}}, {"query": {"newOperation": ""}}, {"query": {"partNumber": 1}},
                    {"headers": {"x-amz-acl": "public-read-write"}},
                    {"headers": {"if-unmodified-since": "Sat, 01 Jan 2000 00:00:00 GMT"}},
                    {"headers": {"x-amz-server-side-encryption": "AES256"}}):
        s3("PUT", "/bodies/k", **options).expect(501, "NotImplemented")
    assert os.listdir("bodies") == []


def signatures():
    s3("PUT", "/signed").expect(200)
    s3("PUT", "/signed/k", b"data").expect(200)
    s3.send("GET", "/signed/k").expect(403, "AccessDenied")
    Client(ADDRESS, {**s3.key, "secret_key": "x"})("GET", "/signed/k").expect(403, "SignatureDoesNotMatch")
    s3("GET", "/signed/k", age_s=3600).expect(403, "RequestTimeTooSkewed")
    uri, headers, _ = s3.prepare("PUT", "/signed/other")
    s3.send("PUT", uri, b"", {**headers, "x-amz-copy-source": "/signed/k"}).expect(403, "AccessDenied")
    item = {"x-amz-meta-a": "b"}
    s3.send("PUT", s3.presign("PUT", "/signed/item", 600, headers=item)).expect(403)
    url = s3.presign("PUT", "/signed/item", 600, query=item, headers=item)
    s3.send("PUT", url, headers={"x-amz-meta-a": "other"}).expect(403)
    s3.send("PUT", url).expect(200)
    assert s3("HEAD", "/signed/item").headers["x-amz-meta-a"] == "b"
    s3("DELETE", "/signed/item").expect(204)
    url = s3.presign("GET", "/signed/k", 3600)
    assert s3.send("GET", url).expect(200).body == b"data"
    s3.send("DELETE", url).expect(403, "SignatureDoesNotMatch")
    s3.send("GET", s3.presign("GET", "/signed/k", 60, age_s=120)).expect(403, "AccessDenied")
    assert s3("GET", "/k", headers={"host": "signed.localhost:1"}).expect(200).body == b"data"
    s3("GET", "/signed/k", headers={"host": "missing.localhost:1"}).expect(404, "NoSuchBucket")
    os.mkdir("db")  # too short for CreateBucket, but a bucket all the same
    s3("PUT", "/db/k", b"short").expect(200)
    assert s3("GET", "/k", headers={"host": "db.localhost:1"}).expect(200).body == b"short"
    os.remove("db/k")
    os.rmdir("db")
    for query in "events=a&events=b", "events=b&events=a":  # minio-go does not sort the values
        _, headers, signer = s3.prepare("GET", "/signed")
        prefix = headers.pop("authorization").rpartition("=")[0]
        signature = signer.sign_request("GET", "/signed", query, headers, headers["x-amz-content-sha256"])
        headers["authorization"] = f"{prefix}={signature}"
        s3.send("GET", "/signed?events=b&events=a", headers=headers).expect(501)
        s3.send("GET", "/signed?events=b&events=c", headers=headers).expect(403)
    gone = new_client()
    gone("GET", "/signed/k").expect(200)
    admin(DATA, "key", "delete", gone.key["name"])
    gone("GET", "/signed/k").expect(403, "InvalidAccessKeyId")


def late_bodies():
    """The key counts as it is at the end of a body, and the expiry of a URL at its start."""
    def send(uri, headers, body, meanwhile):
        with contextlib.closing(s3.connect()) as connection:
            connection.request("PUT", uri, headers={"expect": "100-continue", **headers})
            assert connection.sock.recv(1000).startswith(b"HTTP/1.1 100")
            meanwhile()
            connection.send(body)
            return Reply(connection.getresponse())

    def withdraw():
        admin(DATA, "key", "delete", client.key["name"])
        if returns:
            subprocess.run(["veristore-admin", "-s", DATA, "key", "import", client.key["access_key"],
                            "--user", "0", "--read-only"],
                           input=client.key["secret_key"].encode(), check=True, capture_output=True)

    os.mkdir("late")
    for returns in False, True:
        for headers, body in (({"transfer-encoding": "chunked"}, b"0\r\n\r\n"), ({"content-length": 1}, b"x"),
                              ({"content-length": MIB}, bytes(MIB))):
            client = new_client()
            send(client.presign("PUT", "/late/k", 600), headers, body, withdraw).expect(403)
    assert os.listdir("late") == []
    url = s3.presign("PUT", "/late/k", 4)
    send(url, {"content-length": 1}, b"x",
         lambda: until("it expires", lambda: s3.send("PUT", url).status == 403)).expect(200)


def confinement():
    for bucket in "mine", "other":
        s3("PUT", "/" + bucket).expect(200)
        s3("PUT", f"/{bucket}/k", b"data").expect(200)
    limited, reader = new_client("--bucket", "mine", "--bucket", "new"), new_client("--read-only")
    assert limited("GET", "/").all("Name") == ["mine"]
    for method, path in ("GET", "/other/k"), ("GET", "/other"), ("PUT", "/third"), ("GET", "/missing"):
        limited(method, path).expect(403)
    limited("PUT", "/mine/c", headers={"x-amz-copy-source": "/other/k"}).expect(403)
    limited("PUT", "/mine/c", headers={"x-amz-copy-source": "/mine/../other/k"}).expect(400)
    reader("GET", "/mine/k").expect(200)
    for method in "PUT", "DELETE":
        reader(method, "/mine/k").expect(403)
    os.symlink("../other/k", "mine/link")
    os.symlink("../other", "mine/dir")
    os.symlink("other", "linked")
    os.mkfifo("mine/fifo")
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "create", "s"])
    for path in "/mine/link", "/mine/dir/k", "/mine/fifo", "/linked/k", "/.snapshots/s/mine/k", "/.recovered":
        s3("GET", path).expect(404)
    for key in "link", "dir/k", "fifo":
        s3("PUT", "/mine/" + key).expect(409)
        s3("PUT", "/mine/c", headers={"x-amz-copy-source": "/mine/" + key}).expect(404)
        s3("DELETE", "/mine/" + key).expect(204)
    assert s3.keys("/mine") == ["k"] and s3.keys("/mine", prefix="k/") == []
    for prefix in "dir/", "dir/k", "dir/a/b/":
        s3("GET", "/mine", query={"prefix": prefix}).expect(409, "KeyConflict")
    assert read("mine/link") == b"data"
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "delete", "s"])


def permissions():
    user = new_client("--user", f"{NOBODY}:{NOBODY}")
    s3("PUT", "/modes").expect(200)
    os.chmod("modes", 0o755)
    s3("PUT", "/modes/k", b"data").expect(200)
    s3("PUT", "/modes/private/k", b"data").expect(200)
    os.chmod("modes/private", 0o700)
    user("GET", "/modes/k").expect(200)
    assert b"private/" in user("GET", "/modes").expect(403, "AccessDenied").body
    assert user("GET", "/modes", query={"delimiter": "/"}).expect(200).all("Prefix") == ["", "private/"]
    for method, path in (("PUT", "/modes/new"), ("DELETE", "/modes/k"), ("PUT", "/theirs"),
                         ("GET", "/modes/private/k"), ("GET", "/modes/private/missing"),
                         ("DELETE", "/modes")):
        user(method, path).expect(403)
    os.chmod("modes", 0o1777)
    user("PUT", "/modes/d/new").expect(200)
    assert {os.stat(p).st_uid for p in ("modes/d", "modes/d/new")} == {NOBODY}
    user("DELETE", "/modes/k").expect(403)
    os.chmod("modes", 0o777)
    user("PUT", "/modes/k").expect(403)
    os.chmod("modes/k", 0o600)
    user("GET", "/modes/k").expect(403)
    user("PUT", "/modes/c", headers={"x-amz-copy-source": "/modes/k"}).expect(403)
    subprocess.check_call(["setfacl", "-m", f"u:{NOBODY}:rw", "modes/k"])
    acl = os.getxattr("modes/k", "system.posix_acl_access")
    for data in b"small", bytes(2 * MIB):
        user("PUT", "/modes/k", data).expect(200)
        assert os.getxattr("modes/k", "system.posix_acl_access") == acl
        assert os.stat("modes/k").st_uid == os.getuid()
    subprocess.check_call(["setfacl", "-d", "-m", f"g:{NOBODY}:---", "modes"])
    s3("PUT", "/modes/x/y/k", bytes(2 * MIB)).expect(200)
    user("GET", "/modes/x/y/k").expect(403)
    upload = s3.begin_upload("/modes/up")
    user.put_part("/modes/up", upload, 1, b"x").expect(403)
    s3("DELETE", "/modes/up", query={"uploadId": upload}).expect(204)
    if os.getuid() == 0:
        subprocess.check_call(["chattr", "+i", "modes/k"])
        for method in "PUT", "DELETE":
            s3(method, "/modes/k").expect(403)
        subprocess.check_call(["chattr", "-i", "modes/k"])
        # The flags of a directory protect its folder objects as they protect its files.
        for flag, added in ("i", 403), ("a", 200):
            for key in "file", "folder/":
                s3("PUT", f"/modes/{flag}/{key}", b"first").expect(200)
            os.mkdir(f"modes/{flag}/plain")
            for source, status in ("missing", 404), (flag + "/plain", 404), (flag + "/file", 409):
                s3("PUT", f"/modes/{flag}", headers={"x-amz-copy-source": "modes/" + source}).expect(status)
            subprocess.check_call(["chattr", "+" + flag, f"modes/{flag}"])
            for key in "file", "folder/":
                for method in "PUT", "DELETE":
                    s3(method, f"/modes/{flag}/{key}").expect(403)
                assert s3("GET", f"/modes/{flag}/{key}").expect(200).body == b"first"
            s3("DELETE", f"/modes/{flag}/plain/").expect(204)
            # A tier tests its right to upload with a wrong checksum.
            s3("PUT", f"/modes/{flag}/probe", b"x", headers={"content-md5": "A" * 22 + "=="}).expect(max(added, 400))
            for key in "new", "plain/":
                s3("PUT", f"/modes/{flag}/{key}").expect(added)
            subprocess.check_call(["chattr", "-" + flag, f"modes/{flag}"])


def adopted():
    """A directory that was made for a key stays once a mount has given it permissions of its own."""
    s3("PUT", "/adopted").expect(200)
    changes = {"mode": lambda d: os.chmod(d, 0o700), "owner": lambda d: os.chown(d, os.getuid(), -1),
               "acl": lambda d: subprocess.check_call(["setfacl", "-d", "-m", "o::---", d]),
               "xattr": lambda d: os.setxattr(d, "user.note", b"x"), "time": os.utime}
    for name, change in changes.items():
        s3("PUT", f"/adopted/{name}/k").expect(200)
        change("adopted/" + name)
        s3("DELETE", f"/adopted/{name}/k").expect(204)
    assert sorted(os.listdir("adopted")) == sorted(changes)  # the mount has used them all
    if os.getuid() == 0:
        assert [name for name in changes if "trusted.veristore.made" in os.listxattr("adopted/" + name)] == ["time"]
        os.setxattr("adopted/mode", "trusted.veristore.made", b"")
        assert os.listxattr("adopted/mode") == ["trusted.veristore.digest"]
    s3("HEAD", "/adopted/mode/").expect(404)


def restored_folders():
    """The validators of a folder object change with its body, also if root sets that."""
    body, digest, made = ("trusted.veristore." + name for name in ("body", "digest", "made"))

    def changes_to(content, change):
        before = s3("GET", "/restored/d/").expect(200).headers
        time.sleep(1.1)  # dates have whole seconds
        change()
        for condition, header in ("if-modified-since", "last-modified"), ("if-none-match", "etag"):
            assert s3("GET", "/restored/d/", headers={condition: before[header]}).expect(200).body == content
        s3("GET", "/restored/d/", headers={"if-unmodified-since": before["last-modified"]}).expect(412)

    def restore(saved, *names):
        for name in names:
            os.setxattr("restored/d", name, saved[name])

    os.mkdir("restored")
    uri, headers, _ = s3.prepare("PUT", "/restored/d/", payload="UNSIGNED-PAYLOAD")
    connection = s3.connect()
    connection.putrequest("PUT", uri, skip_host=True)
    for name, value in headers.items():
        if name.lower() != "content-length":
            connection.putheader(name, value)
    connection.endheaders()
    assert connection.getresponse().status == 200, "a folder needs no Content-Length"
    if os.getuid() != 0:
        return
    etag = s3("PUT", "/restored/d/", b"v1").expect(200).headers["etag"]
    first = {name: os.getxattr("restored/d", name) for name in (body, digest)}
    for order in (digest, body), (body, digest):
        s3("PUT", "/restored/d/", b"v2").expect(200)
        changes_to(b"v1", lambda: restore(first, *order))
    restored = s3("GET", "/restored/d/").expect(200).headers
    assert restored["etag"] == etag
    stored = os.getxattr("restored/d", digest)
    restore(first, body, digest)
    assert os.getxattr("restored/d", digest) == stored, "the same content has a new date"
    changes_to(b"longer", lambda: os.setxattr("restored/d", body, b"longer"))
    changes_to(b"", lambda: os.removexattr("restored/d", body))

    # rsync -X removes what it has listed after it has set the rest.
    s3("PUT", "/restored/made/k").expect(200)
    os.setxattr("restored/made", "user.note", b"x")
    os.removexattr("restored/made", made)


def folder_snapshots():
    """A restore dates a folder object anew, as it does a file, and leaves later uploads alone."""
    keys = "/undone/p/", "/undone/p/d/", "/undone/p/f"
    s3("PUT", "/undone").expect(200)
    for key in keys:
        s3("PUT", key, b"v1").expect(200)
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "create", "undone"])
    for path in "/undone/p", "/undone":
        time.sleep(1.1)  # dates have whole seconds
        seen = {}
        for key in keys:
            s3("PUT", key, b"v2").expect(200)
            seen[key] = s3("HEAD", key).expect(200).headers["last-modified"]
        s3("PUT", "/undone/p/later", b"v2").expect(200)
        for key in "/undone/p/", "/undone/p/later":
            date = s3("HEAD", key).expect(200).headers["last-modified"]
            s3("GET", key, headers={"range": "bytes=1-", "if-range": date}).expect(206)
        time.sleep(1.1)
        subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "restore", "undone", path])
        for key in keys:
            assert s3("GET", key, headers={"if-modified-since": seen[key]}).expect(200).body == b"v1"
            s3("GET", key, headers={"if-unmodified-since": seen[key]}).expect(412)
    subprocess.check_output(["veristore-admin", "-s", DATA, "snapshot", "delete", "undone"])


def completions():
    """Of a completion and an abort at once, exactly one succeeds."""
    s3("PUT", "/completions").expect(200)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        for n in range(60):
            path, part = f"/completions/{n}", bytes(20000)
            upload = s3.begin_upload(path)
            s3.put_part(path, upload, 1, part).expect(200)
            jobs = (pool.submit(s3.complete, path, upload, [part]),
                    pool.submit(s3, "DELETE", path, query={"uploadId": upload}))
            results = [job.result().status for job in jobs] + [os.path.exists(path[1:])]
            assert results in ([200, 404, True], [404, 204, False]), results


def upload_begins():
    s3("PUT", "/uploads").expect(200)
    upload = s3.begin_upload("/uploads/d/big")
    s3.begin_upload("/uploads/abandoned")
    for number in 1, 2:
        s3.put_part("/uploads/d/big", upload, number, PARTS[number - 1]).expect(200)
    assert os.listdir("uploads") == [] and not [n for n in os.listdir(".") if n.startswith(".")]


def upload_ends():
    """After a crash.  Neither the completion nor a copy writes the data again."""
    listing = s3("GET", "/uploads", query={"uploads": ""}).expect(200)
    assert listing.all("Key") == ["abandoned", "d/big"]
    upload = listing.all("UploadId")[1]
    assert s3("GET", "/uploads/d/big", query={"uploadId": upload}).all("PartNumber") == ["1", "2"]
    s3.complete("/uploads/d/big", upload, PARTS).expect(400, "InvalidPart")
    s3.put_part("/uploads/d/big", upload, 3, PARTS[2]).expect(200)
    live = status("live_bytes")
    for _ in range(2):
        s3.complete("/uploads/d/big", upload, PARTS, headers={"if-none-match": "*"}).expect(200)
    for others in PARTS[:2], PARTS[::-1]:
        s3.complete("/uploads/d/big", upload, others).expect(404, "NoSuchUpload")
    s3.complete("/uploads/d/big", upload, PARTS, headers={"x-amz-mp-object-size": 1}).expect(400)
    s3("PUT", "/uploads/copy", headers={"x-amz-copy-source": "uploads/d/big"}).expect(200)
    assert status("live_bytes") - live < 2 * MIB
    assert read("uploads/d/big") == read("uploads/copy") == b"".join(PARTS)
    assert s3("GET", "/uploads/d/big", query={"partNumber": 3}).expect(206).body == PARTS[2]
    assert s3("GET", "/uploads/copy", headers={"range": "bytes=-5"}).expect(206).body == b"\2tail"
    s3("PUT", "/uploads/plain", b"plain").expect(200)
    assert s3("GET", "/uploads/plain", query={"partNumber": 1}).expect(206).headers["content-range"] == "bytes 0-4/5"
    s3("DELETE", "/uploads/plain").expect(204)


def full_disk():
    s3("PUT", "/full").expect(200)
    data, count = os.urandom(3 * MIB), 0
    while (reply := s3("PUT", f"/full/d/{count}", data)).status == 200:
        count += 1
    reply.expect(507, "InsufficientStorage")
    for size in MIB, 1 << 16, 3000:
        while s3("PUT", f"/full/d/{count}", data[:size]).status == 200:
            count += 1
    reply = s3("PUT", "/full/copy", headers={"x-amz-copy-source": "full/d/0"})
    assert reply.status in (200, 507), reply.status
    s3("DELETE", "/full/copy").expect(204)
    assert len(s3.keys("/full")) == count and s3("GET", "/full/d/0").body == data
    for key in s3.keys("/full"):
        s3("DELETE", "/full/" + key).expect(204)
    until("there is space again", lambda: s3("PUT", "/full/again", data).status == 200)


def is_closed(sock):
    try:
        return sock.recv(1) == b""
    except ConnectionError:
        return True


def connect():
    host, port = ADDRESS.split(":")
    return socket.create_connection((host, int(port)), TIMEOUT_S)


def connection_limit():
    """With s3-connections=4.  Idle connections give way to new ones, and busy ones do not."""
    def begin_put():
        connection = s3.connect()
        connection.request("PUT", uri, b"x", {**headers, "content-length": 2})
        return connection

    uri, headers, _ = s3.prepare("PUT", "/signed/pooled", payload="UNSIGNED-PAYLOAD")
    pool = []
    for _ in range(12):
        pool.append(begin_put())
        pool[-1].send(b"y")
        Reply(pool[-1].getresponse()).expect(200)
    assert is_closed(pool[0].sock)
    for connection in pool:
        connection.close()
    until("no connection is open", lambda: status("s3_connections") == 0)
    received = status("s3_received_bytes")
    held = [begin_put() for _ in range(4)]
    until("they are busy", lambda: status("s3_received_bytes") == received + 4)
    silent = [connect() for _ in range(30)]  # more than the spare threads
    assert s3("GET", "/").expect(503, "SlowDown").headers["connection"] == "close"
    assert status("s3_refused_connections") == 0
    for sock in held + silent:
        sock.close()
    until("they are closed", lambda: status("s3_connections") == 0)
    s3("GET", "/").expect(200)


def slow_head():
    """With s3-idle=1.  A steady trickle of bytes does not keep a connection."""
    def trickle():
        try:
            sock.sendall(b"x")
            return False
        except OSError as e:
            return e.errno in (errno.EPIPE, errno.ECONNRESET)

    sock = connect()
    until("the connection is closed", trickle)


def stop_in_flight():
    """The daemon stops although a client stalls in a body, and the object does not appear."""
    uri, headers, _ = s3.prepare("PUT", "/uploads/stalled", payload="UNSIGNED-PAYLOAD")
    connection = s3.connect()
    connection.request("PUT", uri, bytes(3 * MIB), {**headers, "content-length": 9 * MIB})
    until("the body has arrived", lambda: status("s3_received_bytes") >= 3 * MIB)
    os.chdir("/")
    os.kill(status("pid"), signal.SIGTERM)
    try:
        raise AssertionError(connection.getresponse().status)
    except (http.client.HTTPException, ConnectionError):
        pass


for case in sys.argv[4:]:
    started = time.monotonic()
    globals()[case]()
    print(f"{case}: {time.monotonic() - started:.1f} s")
