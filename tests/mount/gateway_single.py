"""The cases of gateway_single.sh: ADDRESS DATA_DIR MOUNTPOINT CASE..."""
import base64
import concurrent.futures
import contextlib
import datetime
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
from gateway_client import ALGORITHM, PATIENCE_S, Client, Reply, admin, aws_chunked, crc32, etag_of, until

ADDRESS, DATA, MNT = sys.argv[1:4]
MIB = 1 << 20
PARTS = [bytes([n]) * 5 * MIB for n in (1, 2)] + [b"tail"]
TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"
NOBODY = 54321
os.chdir(MNT)


def new_client(*options):
    return Client(ADDRESS, admin(DATA, "key", "create", os.urandom(6).hex(), *options))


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
    assert os.listdir("files") == ["kept"]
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
                assert "x-amz-meta-mtime" not in found and found["content-type"] == "text/plain"
    for mode in "wb", "r+b":
        s3("PUT", "/meta/k", b"old", headers=given).expect(200)
        with open("meta/k", mode, buffering=0) as f:
            f.write(b"new")
            reply = s3("GET", "/meta/k")
            assert mode != "wb" or (reply.body, reply.headers["x-amz-meta-mtime"]) == (b"old", "17")
            os.setxattr("meta/k", "user.s3.x-amz-meta-new", b"1")
        assert [h for h in s3("HEAD", "/meta/k").headers if h.startswith("x-amz-meta-")] == ["x-amz-meta-new"]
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
        return {h[11:] for h in s3("HEAD", "/kept/k").expect(200).headers if h.startswith("x-amz-meta-")}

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

    for edit, wanted in (":", {"mtime", "iv"}), ("printf x 1<>n", set()):
        put()
        subprocess.check_call("touch k && touch -d @1 k", shell=True, cwd="kept")
        assert served() == {"mtime", "iv"}
        subprocess.check_call(f"cp -a k n && {edit} && mv n k", shell=True, cwd="kept")
        assert served() == wanted, edit

    put()
    subprocess.check_call("cp -a kept/k kept/copy && mv kept/copy kept/k", shell=True)
    assert served() == {"mtime", "iv"}
    os.utime("kept/k")
    assert served() == {"mtime", "iv"}
    os.setxattr("kept/k", "user.s3-stamp", b"4 1")  # as on an editor's copy
    os.setxattr("kept/k", "user.s3.x-amz-meta-iv", b"2")
    assert served() == {"iv"}

    # A write through an older release removes only the digest, and its PUT leaves no stamp.
    for missing in ([], ["user.s3-stamp"]) if os.getuid() == 0 else ():
        put()
        for name in ["trusted.veristore.digest"] + missing:
            os.removexattr("kept/k", name)
        assert served() == {"iv"}


def returned_copies():
    """A file with the size, mtime and attributes of an upload has its metadata only with its content."""
    rclone = new_client()
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    os.mkdir("returned")
    for client, method, size in (s3, "GET", 1), (s3, "HEAD", 1), (rclone, "HEAD", 2 * MIB), (s3, "GET", 2 * MIB):
        for byte in b"a", b"b":
            s3("PUT", "/returned/k", b"a" * size, headers={"x-amz-meta-mtime": "5", "x-amz-meta-sha": "5"}).expect(200)
            write("returned/back", byte * size)
            shutil.copystat("returned/k", "returned/back")
            os.rename("returned/back", "returned/k")
            listed = s3("GET", "/returned", query={"list-type": "2", "prefix": "k", "metadata": "true"}).expect(200)
            assert listed.all("X-Amz-Meta-Sha") == listed.all("X-Amz-Meta-Mtime") == ["5"] * (byte == b"a")
            reply = client("PUT", "/returned/copy", headers={"x-amz-copy-source": "/returned/k"}).expect(200)
            assert reply.all("ETag") == [reply.headers["ETag"]]
            for key in "k", "copy":
                found = client(method, "/returned/" + key).expect(200).headers
                assert {found["x-amz-meta-" + name] == "5" for name in ("mtime", "sha")} == {byte == b"a"}, found

    # Of a multipart upload or a large copy, only the tool knows the MD5.
    write("returned/large", b"a" * 2 * MIB)
    md5 = etag_of(read("returned/large"))[1:-1]
    encoded = base64.b64encode(bytes.fromhex(md5)).decode()
    for name, value in ("md5chksum", encoded), ("s3cmd-attrs", f"md5:{md5}/uid:0"):
        given = {"x-amz-meta-" + name: value, "x-amz-meta-mtime": "5", "x-amz-meta-sha": "5"}
        for byte in b"a", b"b":
            s3("PUT", "/returned/k", headers={"x-amz-copy-source": "/returned/large",
                                              "x-amz-metadata-directive": "REPLACE", **given}).expect(200)
            write("returned/back", byte * 2 * MIB)
            shutil.copystat("returned/k", "returned/back")
            os.rename("returned/back", "returned/k")
            for method in "HEAD", "GET":
                found = rclone(method, "/returned/k").expect(200).headers
                assert {found[header] == text for header, text in given.items()} == {byte == b"a"}, found


