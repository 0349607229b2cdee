"""The cases of gateway_web.sh: DATA_DIR MOUNTPOINT CASE..."""
import http.server
import json
import os
import pathlib
import queue
import re
import signal
import subprocess
import sys
import threading
import time

from gateway_client import TIMEOUT_S, Client, Reply, admin, crc32, etag_of, query_text

ADDRESS, ORIGIN = "127.0.0.1:9000", "http://127.0.0.1:9001"
DATA, MNT = sys.argv[1:3]
ROUTES = pathlib.Path(__file__).resolve().parents[3] / "tools/s3/server/route.c"
CORS = (f"<CORSConfiguration><CORSRule><AllowedOrigin>{ORIGIN}</AllowedOrigin><AllowedHeader>content-*</AllowedHeader>"
        "<AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod><AllowedMethod>POST</AllowedMethod>"
        "<ExposeHeader>ETag</ExposeHeader></CORSRule></CORSConfiguration>").encode()
TAGS = b"<Tagging><TagSet><Tag><Key>a&amp;b</Key><Value>1 + 1=%</Value></Tag></TagSet></Tagging>"
RULES = (b"<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration><Days>9</Days></Expiration></Rule>"
         b"</LifecycleConfiguration>")
BLOCK = b"<PublicAccessBlockConfiguration/>"
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
LOCK = b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
PUBLIC, PRIVATE = {"x-amz-acl": "public-read"}, {"x-amz-acl": "private"}
os.chdir(MNT)


def new_client(user, *options):
    return Client(ADDRESS, admin(DATA, "key", "create", os.urandom(6).hex(), "--user", user, *options))


def applied_index():
    """The exit status is about the health, which a slow disk may lower."""
    return json.loads(subprocess.run(["veristore-admin", "-s", DATA, "--json", "status"],
                                     stdout=subprocess.PIPE).stdout)["applied_index"]


def policy(resource, **changes):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::" + resource}
    return json.dumps({"Version": "2012-10-17", "Statement": [{**statement, **changes}]}).encode()


s3 = new_client("5001:5001", "--umask", "077")
imported = Client(ADDRESS, {"access_key": "minio", "secret_key": "an old/secret"})


def operations(bucket, acl):
    """Name, method, path, query, body, headers and the owner's status, in an order that works."""
    b, k, copy = "/" + bucket, f"/{bucket}/k", {"x-amz-copy-source": f"/{bucket}/k"}
    upload, aborted = ({"uploadId": s3.begin_upload(k)} for _ in range(2))
    parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag_of(b'x')}</ETag></Part>"
             "</CompleteMultipartUpload>").encode()

    def row(name, method, path, query=None, body=b"", headers=None, status=200):
        return name, method, path, {query: ""} if isinstance(query, str) else query or {}, body, headers, status

    yield row("ListBuckets", "GET", "/")
    yield row("CreateBucket", "PUT", b)
    yield row("HeadBucket", "HEAD", b)
    yield row("PostObject", "POST", b, status=204)
    yield row("PutObject", "PUT", k, body=b"x", headers=acl)
    yield row("CopyObject", "PUT", k + "2", headers=copy)
    yield row("GetObject", "GET", k)
    yield row("HeadObject", "HEAD", k)
    yield row("GetObjectAttributes", "GET", k, "attributes", headers={"x-amz-object-attributes": "ETag"})
    yield row("GetObjectRetention", "GET", k, "retention", status=400)
    yield row("GetObjectLegalHold", "GET", k, "legal-hold", status=400)
    for name, query in (("ListObjects", None), ("ListObjectsV2", {"list-type": 2}), ("ListObjectVersions", "versions"),
                        ("ListMultipartUploads", "uploads"), ("GetBucketLocation", "location"),
                        ("GetBucketPolicyStatus", "policyStatus"), ("GetBucketConfiguration", "logging"),
                        ("GetBucketVersioning", "versioning")):
        yield row(name, "GET", b, query)
    yield row("PutObjectRetention", "PUT", k, "retention", b"<Retention/>", status=400)
    yield row("PutObjectLegalHold", "PUT", k, "legal-hold", b"<LegalHold><Status>ON</Status></LegalHold>", status=400)
    yield row("PutBucketVersioning", "PUT", b, "versioning", VERSIONING, status=409)
    yield row("PutObjectLockConfiguration", "PUT", b, "object-lock", LOCK, status=409)
    yield row("GetObjectLockConfiguration", "GET", b, "object-lock", status=404)
    yield row("DeleteBucketConfiguration", "DELETE", b, "website", status=204)
    for name, path, query, body, status in (("BucketCors", b, "cors", CORS, 200),
                                            ("BucketPolicy", b, "policy", policy(bucket + "/none"), 204),
                                            ("BucketLifecycle", b, "lifecycle", RULES, 200),
                                            ("PublicAccessBlock", b, "publicAccessBlock", BLOCK, 200),
                                            ("BucketTagging", b, "tagging", TAGS, 200),
                                            ("ObjectTagging", k, "tagging", TAGS, 200)):
        yield row("Put" + name, "PUT", path, query, body, status=status)
        yield row("Get" + name, "GET", path, query)
        yield row("Delete" + name, "DELETE", path, query, status=204)
    for name, path in ("BucketAcl", b), ("ObjectAcl", k):
        yield row("Get" + name, "GET", path, "acl")
        yield row("Put" + name, "PUT", path, "acl", s3("GET", path, query={"acl": ""}).body)
    yield row("CreateMultipartUpload", "POST", k, "uploads")
    yield row("UploadPart", "PUT", k, {**upload, "partNumber": 1}, b"x")
    yield row("UploadPartCopy", "PUT", k, {**upload, "partNumber": 2}, headers=copy)
    yield row("ListParts", "GET", k, upload)
    yield row("CompleteMultipartUpload", "POST", k, upload, parts)
    yield row("AbortMultipartUpload", "DELETE", k, aborted, status=204)
    yield row("DeleteObjects", "POST", b, "delete", b"<Delete><Object><Key>k2</Key></Object></Delete>")
    yield row("DeleteObject", "DELETE", k, status=204)
    yield row("DeleteBucket", "DELETE", b, status=204)


