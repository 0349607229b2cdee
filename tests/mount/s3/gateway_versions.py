"""The cases of gateway_versions.sh: DATA_DIR MOUNTPOINT CLOCK_SHIFT_S CASE..."""
import errno
import json
import os
import pathlib
import struct
import subprocess
import sys
import time

from gateway_client import Client, admin, etag_of, until
from gateway_versioning import (WITH_LOCK, at, date_in, hold, ids, listed, put, retain, set_default, set_versioning,
                                xml)

ADDRESS, DAY_S, real_time = "127.0.0.1:9000", 86400, time.time
DATA, MNT = sys.argv[1:3]
TOP = pathlib.Path(DATA).parent
SETTINGS = "trusted.veristore.versioning"
BYPASS = {"x-amz-bypass-governance-retention": "true"}
LONG_KEY = "a/../" + "é" * 300
time.time = lambda: real_time() + int(sys.argv[3])
os.chdir(MNT)
os.chmod(".", 0o1777)


def new_client(user, *options):
    return Client(ADDRESS, admin(DATA, "key", "create", os.urandom(6).hex(), "--user", user, *options))


s3, root = new_client("5001:5001"), new_client("0:0")


def new_bucket(name, has_lock=False, client=s3):
    client("PUT", name, headers=WITH_LOCK if has_lock else {}).expect(200)
    set_versioning(client, name).expect(200)
    return name


def locked(mode, seconds=DAY_S):
    return {"x-amz-object-lock-mode": mode, "x-amz-object-lock-retain-until-date": date_in(seconds)}


def delete_all(bucket, versions, client=s3):
    items = (xml("Object", xml("Key", key), xml("VersionId", version) if version else "") for key, version in versions)
    return client("POST", bucket, xml("Delete", *items).encode(), query={"delete": ""}).expect(200)