def put_parts(path, parts, headers):
    upload = s3("POST", path, query={"uploads": ""}, headers=headers).expect(200).all("UploadId")[0]
    for n, part in enumerate(parts, 1):
        s3.put_part(path, upload, n, part).expect(200)
    s3.complete(path, upload, parts).expect(200)


def proved_copies():
    """However an object was made, a copy of its attributes counts with its content and with no other."""
    def check(key):
        data = read("proved/" + key)
        for content in data, data[:-1] + b"!", b"edited":
            write("proved/back", content)
            shutil.copystat("proved/" + key, "proved/back")
            assert ("x-amz-meta-sha" in s3("HEAD", "/proved/back").expect(200).headers) == (content == data), key
            os.remove("proved/back")

    os.mkdir("proved")
    given = {"x-amz-meta-sha": "5"}
    s3("PUT", "/proved/plain", b"data", headers=given).expect(200)
    for key, parts in ("parts", PARTS), ("even", PARTS[:2]), ("one", PARTS[2:]), ("empty", [b""]):
        put_parts("/proved/" + key, parts, given)
    for key in "copy", "even":
        s3("PUT", "/proved/" + key,
           headers={"x-amz-copy-source": "/proved/even", "x-amz-metadata-directive": "REPLACE", **given}).expect(200)
    for key in "parts", "even", "one", "empty", "copy":
        check(key)
    for content in b"data", b"DATA":  # with a new mtime
        write("proved/back", content)
        subprocess.check_call(["cp", "--attributes-only", "--preserve=xattr", "proved/plain", "proved/back"])
        assert ("x-amz-meta-sha" in s3("HEAD", "/proved/back").expect(200).headers) == (content == b"data")
        os.remove("proved/back")
    for key in "plain", "parts":  # as release 0.3.0 has put them
        os.removexattr("proved/" + key, "user.s3-stamp")
        check(key)
        for name in os.listxattr("proved/" + key):
            os.removexattr("proved/" + key, name)
        assert os.listxattr("proved/" + key) == []
    for parts in [PARTS[0], b""], [PARTS[0] + b"longer", *PARTS[1:]], [b"x"], [PARTS[0], PARTS[1] + b"longer"]:
        put_parts("/proved/odd", parts, given)
        check("odd")
    for headers in {}, given, given:  # a copy onto itself, of an object without a stamp's proof and with one
        s3("PUT", "/proved/odd",
           headers={"x-amz-copy-source": "/proved/odd", "x-amz-metadata-directive": "REPLACE", **headers}).expect(200)
        if headers:
            check("odd")
    upload = s3("POST", "/proved/joined", headers=given, query={"uploads": ""}).expect(200).all("UploadId")[0]
    for number, data in enumerate(parts, 1):  # such parts are not read when they are copied
        s3("PUT", "/proved/piece", data).expect(200)
        s3("PUT", "/proved/joined", headers={"x-amz-copy-source": "/proved/piece"},
           query={"uploadId": upload, "partNumber": number}).expect(200)
    s3.complete("/proved/joined", upload, parts).expect(200)
    check("joined")
    for content in b"123456789", b"987654321":  # the stored form, with the check value of CRC-32C
        write("proved/back", content)
        item = os.getxattr("proved/joined", "user.s3-stamp").split()[2]
        os.setxattr("proved/back", "user.s3.x-amz-meta-sha", b"5")
        os.setxattr("proved/back", "user.s3-stamp", b"9 1 " + item + b" #0123456789abcdef/1=e3069283")
        assert ("x-amz-meta-sha" in s3("HEAD", "/proved/back").headers) == (content == b"123456789")
        os.remove("proved/back")
    shutil.rmtree("proved")