def callers():
    """Every operation for each kind of caller, in a private and in a public bucket."""
    def attempt(client, age_s=0):
        if name == "PostObject":
            fields = client.sign_form([{"bucket": bucket}, {"key": "k"}], 600 - age_s) if client else {}
            return s3.post_form(path, {"key": "k", **fields}, b"x")
        uri = client.presign(method, path, 600, age_s, query, headers) if client else f"{path}?{query_text(query)}"
        return s3.send(method, uri, body, headers)

    reader, elsewhere = new_client("5001:5001", "--read-only"), new_client("5001:5001", "--bucket", "other")
    stranger, confined = new_client("5002:5002"), new_client("5001:5001", "--prefix", "other/")
    any_prefix = {"ListBuckets", "CreateBucket", "HeadBucket", "GetBucketLocation", "GetBucketConfiguration",
                  "GetBucketVersioning", "GetObjectLockConfiguration", "DeleteObjects"}
    open_to_all = {"GetObject", "HeadObject", "HeadBucket", "ListObjects", "ListObjectsV2", "GetBucketLocation"}
    os.chmod(".", 0o1777)
    for bucket, acl in ("closed", PRIVATE), ("open", PUBLIC):
        s3("PUT", "/" + bucket, headers=acl).expect(200)
        covered = set()
        for name, method, path, query, body, headers, status in operations(bucket, acl):
            covered.add(name)
            foreign = attempt(stranger)
            assert name != "DeleteObjects" or foreign.all("Code") == ["AccessDenied"]
            for caller, reply, wanted in (
                    ("anonymous", attempt(None), status if acl is PUBLIC and name in open_to_all else 403),
                    ("read-only", attempt(reader), status if method in ("GET", "HEAD") else 403),
                    ("another bucket", attempt(elsewhere), 200 if name == "ListBuckets" else 403),
                    ("another prefix", attempt(confined), status if name in any_prefix else 403),
                    ("another user", foreign,
                     {"ListBuckets": 200, "CreateBucket": 409, "DeleteObjects": 200}.get(name, 403)),
                    ("expired", attempt(s3, 700), 403),
                    ("owner", attempt(s3), status)):
                assert reply.status == wanted, (bucket, name, caller, reply.status, reply.body)
        assert covered == set(re.findall(r'\{"(\w+)", "[A-Z]+", ROUTE_', ROUTES.read_text()))


def keys():
    """A group shares a bucket, and an imported key works."""
    first = new_client("5003:6000", "--umask", "007")
    first("PUT", "/team").expect(200)
    first("PUT", "/team/d/k").expect(200)
    second = new_client("5004:6000", "--umask", "007")
    assert second.key["writes"] == ["team"] and new_client("5005:5005").key["reads"] == []
    second("PUT", "/team/d/k", b"new").expect(200)
    second("PUT", "/team", headers=PUBLIC, query={"acl": ""}).expect(403)
    s3("GET", "/team/d/k").expect(403)
    assert imported("GET", "/").expect(200).all("Name") == ["team"]

    # A connection remembers its signing key, which must serve no other secret or day.
    connection = s3.connect()
    forger = Client(ADDRESS, {**second.key, "secret_key": first.key["secret_key"]})
    for client, age_s, status in ((first, 0, 200), (first, 2, 200), (forger, 0, 403), (second, 0, 200),
                                  (second, 86400, 200)):
        connection.request("GET", client.presign("GET", "/team/d/k", 90000, age_s))
        Reply(connection.getresponse()).expect(status)
    connection.close()