def command(*args):
    done = subprocess.run(["veristore-admin", "-s", DATA, *map(str, args)], text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    return done.returncode, " ".join(done.stdout.split())


def refused(cause, *args):
    status, said = command(*args)
    assert status == 3 and cause in said, (args, status, said)


def fails(number, call, *args):
    try:
        call(*args)
    except OSError as error:
        assert error.errno == number, (call, args, error)
    else:
        assert False, (call, args)


def logged(operation):
    """Bucket, key and version of each line."""
    lines = (line.replace(' HTTP/1.1"', "").replace('"PUT ', "").replace('"POST ', "").split()
             for line in (TOP / "access.log").read_text().splitlines())
    return [(f[1], f[8], f[18]) for f in lines if f[7] == operation]


def no_locks_by_default():
    assert b"s3-lock" in s3("PUT", "/unlocked", headers=WITH_LOCK).expect(403).body
    assert not os.path.exists("unlocked")
    set_default(s3, new_bucket("/unlocked"), "COMPLIANCE", xml("Days", 1)).expect(403)
    s3("PUT", "/unlocked/k", headers=locked("COMPLIANCE")).expect(400, "InvalidRequest")


def private_buckets():
    for name, umask, mode in ("alone", "022", 0o700), ("team", "007", 0o770), ("open", "000", 0o770):
        new_client("5001:5001", "--umask", umask)("PUT", "/" + name).expect(200)
        assert os.stat(name).st_mode & 0o777 == mode
    put(s3, "/alone/k")
    for stranger in new_client("5002:5002"), new_client("5002:5001"):
        stranger("GET", "/alone/k").expect(403)
        stranger("GET", "/alone").expect(403)


def ignored_parts():
    """A part of a document that would have no effect makes it invalid."""
    rule = xml("LifecycleConfiguration", xml("Rule", "%s", xml("Status", "Enabled"), xml("Expiration", xml("Days", 1))))
    for setting, document in (
            ("lifecycle", rule % '<Filter Prefix="app/"/>'), ("lifecycle", rule % "<Filter>app/<And/></Filter>"),
            ("lifecycle", rule % "<Filter><And/>app/</Filter>"), ("tagging", '<Tagging><TagSet Key="a"/></Tagging>'),
            ("publicAccessBlock", '<PublicAccessBlockConfiguration BlockPublicAcls="true"/>'),
            ("versioning", xml("VersioningConfiguration", xml("Status", "Enabled"), xml("ExcludeFolders", "true")))):
        s3("PUT", "/team", document.encode(), query={setting: ""}).expect(400, "MalformedXML")
    set_versioning(s3, "/team", more=xml("MfaDelete", "Enabled")).expect(501)
    set_versioning(s3, "/alone").expect(409, "InvalidBucketState")
    s3("PUT", "/alone", query={"tagging": ""}, headers=locked("COMPLIANCE")).expect(501)


def versions():
    b, large = new_bucket("/versions"), os.urandom(3 << 20)
    first, second = put(s3, b + "/k", b"1"), put(s3, b + "/k", large)
    assert s3("GET", b + "/k").body == large and at(s3, "GET", b + "/k", first).body == b"1"
    marker = s3("DELETE", b + "/k").expect(204).headers["x-amz-version-id"]
    assert s3("GET", b + "/k").expect(404, "NoSuchKey").headers["x-amz-delete-marker"] == "true"
    at(s3, "GET", b + "/k", marker).expect(405)
    assert not s3.keys(b)
    assert listed(s3, b) == [("DeleteMarker", "k", marker, True), ("Version", "k", second, False),
                             ("Version", "k", first, False)]
    at(s3, "PUT", b + "/k", first,
       xml("Tagging", xml("TagSet", xml("Tag", xml("Key", "a"), xml("Value", "b")))).encode(),
       "tagging").expect(200)
    assert [at(s3, "GET", b + "/k", v, sub="tagging").all("Key") for v in (first, second)] == [["a"], []]
    assert at(s3, "HEAD", b + "/k", first).headers["ETag"] == etag_of(b"1")
    for version in marker, second:
        at(s3, "DELETE", b + "/k", version).expect(204)
    assert s3("GET", b + "/k").body == b"1"
    third = put(s3, b + "/k", b"3")  # it has the number of the second
    at(s3, "GET", b + "/k", second).expect(404, "NoSuchVersion")
    at(s3, "DELETE", b + "/k", second).expect(204)
    at(s3, "DELETE", b + "/k", "").expect(404, "NoSuchVersion")
    assert ids(s3, b) == [third, first]
    s3("DELETE", b).expect(409, "BucketNotEmpty")
    delete_all(b, [("k", first), ("k", third)])
    s3("DELETE", b).expect(204)
    s3("PUT", b).expect(200)
    assert not s3("GET", b, query={"versioning": ""}).all("Status")


def suspension():
    b = new_bucket("/suspended")
    first = put(s3, b + "/k", b"1")
    set_versioning(s3, b, "Suspended").expect(200)
    for data in b"2", b"3":
        put(s3, b + "/k", data)
    set_versioning(s3, b).expect(200)
    last = put(s3, b + "/k", b"4")
    for size in 1, 1000:
        assert [v[2] for v in listed(s3, b, **{"max-keys": size})] == [last, "null", first]
    assert at(s3, "GET", b + "/k", "null").body == b"3" and s3("GET", b + "/k").body == b"4"
    set_versioning(s3, b, "Suspended").expect(200)
    s3("DELETE", b + "/k").expect(204)
    assert listed(s3, b)[0] == ("DeleteMarker", "k", "null", True) and ids(s3, b) == ["null", last, first]
    set_versioning(s3, b).expect(200)
    put(s3, b + "/k")
    marker = s3("GET", b, query={"versions": "", "max-keys": 2}).all("NextVersionIdMarker")[0]
    after_null = {"key-marker": "k", "version-id-marker": "null"}
    assert [v[2] for v in listed(s3, b, **after_null)] == [last, first]
    at(s3, "DELETE", b + "/k", "null").expect(204)
    assert [v[2] for v in listed(s3, b, **{**after_null, "version-id-marker": marker})] == [last, first]
    assert b"NextVersionIdMarker" in s3("GET", b, query={"versions": "", **after_null}).expect(400).body


def awkward_keys():
    """They are no paths, and their order is that of their bytes."""
    b = new_bucket("/keys")
    keys = sorted({"a", "a/", "a/b", "a//b", "a-b", "a.b", "a0", ".", "..", "a/../b", "null", "\U0010fffd", LONG_KEY,
                   *("x" * n for n in (253, 254, 255, 508, 509, 1024)), "x" * 254 + "/y", "x" * 253 + "/y",
                   "x" * 254 + "!", "x" * 253 + "y"}, key=str.encode)
    made = [(key, put(s3, f"{b}/{key}", key.encode())) for key in keys for _ in range(2)]
    s3("PUT", b + "/" + "x" * 1025).expect(400, "KeyTooLongError")
    assert all(s3("GET", f"{b}/{key}").body == key.encode() for key in keys) and s3.keys(b) == keys
    wanted = [made[n ^ 1] for n in range(len(made))]
    prefixes = sorted({key[:key.index("/") + 1] for key in keys if "/" in key})
    for size in 1, 3, 1000:
        assert [v[1:3] for v in listed(s3, b, **{"max-keys": size})] == wanted
        items = listed(s3, b, delimiter="/", **{"max-keys": size})
        assert [v[1] for v in items if len(v) == 2] == prefixes
        assert [v[1:3] for v in items if len(v) > 2] == [v for v in wanted if "/" not in v[0]]
    for key in keys:
        assert s3.keys(b, prefix=key) == [k for k in keys if k.startswith(key)]
        assert s3.keys(b, **{"start-after": key}) == keys[keys.index(key) + 1:]
    delete_all(b, [(key, None) for key in keys if key.startswith("a/")])
    assert s3("GET", b, query={"delimiter": "/"}).all("Prefix")[1:] == prefixes[1:]
    assert not delete_all(b, [v[1:3] for v in listed(s3, b)]).all("Error")
    s3("DELETE", b).expect(204)


def conditions():
    k = new_bucket("/conditions") + "/k"
    s3("PUT", k, headers={"if-match": "*"}).expect(404)
    first = put(s3, k, b"1", headers={"if-none-match": "*"})
    s3("PUT", k, headers={"if-none-match": "*"}).expect(412)
    put(s3, k, b"2", headers={"if-match": etag_of(b"1")})
    s3("DELETE", k, headers={"if-match": etag_of(b"1")}).expect(412)
    s3("DELETE", k).expect(204)
    put(s3, k, b"3", headers={"if-none-match": "*"})
    put(s3, "/alone/sized", b"1")
    for path, version in (k, first), ("/alone/sized", "null"):
        for wrong in ({"x-amz-if-match-size": "2"},
                      {"x-amz-if-match-last-modified-time": "Thu, 01 Jan 2015 00:00:00 GMT"}):
            at(s3, "DELETE", path, version, headers=wrong).expect(412)
        date = at(s3, "HEAD", path, version).expect(200).headers["Last-Modified"]
        at(s3, "DELETE", path, version,
           headers={"x-amz-if-match-size": "1", "x-amz-if-match-last-modified-time": date}).expect(204)
        at(s3, "HEAD", path, version).expect(404)


def copies():
    k = new_bucket("/copies", has_lock=True) + "/k"
    parts = [os.urandom(5 << 20), b"end"]
    upload = s3("POST", k, query={"uploads": ""}, headers=locked("GOVERNANCE")).expect(200).all("UploadId")[0]
    for number, data in enumerate(parts, 1):
        s3.put_part(k, upload, number, data).expect(200)
    first = s3.complete(k, upload, parts).expect(200).headers["x-amz-version-id"]
    assert s3.complete(k, upload, parts).expect(200).headers["x-amz-version-id"] == first
    at(s3, "DELETE", k, first).expect(403)
    marker = s3("DELETE", k).headers["x-amz-version-id"]
    s3("PUT", k + "2", headers={"x-amz-copy-source": k}).expect(404, "NoSuchKey")
    s3("PUT", k + "2", headers={"x-amz-copy-source": f"{k}?versionId={marker}"}).expect(400, "InvalidRequest")
    source = {"x-amz-copy-source": f"{k}?versionId={first}"}
    for target in k, "/alone/copy":
        assert s3("PUT", target, headers=source).expect(200).headers["x-amz-copy-source-version-id"] == first
        reply = s3("GET", target)
        assert reply.body == b"".join(parts) and "x-amz-object-lock-mode" not in reply.headers
    upload = s3.begin_upload(k)
    s3("PUT", k, query={"uploadId": upload, "partNumber": 1},
       headers={**source, "x-amz-copy-source-range": "bytes=0-2"}).expect(200)
    s3.complete(k, upload, [parts[0][:3]]).expect(200)
    assert s3("GET", k).body == parts[0][:3] and len(ids(s3, "/copies")) == 4


def many_deletes():
    """More than one transaction, with a lock and a repetition among them."""
    b = new_bucket("/many", has_lock=True)
    made = [(f"k{n % 70}", put(s3, f"{b}/k{n % 70}")) for n in range(150)]
    hold(s3, f"{b}/{made[100][0]}", made[100][1], "ON").expect(200)
    reply = delete_all(b, made[:1] + made)
    assert reply.all("Code") == ["AccessDenied"] and len(reply.all("Deleted")) == 150
    assert ids(s3, b) == [made[100][1]]


def locks():
    b = new_bucket("/locks", has_lock=True)
    k = b + "/k"
    set_versioning(s3, b, "Suspended").expect(409, "InvalidBucketState")
    set_default(s3, b, "COMPLIANCE", xml("Years", 1)).expect(400, "InvalidRetentionPeriod")
    for headers in locked("COMPLIANCE", 31 * DAY_S), locked("COMPLIANCE", -9), {"x-amz-object-lock-mode": "COMPLIANCE"}:
        s3("PUT", k, headers=headers).expect(400)
    set_default(s3, b, "COMPLIANCE", xml("Days", 2)).expect(200)
    strict, governed = put(s3, k, b"kept"), put(s3, k, headers=locked("GOVERNANCE"))
    assert at(s3, "HEAD", k, strict).headers["x-amz-object-lock-mode"] == "COMPLIANCE"
    for client in s3, root:
        at(client, "DELETE", k, strict, headers=BYPASS).expect(403, "AccessDenied")
        retain(client, k, strict, "COMPLIANCE", DAY_S, headers=BYPASS).expect(403)
        retain(client, k, strict, "GOVERNANCE", 3 * DAY_S, headers=BYPASS).expect(403)
        at(client, "PUT", k, strict, b"<Retention/>", "retention", headers=BYPASS).expect(403)
        at(client, "DELETE", k, governed).expect(403)
    retain(s3, k, strict, "COMPLIANCE", 3 * DAY_S).expect(200)
    retain(s3, k, strict, "COMPLIANCE", 31 * DAY_S).expect(400)
    retain(s3, k, governed, "GOVERNANCE", 3600).expect(403)
    retain(s3, k, governed, "GOVERNANCE", 3600, headers=BYPASS).expect(200)
    hold(s3, k, governed, "ON").expect(200)
    at(s3, "DELETE", k, governed, headers=BYPASS).expect(403)
    hold(s3, k, governed, "OFF").expect(200)
    at(s3, "DELETE", k, governed, headers=BYPASS).expect(204)
    marker = s3("DELETE", k).expect(204).headers["x-amz-version-id"]
    at(s3, "DELETE", k, marker).expect(204)
    assert ids(s3, b) == [strict]


def permissions():
    """Another user can add and hide, but destroy nothing.  Versions inherit from the bucket."""
    b = new_bucket("/shared", has_lock=True)
    k, writer, reader = b + "/k", new_client("5002:5002"), new_client("5003:5003")
    first = put(s3, k, headers={"x-amz-object-lock-legal-hold": "ON"})
    for method in "GET", "PUT", "DELETE":
        writer(method, k).expect(403)
    subprocess.check_call(["setfacl", "-m", "u:5002:rwx,u:5003:x,d:u:5002:rw,d:u:5003:r,d:o:-", "shared"])
    own = put(writer, k, b"new", headers=locked("GOVERNANCE"))
    assert reader("GET", k).body == b"new"
    reader("GET", b, query={"versions": ""}).expect(403)
    retain(reader, k, own, "COMPLIANCE", 2 * DAY_S).expect(403)
    retain(writer, k, own, "GOVERNANCE", 3600, headers=BYPASS).expect(403)
    hold(writer, k, own, "ON").expect(200)
    hold(writer, k, own, "OFF").expect(403)
    plain, marker = put(writer, k), writer("DELETE", k).expect(204).headers["x-amz-version-id"]
    assert b"owner of the bucket" in at(writer, "DELETE", k, plain).expect(403).body
    assert delete_all(b, [("k", plain), ("k", marker)], writer).all("Code") == ["AccessDenied"] * 2
    set_default(writer, b, "GOVERNANCE", xml("Days", 1)).expect(403)
    assert ids(s3, b) == [marker, plain, own, first]
    at(s3, "DELETE", k, plain).expect(204)


def readers():
    """The owner reads every version, and a new one has no more readers than the last."""
    b = new_bucket("/readers")
    subprocess.check_call(["setfacl", "-m", "u:5002:rwx,u:5003:x", "readers"])
    writer, reader = new_client("5002:5002"), new_client("5003:5003")
    closed = put(writer, b + "/closed", b"1")
    reader("GET", b + "/closed").expect(200)
    at(writer, "PUT", b + "/closed", closed, sub="acl", headers={"x-amz-acl": "private"}).expect(200)
    secret = put(new_client("5002:5002", "--umask", "077"), b + "/secret", b"1")
    put(writer, b + "/open")
    policy = json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                       "Resource": "arn:aws:s3:::readers/*"}})
    s3("PUT", b, policy.encode(), query={"policy": ""}).expect(204)
    assert [s3.send("GET", b + key).status for key in ("/open", "/closed", "/secret")] == [200, 403, 403]
    s3("DELETE", b, query={"policy": ""}).expect(204)
    for k, version in (b + "/closed", closed), (b + "/secret", secret):
        assert at(s3, "GET", k, version).expect(200).body == b"1"
        s3("PUT", k + "-copy", headers={"x-amz-copy-source": k}).expect(200)
        put(writer, k, b"2")
        assert s3("GET", k).body == writer("GET", k).body == b"2"
        for name in k, k + "-copy":
            reader("GET", name).expect(403)
        writer("DELETE", k).expect(204)
        put(writer, k)
        reader("GET", k).expect(200)