def stored_sums():
    """The fixture has a file that was renamed after its MD5 was stored, and part 3 of an upload."""
    reply = s3("PUT", "/old/copy", headers={"x-amz-copy-source": "/old/renamed"}).expect(200)
    assert reply.headers["etag"] == etag_of(read("old/renamed"))
    upload, = s3("GET", "/old", query={"uploads": ""}).expect(200).all("UploadId")
    parts = [PARTS[0], PARTS[1] + b"longer", b"tail"]
    for number in 1, 2:
        s3.put_part("/old/parts", upload, number, parts[number - 1]).expect(200)
    s3.complete("/old/parts", upload, parts).expect(200)
    for content in b"".join(parts), b"".join(parts)[:-1] + b"!":
        write("old/back", content)
        shutil.copystat("old/parts", "old/back")
        assert ("x-amz-meta-sha" in s3("HEAD", "/old/back").expect(200).headers) == content.endswith(b"tail")
        os.remove("old/back")


def foreign_stamps():
    """rsync -X copies attributes without the data, also onto uploads and onto older files."""
    def upload(key, data, given):
        s3("PUT", "/foreign/" + key, data, headers=given).expect(200)

    def in_parts(key, data, given):
        put_parts("/foreign/" + key, [data], given)

    def copy(key, data, given):
        write("foreign/data", data)
        upload(key, b"", {"x-amz-copy-source": "/foreign/data", "x-amz-metadata-directive": "REPLACE", **given})

    def by_mount(key, data, _):
        write("foreign/" + key, data)

    def summed(data):
        return {"x-amz-meta-md5chksum": base64.b64encode(bytes.fromhex(etag_of(data)[1:-1])).decode()}

    rclone, data = new_client(), b"a" * 2 * MIB
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    os.mkdir("foreign")
    for make_source, own in (upload, "sha"), (in_parts, "sha"), (copy, "mtime"):
        for make_target in upload, in_parts, copy, by_mount:
            for content in data, b"b" * len(data):
                make_target("target", content, summed(content))
                make_source("source", data, {"x-amz-meta-" + own: "5", **summed(data)})
                shutil.copystat("foreign/source", "foreign/target")
                for client in s3, rclone:
                    found = client("HEAD", "/foreign/target").expect(200).headers
                    assert (found["x-amz-meta-" + own] == "5") == (content == data), (make_source, make_target, found)
                assert found["etag"] == etag_of(content) or summed(content).items() <= dict(found).items(), found
                os.remove("foreign/target")
    for given in {}, {"x-amz-meta-sha": "5"}:  # from a source without a stamp
        in_parts("target", data, given)
        os.setxattr("foreign/target", "user.s3.x-amz-meta-md5chksum", summed(b"")["x-amz-meta-md5chksum"].encode())
        assert summed(data).items() <= dict(rclone("HEAD", "/foreign/target").headers).items()
    put_parts("/foreign/target", PARTS[1:], {})
    shutil.copystat("foreign/target", "foreign/source")
    assert "trusted.veristore.parts" not in os.listxattr("foreign/source")
    shutil.rmtree("foreign")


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
            subprocess.check_call("cp -a k n && mv n k", shell=True, cwd="coded")
            assert served() == {name}
            subprocess.check_call(edit, shell=True, cwd="coded")
            assert served() == {None}, (name, edit)
        with open("coded/k", "wb", buffering=0) as f:
            f.write(b"coded again")
            os.setxattr("coded/k", "user.s3.content-encoding", name.encode())
        assert served() == {name}