def shared_uploads():
    """Another user's upload is listed and aborted as its object would be, and is never left out."""
    def listing(client, **query):
        return client("GET", "/common", query={"uploads": "", **query})

    first, second = (new_client(f"{uid}:6000", "--umask", "007") for uid in (5003, 5004))
    private, stranger = new_client("5005:6000", "--umask", "077"), new_client("5006:5006")
    first("PUT", "/common").expect(200)
    os.chmod("common", 0o2775)
    for key, visible in ("k", 200), ("new/dirs/k", 403):
        path = "/common/" + key
        upload = {"uploadId": second.begin_upload(path)}
        assert listing(first).expect(200).all("Key") == [key]
        first("GET", path, query=upload).expect(200)
        first.put_part(path, upload["uploadId"], 1, b"x").expect(403)
        first.complete(path, upload["uploadId"], [b"x"]).expect(403)
        listing(stranger).expect(visible)
        stranger("GET", path, query=upload).expect(visible)
        stranger("DELETE", path, query=upload).expect(403)
        first("DELETE", path, query=upload).expect(204)
        assert listing(second).expect(200).all("Key") == []

    upload = {"uploadId": private.begin_upload("/common/own/secret")}
    for _ in "before its directory exists", "after":
        assert b"secret" not in listing(first).expect(403).body
        assert "own/" in listing(first, delimiter="/").expect(200).all("Prefix")
        assert listing(first, prefix="other/").expect(200).all("Key") == []
        first("DELETE", "/common/own/secret", query=upload).expect(403)
        private("PUT", "/common/own/k").expect(200)

    os.chmod("common", 0o1777)
    second("DELETE", "/common/k", query={"uploadId": stranger.begin_upload("/common/k")}).expect(403)


def urls():
    """Presigned URLs as the SDKs make them."""
    def put(query, headers=None):
        return s3.send("PUT", s3.presign("PUT", "/urls/k", 600, query=query), b"data", headers)

    s3("PUT", "/urls").expect(200)
    put({"x-amz-checksum-crc32": crc32(b""), "x-amz-sdk-checksum-algorithm": "CRC32"}).expect(200)
    put({"x-amz-checksum-crc32": crc32(b"other")}).expect(400, "BadDigest")
    put({"Content-MD5": "A" * 22 + "=="}).expect(400, "BadDigest")
    put({"If-None-Match": "*"}).expect(412)
    put({"Content-Type": "image/png", "x-amz-meta-id": 1}, {"content-type": "a/b", "x-amz-meta-id": 2}).expect(200)
    url = s3.presign_v2("GET", "/urls/k", 600)
    headers = s3.send("GET", url).expect(200).headers
    assert (headers["content-type"], headers["x-amz-meta-id"]) == ("image/png", "1")
    s3.send("GET", s3.presign_v2("GET", "/urls/k", -1)).expect(403, "AccessDenied")
    for added in "&tagging", "&response-content-type=text/html", "&X-Amz-Meta-A=1":
        s3.send("GET", url + added).expect(403, "SignatureDoesNotMatch")
    url = s3.presign_v2("PUT", "/urls/a%20b", 600)
    s3.send("PUT", url, b"", {"x-amz-copy-source": "/urls/k"}).expect(403, "SignatureDoesNotMatch")
    s3.send("PUT", url, b"v2").expect(200)
    reply = s3("GET", "/urls/a b")
    assert reply.body == b"v2" and "Expires" not in reply.headers


def harmless():
    s3("PUT", "/asked").expect(200)
    for query, code in ("policy", "NoSuchBucketPolicy"), ("lifecycle", "NoSuchLifecycleConfiguration"):
        s3("GET", "/asked", query={query: ""}).expect(404, code)
    for query in "replication", "encryption", "notification":
        s3("PUT", "/asked", query={query: ""}).expect(501)
    for query in "uploadid", "VersionId":
        s3("DELETE", "/urls/k", query={query: "x"}).expect(501)
    for name, off, on, status in (("x-amz-object-lock-legal-hold", "OFF", "ON", 400),
                                  ("x-amz-server-side-encryption-bucket-key-enabled", "false", "true", 501)):
        s3("PUT", "/urls/k", headers={name: off}).expect(200)
        s3("PUT", "/urls/k", headers={name: on}).expect(status)
    s3("HEAD", "/asked//k").expect(404)
    s3("DELETE", "/asked/../urls/k").expect(204)
    s3("GET", "/urls/k", query={"x-user": 7, "1700000000": ""}).expect(200)
    for key in "1", "2":
        path = "/asked/" + key
        upload = s3.begin_upload(path)
        s3.put_part(path, upload, 1, b"x").expect(200)
        assert s3.complete(path, upload, [b"x"]).all("Location") == [f"http://{ADDRESS}{path}"]
    token, = s3("GET", "/asked", query={"list-type": 2, "max-keys": 1}).all("NextContinuationToken")
    assert not token.isdigit() and s3.keys("/asked", **{"continuation-token": token}) == ["2"]
    s3("GET", "/asked", query={"list-type": 2, "continuation-token": "MVttaW5pb10="}).expect(400, "InvalidArgument")