def public():
    b = new_bucket("/public")
    old, _ = put(s3, b + "/k", b"old"), put(s3, b + "/k", b"new")
    s3("PUT", b + "/k", headers={"x-amz-acl": "public-read"}).expect(501)
    s3("PUT", b + "/k", query={"acl": ""}, headers={"x-amz-acl": "private"}).expect(200)
    for action, statuses in ("GetObject", [200, 403]), ("GetObjectVersion", [403, 200]):
        policy = json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:" + action,
                                           "Resource": "arn:aws:s3:::public/*"}})
        s3("PUT", b, policy.encode("utf-8-sig"), query={"policy": ""}).expect(204)
        assert s3("GET", b, query={"policy": ""}).body == policy.encode()
        assert [s3.send("GET", b + uri).status for uri in ("/k", "/k?versionId=" + old)] == statuses
    for body, cause in (policy.encode("utf-16"), "UTF-16"), (policy[:-1].encode(), "line 1"), (b"[]", "JSON object"):
        message = s3("PUT", b, body, query={"policy": ""}).expect(400, "MalformedPolicy").all("Message")[0]
        assert cause in message and "GetObject" not in message, message


def access_log():
    b = new_bucket("/logged")
    version = put(s3, b + "/a b")
    put(s3, "/alone/target", headers={"x-amz-copy-source": b + "/a%20b"})
    delete_all(b, [("a b", version)])
    until("the log has the key", lambda: ("logged", "a%20b", version) in logged("BATCH.DELETE.OBJECT"))
    until("the log has the source", lambda: ("logged", "a%20b", version) in logged("REST.COPY.OBJECT_GET"))
    assert ("alone", "target", "-") in logged("REST.COPY.OBJECT")