def rclone_sync():
    """rclone --checksum can tell an edit that keeps the size."""
    rclone, name = new_client(), "x-amz-meta-md5chksum"
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    s3("PUT", "/summed").expect(200)
    rclone("PUT", "/summed/k", b"old", headers={name: "as put"}).expect(200)
    assert rclone("HEAD", "/summed/k").headers.get_all(name) == ["as put"]
    for content in b"new", b"", os.urandom(2 * MIB + 1):
        write("summed/k", content)
        md5 = base64.b64encode(bytes.fromhex(etag_of(content)[1:-1])).decode()
        assert rclone("HEAD", "/summed/k").headers.get_all(name) == [md5]
        assert name not in s3("HEAD", "/summed/k").expect(200).headers
    times = set()
    for n in range(5):
        write("summed/k", b"%d" % n)
        times |= {rclone(method, "/summed/k").headers["x-amz-meta-mtime"] for method in ("HEAD", "GET")}
    assert len(times) == 5, times
    os.remove("summed/k")


def outdated_md5s():
    """A tool sends back the MD5 that it was shown, although a mount has changed the file since."""
    def copy(key, given):
        return s3("PUT", "/outdated/" + key,
                  headers={"x-amz-copy-source": "/outdated/k", "x-amz-metadata-directive": "REPLACE", **given})

    os.mkdir("outdated")
    for name, agent in ("md5chksum", {"user-agent": "rclone/v1.60.1"}), ("s3cmd-attrs", {}):
        tool, name = new_client(), "x-amz-meta-" + name
        tool.agent = agent
        for size in 5000, 2 * MIB:
            write("outdated/k", bytes(size))
            old = tool("HEAD", "/outdated/k").headers[name]
            write("outdated/k", b"edit", "r+b")
            new = tool("HEAD", "/outdated/k").headers[name]
            for key in "copy", "k", "k":
                copy(key, {name: old}).expect(400, "InvalidRequest")
                copy(key, {name: new}).expect(200)
                assert tool("HEAD", "/outdated/" + key).headers[name] == new
    encrypted = {"x-amz-meta-s3cmd-attrs": "md5:" + "0" * 32}
    s3("PUT", "/outdated/k", b"cipher", headers=encrypted).expect(200)
    copy("k", encrypted).expect(200)