def forms():
    s3("PUT", "/forms").expect(200)
    data = b"\r\n--limi" * 200000
    fields = {"key": "up/${filename}", "Content-Type": "image/png", "success_action_status": 201, **s3.sign_form(
        [{"bucket": "forms"}, ["starts-with", "$key", "up/"], ["starts-with", "$content-type", "image/"],
         ["content-length-range", 2, float(len(data))], {"success_action_status": "201"}])}
    for change in ({"key": "other"}, {"x-amz-meta-a": 1}, {"Content-Type": "image/png, text/html"},
                   {"x-amz-signature": "0" * 64}):
        s3.post_form("/forms", {**fields, **change}, b"data").expect(403)
    for change in {"key": "up/../k"}, {"KEY": "up/second"}, {"x-ignore-a": "x" * 40000}:
        s3.post_form("/forms", {**fields, **change}, b"data").expect(400)
    s3.post_form("/urls", fields, b"data").expect(403)
    s3.post_form("/forms", fields, b"x").expect(400, "EntityTooSmall")
    s3.post_form("/forms", fields, data + b"x").expect(400, "EntityTooLarge")
    s3.post_form("/forms", fields, data, end=b"").expect(400, "MalformedPOSTRequest")
    s3.post_form("/forms", fields, b"head\r\n--limits\r\nrest").expect(400, "MalformedPOSTRequest")
    assert s3.keys("/forms") == []
    assert s3.post_form("/forms", fields, data).expect(201).all("Key") == ["up/a;b.txt"]
    reply = s3("GET", "/forms/up/a;b.txt")
    assert reply.body == data and reply.headers["content-type"] == "image/png"
    for naming, name in ((r'filename="12\" \"x\"; y"', '12" "x"; y'), (r'filename="C:\dir\\b"', "b"),
                         ("filename=\"=?utf-8?B?w7w=?=\"; filename*=UTF-8''%C3%BC", "ü")):
        assert s3.post_form("/forms", fields, b"data", naming=naming).expect(201).all("Key") == ["up/" + name]
        s3("DELETE", "/forms/up/" + name).expect(204)
    for naming in 'filename=""', r'filename="a\"', "filename*=utf-8''a%00":
        s3.post_form("/forms", fields, b"data", naming=naming).expect(400, "MalformedPOSTRequest")
    signed = s3.sign_form([{"bucket": "forms"}, {"key": "named"}, {"x-amz-meta-name": "a;b.txt"}])
    s3.post_form("/forms", {"key": "named", "x-amz-meta-name": "${filename}", **signed}, b"").expect(204)
    assert s3("HEAD", "/forms/named").headers["x-amz-meta-name"] == "a;b.txt"
    s3("PUT", "/forms/named", headers={"x-amz-tagging-count": "1"}).expect(200)  # s3cmd modify sends it back
    for zone_h, expires_s, status in (2, -60, 403), (-2, 60, 204):
        signed = s3.sign_form([{"bucket": "forms"}, {"key": "named"}], expires_s, zone_h)
        s3.post_form("/forms", {"key": "named", **signed}, b"").expect(status)
    s3("DELETE", "/forms/named").expect(204)
    s3.post_form("/forms", {"key": "a.svg", **s3.sign_form([{"bucket": "forms"}, {"key": "a.svg"}])}, b"").expect(204)
    assert s3("HEAD", "/forms/a.svg").headers["content-type"] == "binary/octet-stream"
    fields = {"key": "a b", "acl": "", "x-amz-storage-class": "",
              "success_action_redirect": ORIGIN + "/?n=1", "tagging": TAGS.decode()}
    reply = s3.post_form("/forms", {**fields, **s3.sign_form([{"bucket": "forms"}, fields])}, b"").expect(303)
    assert reply.headers["Location"] == f"{ORIGIN}/?n=1&bucket=forms&key=a%20b&etag=%22{etag_of(b'')[1:-1]}%22"
    assert s3("GET", "/forms/a b").headers["x-amz-tagging-count"] == "1"