def mounts():
    """Root can neither change the bucket, nor take it for empty."""
    os.mkdir("cached")
    assert not os.listdir("cached")
    set_versioning(root, "/cached").expect(200)
    for name in "cached", "locks":
        fails(errno.EREMOTE, os.listdir, name)
    os.mkdir("empty")
    pathlib.Path("file").touch()
    for call, *args in ((os.mkdir, "locks/d"), (open, "locks/k", "w"), (os.symlink, "x", "locks/l"),
                        (os.link, "file", "locks/f"), (os.rename, "file", "locks/f"), (os.rmdir, "locks"),
                        (os.rmdir, "cached"), (os.rename, "locks", "other"), (os.rename, "empty", "locks"),
                        (os.removexattr, "locks", SETTINGS), (os.setxattr, "locks", SETTINGS, b"x"),
                        (os.setxattr, "empty", SETTINGS, os.getxattr("locks", SETTINGS))):
        fails(errno.EPERM, call, *args)
    assert SETTINGS not in os.listxattr("locks")
    for args in (("object", "put", "/locks/k", "/dev/null"), ("object", "delete", "/locks/k"),
                 ("object", "list", "/locks"), ("bucket", "delete", "/locks")):
        refused("versioned", *args)
    assert s3("GET", "/locks/k").body == b"kept"