def rclone_times():
    """rclone --update takes no old file for new, and rclone bisync no rename or link for a change."""
    def after(command):
        subprocess.check_call(command, shell=True, cwd="timed")
        return rclone("HEAD", "/timed/d/k").expect(200).headers.get("x-amz-meta-mtime", "")

    rclone = new_client()
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    os.makedirs("timed/d")
    s3("PUT", "/timed/d/k", b"a").expect(200)
    listed = datetime.datetime.strptime(version("/timed", "d/k")[1], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp()
    for edit, wanted in (":", f"{listed:.3f}000000"), ("echo a >d/k && touch -d @17.123456789 d/k", "17.123456789"):
        after(edit)
        for command in "ln d/k link && rm link", "mv d/k k && mv k d/k", "mv d e && mv e d":
            assert after(command) == wanted, command
    assert after("touch -d @-0.5 d/k").startswith("-0.500")
    s3("PUT", "/timed/put", b"c").expect(200)
    assert after("touch -d @18 put && mv put d/k").startswith("18.000")

    for client, size in (rclone, 1), (s3, 1), (rclone, 2 * MIB):
        shown = after(f"head -c {size} /dev/zero >d/k && touch -d @19 d/k")
        for source, target in ("d/k", "copy"), ("copy", "d/k"):
            client("PUT", "/timed/" + target, headers={"x-amz-copy-source": "/timed/" + source}).expect(200)
        assert after(":") == shown and "mtime" not in str(s3("HEAD", "/timed/d/k").headers)
        for agent in {}, {"user-agent": "MinIO (linux; amd64) minio-go/v7 mc/RELEASE"}:  # they replace as they copy
            tool = new_client()
            tool.agent = agent
            assert tool("HEAD", "/timed/d/k").headers["x-amz-meta-mtime"] == shown
        for source in "d/k", "copy":
            s3("PUT", "/timed/d/k", headers={"x-amz-copy-source": "/timed/" + source,
                                             "x-amz-metadata-directive": "REPLACE"}).expect(200)
            assert float(after("mv d e && mv e d")) > 20
        assert float(after("printf x 1<>d/k")) > 20

    put_parts("/timed/parts", PARTS[:1], {})
    for source, target in ("parts", "copy"), ("copy", "d/k"):  # without a mount, a copy is new
        s3("PUT", "/timed/" + target, headers={"x-amz-copy-source": "/timed/" + source}).expect(200)
    assert after("touch -d @22 copy").startswith(str(int(os.stat("timed/d/k").st_mtime)))
    assert "user.s3.mtime" not in os.listxattr("timed/d/k") and after("mv copy d/k").startswith("22.000")

    lists = {f"x-amz-meta-{tool}-attrs": "mode:420/mtime:17/uid:0" for tool in ("s3cmd", "mc")}
    for given in {}, {"x-amz-meta-mtime": "17", **lists}:
        for command in "touch -d @21 d/k && cp -a d/k n && mv n d/k", "cp -a d/k n && touch -d @21 n && mv n d/k", \
                "touch d/k && touch -d @21 d/k":
            s3("PUT", "/timed/d/k", b"c", headers=given).expect(200)
            assert after(command).startswith("21.000"), command
    assert {s3("HEAD", "/timed/d/k").headers[name] for name in lists} == {"mode:420/mtime:21/uid:0"}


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


def s3cmd_sync():
    """s3cmd, which sends no User-Agent, can tell an edit that keeps the size."""
    s3cmd, attrs = new_client(), "x-amz-meta-s3cmd-attrs"
    s3cmd.agent = {}
    s3("PUT", "/synced").expect(200)
    s3cmd("PUT", "/synced/k", b"old", headers={attrs: "as put"}).expect(200)
    os.utime("synced/k")
    assert s3cmd("HEAD", "/synced/k").headers.get_all(attrs) == ["as put"]
    for content in b"new", b"", os.urandom(2 * MIB + 1):
        write("synced/k", content)
        assert s3cmd("HEAD", "/synced/k").headers.get_all(attrs) == ["md5:" + etag_of(content)[1:-1]]
        assert attrs not in s3("HEAD", "/synced/k").expect(200).headers
        assert attrs not in s3cmd.send("HEAD", s3cmd.presign("HEAD", "/synced/k", 600)).expect(200).headers
    os.truncate("synced/k", 65 * MIB)
    for first in b"a", b"b":
        write("synced/k", first, "r+b")
        os.utime("synced/k", (1, 1))
        wanted = "md5:" + etag_of(read("synced/k"))[1:-1]
        assert [s3cmd("HEAD", "/synced/k").headers[attrs] for _ in range(2)] == [wanted] * 2
    assert s3cmd("GET", "/synced/k", headers={"range": "bytes=0-0"}).headers.get_all(attrs) == ["mtime:1"]
    os.remove("synced/k")


def any_md5():
    """A tool gets the MD5 of a large file or a moved multipart object, which stays as it is."""
    def base64_md5(path):
        return base64.b64encode(bytes.fromhex(etag_of(read(path))[1:-1])).decode()

    tool = new_client()
    os.mkdir("hashed")
    write("hashed/large", b"x")
    os.truncate("hashed/large", 129 * MIB)
    put_parts("/hashed/upload", PARTS, {"x-amz-meta-s3cmd-attrs": "uid:0"})
    tool.agent = {"user-agent": "rclone/v1.60.1"}
    assert "x-amz-meta-md5chksum" not in tool("HEAD", "/hashed/upload").expect(200).headers
    os.rename("hashed/upload", "hashed/parts")
    for key in "large", "parts":
        md5, before = base64_md5("hashed/" + key), (version("/hashed", key), os.stat("hashed/" + key).st_ctime_ns)
        for tool.agent in {"user-agent": "rclone/v1.60.1"}, {"user-agent": "renamed", "amz-sdk-request": "attempt=1"}:
            assert tool("HEAD", "/hashed/" + key).expect(200).headers["x-amz-meta-md5chksum"] == md5
        assert before == (version("/hashed", key), os.stat("hashed/" + key).st_ctime_ns)
    tool.agent, etag = {}, etag_of(b"".join(PARTS))
    assert tool("HEAD", "/hashed/parts").headers.get_all("x-amz-meta-s3cmd-attrs") == ["uid:0/md5:" + etag[1:-1]]
    assert s3("PUT", "/hashed/copy", headers={"x-amz-copy-source": "/hashed/parts"}).all("ETag") == [etag]
    shutil.rmtree("hashed")


def huge_md5():
    """With timeout=3.  A tool gets an error while an MD5 takes too long, and others do not wait."""
    s3cmd = new_client()
    s3cmd.agent = {}
    write("synced/k", b"")
    os.truncate("synced/k", 1 << 40)
    s3cmd("HEAD", "/synced/k").expect(503)
    s3cmd("GET", "/synced/k", headers={"range": "bytes=0-1"}).expect(206)
    s3("HEAD", "/synced/k").expect(200)
    os.remove("synced/k")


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
    def served(client, key):
        return {h[11:] for h in client("HEAD", "/old/" + key).expect(200).headers if h.startswith("x-amz-meta-")}

    rclone = new_client("--user", "0")
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    rclone("PUT", "/old/again", headers={"x-amz-copy-source": "/old/copy"}).expect(200)
    for _ in range(2):
        assert served(rclone, "copy") == served(s3, "again") == {"mtime", "md5chksum", "color"}
        assert "x-amz-meta-md5chksum" in rclone("GET", "/old/copy").headers
        assert served(s3, "edited") == set() and served(rclone, "edited") == {"md5chksum", "mtime"}
        assert len({rclone("HEAD", "/old/" + key).headers["x-amz-meta-mtime"] for key in ("copy", "edited")}) == 2
        for key in "copy", "edited":
            date = version("/old", key)[1]
            rclone("PUT", "/old/" + key, TAGS, query={"tagging": ""}).expect(200)
            assert version("/old", key)[1][:19] == date[:19]
    assert version("/old", "dated") == ('"664307f506941e7a8985b0382ed23d5e-1"', "2026-12-28T07:33:29.879Z")
    assert version("/old", "link") == ('"664307f506941e7a8985b0382ed23d5e-1"', "2026-12-28T07:33:30.888Z")


def copied_over():
    """With release 4635dde, root has run cp -a over two multipart objects, and left their MD5s."""
    rclone = new_client("--user", "0")
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    subprocess.check_call(["cp", "-a", "old/later", "old/again"])
    for key in "earlier", "later", "again":
        found = rclone("HEAD", "/old/" + key).expect(200).headers
        told = base64.b64decode(found["x-amz-meta-md5chksum"] or "").hex() or found["etag"].strip('"')
        assert told == etag_of(b"BBBB\n").strip('"'), (key, found)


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
    """Release 4635dde has stored these.  They keep what it showed, unless its mount has edited them."""
    def shown(client, key):
        return client("HEAD", "/old/" + key).expect(200).headers["x-amz-meta-mtime"]

    rclone = new_client("--user", "0")
    rclone.agent = {"user-agent": "rclone/v1.60.1"}
    for _ in range(2):
        for key in "copy", "chmodded", "summed":
            assert shown(s3, key) == shown(rclone, key) == "5", key
        for key in "edited", "summed-edited", "small-edited", "backdated", "written", "put-chmodded":
            assert shown(s3, key) is None and float(shown(rclone, key)) == int(os.stat("old/" + key).st_mtime), key
        assert version("/old", "put")[1].endswith(".000Z") and shown(rclone, "put") is None
        for key in os.listdir("old"):
            rclone("PUT", "/old/" + key, TAGS, query={"tagging": ""}).expect(200)
    rclone("PUT", "/old/again", headers={"x-amz-copy-source": "/old/copy"}).expect(200)
    assert shown(s3, "again") == "5"
    for key in "put", "written":
        os.rename("old/" + key, "old/renamed")
        assert float(shown(rclone, "renamed")) == int(os.stat("old/renamed").st_mtime), key
    write("old/saved", b"x" * 2 * MIB)
    shutil.copystat("old/copy", "old/saved")
    os.rename("old/chmodded", "old/moved")
    assert shown(s3, "moved") == "5"
    write("old/moved", b"x", "r+b")
    assert shown(s3, "saved") is shown(s3, "moved") is None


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
        return {h: v for h, v in s3("HEAD", path).expect(200).headers.items() if h.startswith("x-amz-meta-")}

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
            assert served()["x-amz-meta-mtime"].startswith("2.000")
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


def leftover_metadata():
    """cp -a over a local file leaves the attributes of the first copy beside the stamp of the second."""
    os.mkdir("leftover")
    s3("PUT", "/leftover/second", b"new", headers={"x-amz-meta-author": "b"}).expect(200)
    subprocess.run(["cp", "-a", "leftover/second", "leftover/k"], check=True)
    os.setxattr("leftover/k", "user.s3.x-amz-meta-mtime", b"17")
    headers = s3("HEAD", "/leftover/k").headers
    assert (headers["x-amz-meta-author"], headers["x-amz-meta-mtime"]) == ("b", None)


def early_metadata():
    """What a program sets while it overwrites a file does not describe the old content."""
    names = "x-amz-meta-a", "content-encoding", "cache-control", "x-amz-meta-b"

    def shown(key):
        reply = s3("GET", "/early/" + key).expect(200)
        return [reply.body] + [reply.headers[name] for name in names]

    def tags_of(key):
        return s3("GET", "/early/" + key, query={"tagging": ""}).expect(200).body

    s3("PUT", "/early").expect(200)
    s3("PUT", "/early/put", b"old", headers={name: "old" for name in names[:3]}).expect(200)
    write("early/written", b"old")
    for key in "put", "written":
        before = shown(key)
        with open("early/" + key, "wb", 0) as f:
            for name in reversed(names):
                f.write(b"n")
                os.setxattr(f.fileno(), "user.s3." + name, b"new")
                assert shown(key) == before
            os.setxattr(f.fileno(), "user.s3.x-amz-tagging", b"scan=clean")
            assert b"clean" not in tags_of(key)
            os.removexattr(f.fileno(), "user.s3.cache-control")
            os.setxattr(f.fileno(), "user.s3-stamp", b"1" * 200)
            assert shown(key) == before
            os.removexattr(f.fileno(), "user.s3-stamp")
            assert shown(key) == before
            assert not any("early" in name for name in os.listxattr(f.fileno()))
        assert shown(key) == [b"nnnn", "new", "new", None, "new"]
        assert b"clean" in tags_of(key)

    s3("PUT", "/early/stripped", b"old", headers={name: "old" for name in names}).expect(200)
    with open("early/stripped", "wb", 0) as f:
        f.write(b"new")
        for name in os.listxattr(f.fileno()):
            if name.startswith("user."):
                os.removexattr(f.fileno(), name)
                assert shown("stripped") == [b"old"] + ["old"] * 4
    assert shown("stripped") == [b"new"] + [None] * 4

    if os.getuid() != 0:
        print("not checked: the metadata that a crash leaves, which only root can set")
        return
    # A crash leaves such a copy on the old content, as in version 1 of its format.
    os.setxattr("early/put", "trusted.veristore.early", b"\1\x14user.s3.x-amz-meta-b\3\0old")
    assert shown("put") == [b"nnnn", None, None, None, "old"]
    os.setxattr("early/put", "user.s3.x-amz-meta-a", b"later")
    assert shown("put") == [b"nnnn", "later", None, None, "old"]
    tags = b"<Tagging><TagSet><Tag><Key>k</Key><Value>later</Value></Tag></TagSet></Tagging>"
    s3("PUT", "/early/put", tags, query={"tagging": ""}).expect(200)
    assert b"later" in tags_of("put")
    s3("DELETE", "/early/put", query={"tagging": ""}).expect(204)
    assert b"later" not in tags_of("put")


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
    for name in b"caf\xe9", b"\1", b"\xe9t\xe9", b"d\xfcr/k", b"\xe9" * 100, "\u201bE9q".encode() + b"\xe9":
        write(b"odd/" + name, b"")
    shown = s3.keys("/odd")
    assert len(shown) == 6
    for key in "cafe", "caf\ufffds":
        s3("PUT", "/odd/" + key).expect(200)
    for key in [*shown, "caf\u201bE9", "\u201bE9t\u201bE9", "d\u201bFCr/k", "\u201bE9" * 100]:  # rclone's too
        for method in "GET", "DELETE":
            s3(method, "/odd/" + key).expect(409)
        for query in {"marker": key}, {"list-type": "2", "start-after": key}, {"versions": "", "key-marker": key}:
            s3("GET", "/odd", query=query).expect(409)
        body = f"<Delete><Object><Key>{key}</Key></Object></Delete>".encode()
        s3("POST", "/odd", body, query={"delete": ""}).expect(409)
    s3("GET", "/odd", query={"prefix": "d\ufffdr/"}).expect(409)
    for agent, status in ("rclone/v1.70", 200), ("s3fs/1.90", 409):
        s3("GET", "/odd", query={"prefix": ""}, headers={"user-agent": agent}).expect(status)
    for query in {}, {"prefix": "", "max-keys": "2"}:
        s3("GET", "/odd", query=query, headers={"user-agent": "s3fs/1.90"}).expect(200)
    for agent, query, status in (("aws-cli/1.45", {}, 409), ("aws-cli/2.36 md/command#s3.sync", {}, 409),
                                 ("aws-cli/1.45", {"delimiter": "/"}, 200), ("aws-cli/1.45", {"prefix": "\1"}, 200),
                                 ("aws-cli/2.36 md/command#s3.ls", {}, 200), ("rclone/v1.70", {}, 200)):
        reply = s3("GET", "/odd", query={"list-type": "2", "encoding-type": "url", **query},
                   headers={"user-agent": agent}).expect(status)
        assert status == 200 or b"(caf%E9)" in reply.body
    for key in "caf\ufffds", "caf\ufffds", "caf\udce9", "caf\ufffd":
        s3("DELETE", "/odd/" + key).expect(204)


def escaped_names():
    """rclone lists and uses a name that is not UTF-8 in its own spelling."""
    def rclone(method, key, body=b"", headers=None, **options):
        return s3(method, "/latin" + key, body, headers={"user-agent": "rclone/v1.70", **(headers or {})}, **options)

    s3("PUT", "/latin").expect(200)
    os.mkdir(b"latin/d\xfcr")
    names = {b"caf\xe9": "caf\u201bE9", b"d\xfcr/\xe9": "d\u201bFCr/\u201bE9", b"\xe9" * 250: "\u201bE9" * 250}
    for name in names:
        write(b"latin/" + name, name)
    assert rclone("GET", "").expect(200).all("Key") == list(names.values())
    assert rclone("GET", "", query={"prefix": "d\u201bFCr/"}).expect(200).all("Key") == ["d\u201bFCr/\u201bE9"]
    for name, key in names.items():
        assert rclone("GET", "/" + key).expect(200).body == name
        rclone("PUT", "/" + key, b"new").expect(200)
        assert read(b"latin/" + name) == b"new"
    rclone("PUT", "/d\u201bFCr/copy", headers={"x-amz-copy-source": "/latin/caf%E2%80%9BE9"}).expect(200)
    assert read(b"latin/d\xfcr/copy") == b"new"
    rclone("GET", "/d\u201bFCr\u201b2Fcopy").expect(404)
    for key in names.values():
        rclone("DELETE", "/" + key).expect(204)
    rclone("PUT", "/caf\u201bE9").expect(200)  # a new key is stored as it is given
    assert sorted(os.listdir("latin")) == ["caf\u201bE9", "d\udcfcr"] and os.listdir(b"latin/d\xfcr") == [b"copy"]
    write(b"latin/caf\xe9", b"twin")
    twins = rclone("GET", "", query={"prefix": "c"}).all("Key")
    assert twins == ["caf\u201b\u201bE9", "caf\u201bE9"]
    assert [rclone("HEAD", "/" + key).expect(200).headers["content-length"] for key in twins] == ["0", "4"]
    for key in twins:
        for method in "GET", "PUT", "DELETE":
            rclone(method, "/" + key).expect(409)
    os.mkdir("latin/d\u201bFCr")
    rclone("GET", "", query={"prefix": "d\u201bFCr/"}).expect(409)
    s3("DELETE", "/latin/caf\u201bEF\u201bBF\u201bBD").expect(409)
    for key in "caf\u201bE8", "caf\u201b\u201bE8":
        rclone("PUT", "/" + key, key.encode()).expect(200)
        assert read("latin/" + key) == key.encode()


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
    for options in ({"query": {"retention": ""}}, {"query": {"newOperation": ""}}, {"query": {"partNumber": 1}},
                    {"headers": {"x-amz-acl": "public-read"}},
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
            subprocess.run(["veristore-admin", "-s", DATA, "key", "import", client.key["access_key"], "--read-only"],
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
    assert sorted(os.listdir("adopted")) == ["acl", "mode", "owner", "xattr"]
    if os.getuid() == 0:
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
    return socket.create_connection((host, int(port)), PATIENCE_S)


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
    assert is_closed(connect()) and status("s3_refused_connections") == 1
    for sock in held:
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