def policies():
    def put(document):
        return s3("PUT", "/grants", document, query={"policy": ""})

    s3("PUT", "/grants").expect(200)
    for key in "pub/k", "public":
        s3("PUT", "/grants/" + key).expect(200)
    new_client("0", "--umask", "077")("PUT", "/grants/pub/roots").expect(200)
    for change in ({"Effect": "Deny"}, {"Action": ["s3:GetObject", "s3:PutObject"]}, {"Action": "s3:*"},
                   {"Principal": {"AWS": "5002"}}, {"NotResource": "x"}, {"Resource": "arn:aws:s3:::grants2/*"},
                   {"Resource": "arn:aws:s3:::grants/${aws:userid}"}, {"Condition": {"Bool": {"aws:x": "true"}}}):
        put(policy("grants/*", **change)).expect(400, "MalformedPolicy")
    put(policy("grants/pub/*")).expect(204)
    new_client("0")("PUT", "/grants", policy("grants/pub/*"), query={"policy": ""}).expect(204)  # as mc edits it
    for path, status in (("/pub/k", 200), ("/pub/missing", 404), ("/pub/../public", 404), ("/public", 403), ("", 403),
                         ("/pub/roots", 403), ("-missing/k", 403), ("/pub/k?tagging", 403), ("/public?cors=1", 403),
                         ("/public?versionId=1", 403)):
        s3.send("GET", "/grants" + path).expect(status)
        s3.send("GET", "/grants" + path, headers={"x-amz-cf-id": "from a CDN"}).expect(status)
    for query in "v=3", "1700000000", "cors=1", "session=a&location=b", "Policy=x", "metrics":
        assert s3.send("GET", "/grants/pub/k?" + query).expect(200).headers["x"] is None
    s3.send("GET", "/grants/pub/k?versionId=1").expect(404, "NoSuchVersion")
    for override in "content-type=text/html", "content-disposition=attachment%3Dx", "cache-control=no-cache":
        s3.send("GET", "/grants/pub/k?response-" + override).expect(400, "InvalidRequest")
    for acl in PUBLIC, PRIVATE:  # an ACL hides nothing from a policy, and does not show it
        s3("PUT", "/grants/pub/k", headers=acl, query={"acl": ""}).expect(200)
        s3.send("GET", "/grants/pub/k").expect(200)
    assert "READ" not in s3("GET", "/grants/pub/k", query={"acl": ""}).expect(200).all("Permission")
    put(policy("grants", Action="s3:ListBucket", Condition={"StringLike": {"s3:prefix": "pub/*"}})).expect(204)
    for path, status in ("?prefix=pub/", 200), ("?prefix=pub", 403), ("/pub/k", 403):
        s3.send("GET", "/grants" + path).expect(status)
    s3("DELETE", "/grants", query={"policy": ""}).expect(204)
    s3.send("GET", "/grants?prefix=pub/").expect(403)


def copied_grants():
    """No copy, restore or second creation makes a bucket public."""
    def is_public(bucket):
        reported = s3("GET", "/" + bucket, query={"policyStatus": ""}).expect(200).all("IsPublic") == ["true"]
        s3.send("GET", f"/{bucket}/k").expect(200 if reported else 403)
        return reported

    s3("PUT", "/never").expect(200)
    s3("PUT", "/never", headers=PUBLIC).expect(409, "BucketAlreadyOwnedByYou")
    for _ in range(2):
        s3("PUT", "/once", headers=PUBLIC).expect(200)
    s3("PUT", "/once", headers=PRIVATE).expect(409, "BucketAlreadyOwnedByYou")
    s3("PUT", "/never", headers=PRIVATE).expect(200)
    s3("PUT", "/once/k").expect(200)
    s3("PUT", "/once", policy("once/*"), query={"policy": ""}).expect(204)
    s3("PUT", "/once", CORS, query={"cors": ""}).expect(200)
    admin(DATA, "snapshot", "create", "public")
    subprocess.check_call(["cp", "-a", "once/.", "never"])
    for name in os.listxattr("once"):  # as rsync -X does
        os.removexattr("once", name)
    assert is_public("once") and not is_public("never") and s3("GET", "/once", query={"cors": ""}).body == CORS
    before = applied_index()  # no crash can leave the ACL after the deletion of the policy
    s3("DELETE", "/once", query={"policy": ""}).expect(204)
    assert applied_index() == before + 1
    subprocess.check_call(["cp", "-a", ".snapshots/public/once", "."])
    assert not is_public("once")
    admin(DATA, "snapshot", "restore", "public", "once")
    assert not is_public("once") and s3("GET", "/once", query={"cors": ""}).expect(200).body == CORS
    s3("PUT", "/once", policy("once/*"), query={"policy": ""}).expect(204)
    assert is_public("once")
    os.rename("once", "renamed")
    assert not is_public("renamed")


def replaced_secrets():
    """New permissions do not open the content that is being replaced."""
    app, root = new_client("5001:5001"), new_client("0")
    app("PUT", "/secrets").expect(200)
    app("PUT", "/secrets", policy("secrets/*"), query={"policy": ""}).expect(204)
    for n, command in enumerate(("chmod 644", "chown 5001", "setfacl -m u:5001:r")):
        for mode in "wb", "r+b":
            path = f"secrets/{n}{mode[0]}"
            with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
                file.write(b"secret")
            tool = subprocess.Popen(["sh", "-c", f"read go; {command} {path}"], stdin=subprocess.PIPE)
            with open(path, mode, 0) as file:
                file.write(b"public")
                tool.communicate(b"\n")
                assert tool.returncode == 0
                for reply in app.send("GET", "/" + path), app("GET", "/" + path):
                    assert reply.expect(403) if mode == "wb" else reply.expect(200).body == b"public"
                root("PUT", f"/{path}.copy", headers={"x-amz-copy-source": path}).expect(200)
                assert mode != "wb" or not os.stat(path + ".copy").st_mode & 0o077
            assert app.send("GET", "/" + path).expect(200).body == b"public"
    app("DELETE", "/secrets", query={"policy": ""}).expect(204)
    os.chmod("secrets/0w", 0o600)
    with open("secrets/0w", "wb", 0) as file:
        file.write(b"next")
        os.fchmod(file.fileno(), 0o644)
        root("PUT", "/secrets/0w", headers=PRIVATE, query={"acl": ""}).expect(200)
    assert os.stat("secrets/0w").st_mode & 0o777 == 0o640

    # But an ACL is meant for that content.
    s3("PUT", "/secrets/k", b"old").expect(200)
    with open("secrets/k", "wb", 0) as file:
        file.write(b"next")
        os.fchmod(file.fileno(), 0o644)
        app.send("GET", "/secrets/k").expect(403)
        app("PUT", "/secrets/k", headers=PUBLIC, query={"acl": ""}).expect(200)
        assert app.send("GET", "/secrets/k").expect(200).body == b"old"
    app.send("GET", "/secrets/k").expect(403)