def snapshots():
    new_bucket("/was-versioned")
    s3("PUT", "/now-versioned").expect(200)
    pathlib.Path("file").write_text("then")
    admin(DATA, "snapshot", "create", "then")
    admin(DATA, "backup", str(TOP / "plain"))
    s3("DELETE", "/was-versioned").expect(204)
    pathlib.Path("file").write_text("now")
    new = {b: put(s3, b + "/new") for b in (new_bucket("/now-versioned"), "/locks", new_bucket("/later"))}
    fails(errno.EREMOTE, os.listdir, ".snapshots/then/locks")
    for path in "/locks", "/locks/k", "/was-versioned", "/now-versioned":
        refused("versioned", "snapshot", "restore", "then", path, "--yes")
    refused("versioned", "volume", "create", "clone", "--size", "1G", "--from", "/locks")
    status, said = command("snapshot", "restore", "then", "/", "--yes")
    assert not status and "versioned S3 buckets" in said, said
    assert pathlib.Path("file").read_text() == "then" and not os.path.exists("was-versioned")
    assert all(ids(s3, b, "new") == [version] for b, version in new.items())


def volumes():
    admin(DATA, "volume", "create", "tenant", "--size", "4M")
    b = new_bucket("/tenant", has_lock=True, client=root)
    first = put(root, b + "/k", bytes(3 << 20))
    assert b"volume" in root("PUT", b + "/k", bytes(3 << 20)).expect(507).body
    at(root, "DELETE", b + "/k", first).expect(204)
    until("the space is free",
          lambda: root("PUT", b + "/k", bytes(3 << 20), headers=locked("COMPLIANCE")).status == 200)
    refused("versioned", "volume", "create", "clone", "--size", "1G", "--from", "tenant")
    status, said = command("snapshot", "restore", "then", "/", "--yes")
    assert not status, said
    refused("--break-locks", "volume", "delete", "tenant", "--yes")
    root("GET", b + "/k").expect(200)
    admin(DATA, "backup", str(TOP / "with-tenant"))
    admin(DATA, "volume", "delete", "tenant", "--yes", "--break-locks")
    refused("versioned", "restore", TOP / "with-tenant", "--path", "tenant")
    root("GET", b + "/k").expect(404, "NoSuchBucket")