def tags():
    def of(key):
        reply = s3("GET", "/tags/" + key, query={"tagging": ""}).expect(200)
        return dict(zip(reply.all("Key"), reply.all("Value")))

    s3("PUT", "/tags").expect(200)
    for bad in "a=1&a=2", "=1", "a=%zz", "k" * 129, "&".join("abcdefghijk"):
        s3("PUT", "/tags/k", headers={"x-amz-tagging": bad}).expect(400, "InvalidTag")
    s3("PUT", "/tags/k", headers={"x-amz-tagging": "b=x%20y&a"}).expect(200)
    assert of("k") == {"a": "", "b": "x y"} and s3("HEAD", "/tags/k").headers["x-amz-tagging-count"] == "2"
    s3("PUT", "/tags/k", TAGS, query={"tagging": ""}).expect(200)
    for metadata in "COPY", "REPLACE":
        for tagging, wanted in ("COPY", {"a&b": "1 + 1=%"}), ("REPLACE", {"c": "d"}):
            s3("PUT", "/tags/copy", headers={"x-amz-copy-source": "/tags/k", "x-amz-metadata-directive": metadata,
                                             "x-amz-tagging-directive": tagging, "x-amz-tagging": "c=d"}).expect(200)
            assert of("copy") == wanted
    s3("PUT", "/tags/k").expect(200)
    assert of("k") == {}


def minio():
    """What MinIO's clients and health checks ask for."""
    def listed(client):
        reply = client("GET", "/extended", query={"list-type": 2, "metadata": "true"}).expect(200)
        return reply.all("X-Amz-Meta-My-Color"), reply.all("UserTags")

    s3("PUT", "/extended").expect(200)
    s3("PUT", "/extended/k", headers={"x-amz-tagging": "a=b&c=d", "x-amz-meta-my-color": "<red>",
                                      "x-amz-meta-a&b": "no element"}).expect(200)
    reply = s3("GET", "/extended/k", headers={"x-amz-tagging-directive": "ACCESS"}).expect(200)
    assert reply.headers["x-amz-tagging"] == "a=b&c=d"
    assert listed(s3) == (["<red>"], ["a=b&c=d"])
    for stored, in_listing, in_header in ((b"a=50%", [], None), (b"a=1;b", ["a=1%3Bb"], None),
                                          (b"b&a=x y", ["a=x%20y&b="], "a=x%20y&b=")):
        os.setxattr("extended/k", "user.s3.x-amz-tagging", stored)
        reply = s3("HEAD", "/extended/k", headers={"x-amz-tagging-directive": "ACCESS"}).expect(200)
        assert (listed(s3)[1], reply.headers["x-amz-tagging"]) == (in_listing, in_header), stored
    for etag, status in (etag_of(b""), 200), (etag_of(b"other"), 412):
        s3("GET", "/extended/k", query={"attributes": ""},
           headers={"x-amz-object-attributes": "ETag", "if-match": etag}).expect(status)
    extract = {"x-minio-extract": "true"}
    s3("GET", "/extended/k", headers=extract).expect(200)
    s3("GET", "/extended/a.zip/k", headers=extract).expect(501)
    s3("GET", "/extended", headers=extract, query={"list-type": 2, "prefix": "a.zip/"}).expect(501)
    s3("GET", "/extended/k", query={"lambdaArn": "redact"}).expect(501)
    s3("PUT", "/extended/k", headers={"x-minio-source-mtime": "2020-01-01T00:00:00Z"}).expect(501)
    for name in "live", "ready", "cluster":
        assert s3.send("GET", "/minio/health/" + name, b"ignored").expect(200).body == b""
    s3.send("GET", "/minio/health/other").expect(403)
    s3("GET", "/minio/health/live").expect(404)
    private = new_client("4001:4001", "--umask", "077")
    os.mkdir(MNT + "/mixed")
    os.chmod(MNT + "/mixed", 0o777)
    private("PUT", "/mixed/k", headers={"x-amz-tagging": "secret", "x-amz-meta-a": "secret"}).expect(200)
    assert b"secret" not in new_client("4002:4002")("GET", "/mixed", query={"metadata": "true"}).expect(200).body


def slashes():
    """Leading slashes are no part of a key, and lead past no grant."""
    s3("PUT", "/slashed").expect(200)
    s3("PUT", "/slashed//pub/a", b"data").expect(200)
    s3("PUT", "/slashed///b", headers={"x-amz-copy-source": "/slashed//pub/a?versionId="}).expect(200)
    assert s3.keys("/slashed", **{"max-keys": "", "encoding-type": ""}) == ["b", "pub/a"]
    s3("PUT", "/slashed", policy("slashed/pub/*"), query={"policy": ""}).expect(204)
    assert s3.send("GET", "/slashed//pub/a").body == b"data"
    s3.send("GET", "/slashed//b").expect(403)
    upload = s3.begin_upload("/slashed//big")
    assert s3("GET", "/slashed", query={"uploads": "", "prefix": "/big"}).all("UploadId") == [upload]
    # Such a listing can neither show nor omit the keys.  As on S3, none begins with the prefix "/".
    for query in {"list-type": 2}, {"delimiter": "/"}, {"versions": ""}:
        for prefix in "/pub", "//pub/":
            s3("GET", "/slashed", query={**query, "prefix": prefix}).expect(400, "InvalidArgument")
    assert s3.keys("/slashed", prefix="/") == s3.keys("/slashed", prefix="/other") == []
    # A move between two spellings of a key would delete the only copy.
    upload = s3.begin_upload("/slashed/b")
    for target, source, status in ("/b", "b", 400), ("b", "/b", 400), ("/b", "//b", 400), ("/b", "/b", 200):
        headers = {"x-amz-copy-source": "/slashed/" + source}
        s3("PUT", "/slashed/" + target, headers=headers, query={"uploadId": upload, "partNumber": 1}).expect(status)
        s3("PUT", "/slashed/" + target, headers={**headers, "x-amz-metadata-directive": "REPLACE"}).expect(status)
    listable = {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::slashed",
                "Condition": {"StringLike": {"s3:prefix": "/*"}}}
    s3("PUT", "/slashed", json.dumps({"Statement": [listable]}).encode(), query={"policy": ""}).expect(204)
    s3.send("GET", "/slashed?prefix=/pub/").expect(403)
    s3("DELETE", "/slashed//b").expect(204)
    reply = s3("POST", "/slashed", b"<Delete><Object><Key>pub//a</Key></Object></Delete>", query={"delete": ""})
    assert reply.expect(200).all("Error/{*}Key") == ["pub//a"]
    reply = s3("POST", "/slashed", b"<Delete><Object><Key>/pub/a</Key></Object></Delete>", query={"delete": ""})
    assert reply.all("Deleted/{*}Key") == ["/pub/a"]
    s3("DELETE", "/slashed//").expect(204)
    assert s3.keys("/slashed") == []
    s3("DELETE", "/slashed").expect(204)


def mirrors():
    """Versions within one second have different dates, and an anonymous rclone gets an MD5 too."""
    s3("PUT", "/mirrored").expect(200)
    dates = []
    for _ in range(5):
        s3("PUT", "/mirrored/k", b"data", headers=PUBLIC).expect(200)
        dates += s3("GET", "/mirrored").all("LastModified")
        time.sleep(0.002)
    assert dates == sorted(set(dates)), dates
    os.truncate(MNT + "/mirrored/k", 0)
    s3("PUT", "/mirrored", policy("mirrored/*"), query={"policy": ""}).expect(204)
    assert s3.send("HEAD", "/mirrored/k").expect(200).headers["x-amz-meta-mtime"]
    for path in "/mirrored/k", "/mirrored":
        s3("DELETE", path).expect(204)


def types():
    """What a mount has written gets its type from its name, but a PUT does not."""
    os.mkdir(MNT + "/typed")
    os.chmod(MNT + "/typed", 0o777)
    for name in "a.CSS", "large":
        with open(f"{MNT}/typed/{name}", "wb") as f:
            f.truncate(2 << 20)
    s3("PUT", "/typed/put.html").expect(200)
    for source, copy in ("a.CSS", "b"), ("large", "copy.html"):
        s3("PUT", "/typed/" + copy, headers={"x-amz-copy-source": "/typed/" + source}).expect(200)
    for wanted, names in ("text/css", ["a.CSS", "b"]), ("binary/octet-stream", ["large", "put.html", "copy.html"]):
        assert {s3("HEAD", "/typed/" + name).headers["content-type"] for name in names} == {wanted}