def backups():
    """Both formats have the bit 32, so that an earlier release refuses them."""
    admin(DATA, "backup", str(TOP / "backup"))
    for path in "/locks", "/locks/k":
        refused("versioned", "restore", TOP / "backup", "--path", path, "--to", TOP / "copy")
    assert not os.path.exists(TOP / "copy")
    status, said = command("restore", TOP / "backup", "--path", "/", "--to", TOP / "copy")
    assert status == 3 and "buckets that are left out" in said and "could not be set" not in said, said
    refused("restore '/now-versioned'", "restore", TOP / "plain", "--path", "now-versioned", "--force")
    subprocess.check_call(["veristore-admin", "restore", TOP / "backup", TOP / "restored"])
    slots = (TOP / "restored/super").read_bytes()
    assert any(struct.unpack_from("<I", slots, off + 12)[0] & 32 for off in range(0, len(slots), 4096))
    frames = subprocess.check_output(["zstd", "-dc", TOP / "backup"])
    assert struct.unpack_from("<I", frames, 36)[0] & 32


def tier():
    admin(DATA, "volume", "create", "tenant", "--size", "1G")
    for b in new_bucket("/tiered", client=root), new_bucket("/tenant", client=root):
        for _ in range(2):
            put(root, b + "/k", os.urandom(1 << 20))
    for verb, path, size in (("evict", "tiered", 2), ("evict", "/", 2), ("warm", "tenant", 2), ("warm", "/", 2),
                             ("evict", "/", 4)):
        status, said = command("tier", verb, path)
        assert not status and f" {size}.0 MiB" in said, (verb, path, said)
    refused("versioned", "tier", "warm", "tiered/k")