PAGE = """<!doctype html><body><script type="module">
const given = %s, base = given.base;
const svg = new Blob(['<svg xmlns="http://www.w3.org/2000/svg" width="7" height="7"/>'], {type: "image/svg+xml"});
const send = (path, options) => fetch(base + path, options).then(r => [r.status, r.headers.has("etag")], () => null);
const show = path => new Promise(done => {
    const image = document.body.appendChild(new Image());
    image.onload = image.onerror = () => done(image.naturalWidth);
    image.src = base + path;
});
const form = new FormData();
for (const name in given.fields) form.append(name, given.fields[name]);
form.append("file", svg, "form.svg");
fetch("/", {method: "POST", body: JSON.stringify({
    put: await send(given.put, {method: "PUT", body: svg}),
    form: await send("/site", {method: "POST", body: form}),
    without_rule: await send(given.remove, {method: "DELETE"}),
    public: await show("/site/public/form.svg"),
    private: await show("/site/private.svg"),
    presigned: await show(given.get),
    refusal: await send("/site/private.svg"),
})});
</script>"""


def browser():
    """A page of another origin uploads in both ways, and can show only the public image."""
    class Application(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write((PAGE % json.dumps(given)).encode())

        def do_POST(self):
            reports.put(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    s3("PUT", "/site").expect(200)
    s3("PUT", "/site", CORS, query={"cors": ""}).expect(200)
    s3("PUT", "/site", policy("site/public/*"), query={"policy": ""}).expect(204)
    preflight = {"origin": ORIGIN, "access-control-request-method": "PUT"}
    for change in {"origin": ORIGIN + "0"}, {"access-control-request-headers": "content-type, other"}:
        s3.send("OPTIONS", "/site/k", b"", {**preflight, **change}).expect(403, "AccessForbidden")
    listing = {"origin": ORIGIN, "access-control-request-method": "GET",
               "access-control-request-headers": "authorization"}
    for reply in s3.send("OPTIONS", "/", b"", listing), s3("GET", "/", headers={"origin": ORIGIN}):
        assert reply.expect(200).headers["access-control-allow-origin"] == "*"
        assert "access-control-allow-credentials" not in reply.headers
    s3.send("GET", "/", headers={"origin": ORIGIN}).expect(403)
    s3.send("OPTIONS", "/", b"", preflight).expect(403, "AccessForbidden")
    s3.send("OPTIONS", "/no-such-bucket", b"", listing).expect(403, "AccessForbidden")
    kind, reports = {"Content-Type": "image/svg+xml"}, queue.Queue()
    given = {name: s3.presign(method, "/site/private.svg", 600)
             for name, method in (("put", "PUT"), ("get", "GET"), ("remove", "DELETE"))}
    given["base"] = "http://" + ADDRESS
    given["fields"] = {"key": "public/${filename}", **kind,
                       **s3.sign_form([{"bucket": "site"}, kind, ["starts-with", "$key", "public/"]])}
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 9001), Application)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    with subprocess.Popen(["chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
                           "--disable-background-networking", "--disable-component-update", "--disable-sync",
                           "--no-proxy-server", "--log-level=3", "--user-data-dir=" + os.path.expanduser("~/browser"),
                           *(["--no-sandbox"] if os.geteuid() == 0 else []), ORIGIN],
                          cwd="/", start_new_session=True) as chromium:
        try:
            report = reports.get(timeout=2 * TIMEOUT_S)
        finally:
            os.killpg(chromium.pid, signal.SIGKILL)
    assert report == {"put": [200, True], "form": [204, True], "without_rule": None, "public": 7, "private": 0,
                      "presigned": 7, "refusal": [403, False]}, report


def not_public():
    """Without the daemon's option, a grant has no effect, and can only be removed."""
    s3.send("GET", "/site/public/form.svg").expect(403)
    assert b"s3-public" in s3("PUT", "/site", headers=PUBLIC, query={"acl": ""}).expect(403).body
    assert b"s3-public" in s3("PUT", "/site/k", headers=PUBLIC).expect(403).body
    s3("DELETE", "/site", query={"policy": ""}).expect(204)

    # Another node may have the option, and open the bucket later.
    app = new_client("5001:5001")
    app("PUT", "/not-yet").expect(200)
    app("PUT", "/not-yet/k", b"secret").expect(200)
    app("PUT", "/not-yet/k", headers=PRIVATE, query={"acl": ""}).expect(200)
    assert os.stat("not-yet/k").st_mode & 0o777 == 0o640


def fixture():
    headers = s3.send("GET", "/old/k", b"", {"origin": ORIGIN}).expect(200).headers
    assert (headers["access-control-allow-origin"], headers["x-amz-meta-color"]) == (ORIGIN, "red")
    assert s3.send("GET", "/old").expect(200).all("Key") == ["k"]
    assert imported("GET", "/old", query={"policy": ""}).body == policy("old/*")
    for path in "/old", "/old/k":
        assert imported("GET", path, query={"tagging": ""}).expect(200).all("Key") == ["a&b"]
    imported("PUT", "/old/new").expect(200)
    assert os.stat("old/new").st_mode & 0o777 == 0o664


for case in sys.argv[3:]:
    globals()[case]()