def rule(prefix, action):
    return xml("Rule", xml("Filter", xml("Prefix", prefix)), xml("Status", "Enabled"), action)


def apply_rules():
    """Setting them confirms the clock.  Buckets are served in the order of their names."""
    def noncurrent(*more):
        return xml("NoncurrentVersionExpiration", xml("NoncurrentDays", 1), *more)

    def put_rules(bucket, *rules):
        s3("PUT", bucket, xml("LifecycleConfiguration", *rules).encode(), query={"lifecycle": ""}).expect(200)

    put_rules("/aging", rule("old/", noncurrent() + xml("Expiration", xml("ExpiredObjectDeleteMarker", "true"))),
              rule("two/", noncurrent(xml("NewerNoncurrentVersions", 2))),
              rule("all/", xml("Expiration", xml("Days", 9))))
    put_rules("/alone", rule("", noncurrent()))
    last = f"/last-{time.time_ns()}"
    s3("PUT", last).expect(200)
    put(s3, last + "/k")
    put_rules(last, rule("", xml("Expiration", xml("Date", "2020-01-01T00:00:00Z"))))
    until("a date in the past expires", lambda: not s3.keys(last))


def aging():
    """For each key, its versions from the latest on: v, or m for a marker."""
    kinds = {}
    for kind, key, *_ in listed(s3, "/aging"):
        kinds[key] = kinds.get(key, "") + ("v" if kind == "Version" else "m")
    return kinds


def set_rules():
    b = new_bucket("/aging", has_lock=True)
    put(s3, b + "/old/locked", headers=locked("COMPLIANCE", 5 * DAY_S))
    put(s3, b + "/old/held", headers={"x-amz-object-lock-legal-hold": "ON"})
    for key in "old/locked", "old/held", "old/k", "old/k", "old/deleted", "all/k", *["two/k"] * 5:
        put(s3, f"{b}/{key}")
    s3("DELETE", b + "/old/deleted").expect(204)
    before = aging()
    apply_rules()
    assert aging() == before


def noncurrent_expiry():
    apply_rules()
    assert aging() == {"all/k": "v", "old/held": "vv", "old/k": "v", "old/locked": "vv", "two/k": "vvv"}, aging()
    assert [key for b, key, _ in logged("S3.EXPIRE.OBJECT") if b == "aging"].count("old/deleted") == 2


def current_expiry():
    apply_rules()
    assert aging() == {"all/k": "mv", "old/held": "vv", "old/k": "v", "old/locked": "v", "two/k": "vvv"}, aging()
    assert [line[:2] for line in logged("S3.CREATE.DELETEMARKER")] == [("aging", "all/k")]
    s3("GET", "/alone/k").expect(200)


def write_fixture():
    """tests/fixtures/gateway/versions-1.backup is a backup of a new store with s3-lock=36500d after this."""
    b = new_bucket("/fixture")
    put(s3, f"{b}/{LONG_KEY}", b"first")
    set_versioning(s3, b, "Suspended").expect(200)
    put(s3, f"{b}/{LONG_KEY}", b"null")
    set_versioning(s3, b).expect(200)
    set_default(s3, b, "GOVERNANCE", xml("Years", 90)).expect(200)
    put(s3, f"{b}/{LONG_KEY}", b"locked", headers={"x-amz-object-lock-legal-hold": "ON"})
    s3("DELETE", f"{b}/{LONG_KEY}").expect(204)


def fixture():
    k = "/fixture/" + LONG_KEY
    marker, newest, null, first = ids(s3, "/fixture")
    assert [at(s3, "GET", k, v).body for v in (newest, null, first)] == [b"locked", b"null", b"first"]
    at(s3, "GET", k, marker).expect(405)
    assert at(s3, "GET", k, newest, sub="legal-hold").all("Status") == ["ON"]
    assert at(s3, "GET", k, newest, sub="retention").all("RetainUntilDate")[0] > "2116"
    assert s3("GET", "/fixture", query={"object-lock": ""}).all("Years") == ["90"]


for case in sys.argv[4:]:
    globals()[case]()
