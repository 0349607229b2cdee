"""The cases of gateway_private.sh: DATA_DIR MOUNTPOINT CASE...

The case make_fixture wrote tests/fixtures/gateway/12.backup, on an empty store."""
import base64
import hashlib
import os
import pathlib
import re
import socket
import subprocess
import sys
import time

from gateway_client import TIMEOUT_S, Client, Reply, admin, etag_of, until

ADDRESS = "127.0.0.1:9000"
DATA, MNT = sys.argv[1:3]
PUBLIC, PRIVATE = {"x-amz-acl": "public-read"}, {"x-amz-acl": "private"}
REPLACE, IA = {"x-amz-metadata-directive": "REPLACE"}, {"x-amz-storage-class": "STANDARD_IA"}
os.chdir(MNT)


def new_client(user, *options):
    return Client(ADDRESS, admin(DATA, "key", "create", os.urandom(6).hex(), "--user", user, *options))


app = new_client("5001:5001")


def shell(command):
    subprocess.check_call(command, shell=True)


def set_policy(bucket, status=204):
    document = ('{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", '
                f'"Resource": "arn:aws:s3:::{bucket}/*"}}]}}')
    app("PUT", "/" + bucket, document.encode(), query={"policy": ""}).expect(status)


def set_acl(path, acl, client=app):
    return client("PUT", path, headers=acl, query={"acl": ""})


def set_block(bucket, name, client=app):
    document = f"<PublicAccessBlockConfiguration><{name}>true</{name}></PublicAccessBlockConfiguration>"
    client("PUT", bucket, document.encode(), query={"publicAccessBlock": ""}).expect(200)


def is_public(path):
    statuses = {app.send(method, path).status for method in ("GET", "HEAD")}
    assert statuses in ({200}, {403}), (path, statuses)
    return statuses == {200}


def copy(source, path, headers=None, client=app):
    return client("PUT", path, headers={"x-amz-copy-source": source, **(headers or {})})


def in_parts(path, headers=None, source=None, client=app):
    """The one part is b"data", or a copy of a source with that content."""
    upload, = client("POST", path, headers=headers, query={"uploads": ""}).expect(200).all("UploadId")
    part = client("PUT", path, b"" if source else b"data", headers={"x-amz-copy-source": source} if source else {},
                  query={"uploadId": upload, "partNumber": 1})
    return client.complete(path, upload, [b"data"]) if part.status == 200 else part


def post(bucket, fields, conditions=None, client=app):
    signed = client.sign_form([{"bucket": bucket[1:]}, *(conditions or [fields])])
    return client.post_form(bucket, {**fields, **signed}, b"data")


def listing_only():
    """The ACL of a bucket publishes its listing, and none of its objects."""
    app("PUT", "/listed", headers=PUBLIC).expect(200)
    os.chmod("listed", 0o755)
    app("PUT", "/listed/plain", b"data").expect(200)
    app("PUT", "/listed/dir/k", b"data").expect(200)
    app("PUT", "/listed/dir/", b"note", headers=PRIVATE).expect(200)
    pathlib.Path("listed/written").write_bytes(b"data")
    keys = ["dir/", "dir/k", "plain", "written"]
    assert app.send("GET", "/listed").expect(200).all("Key") == keys == new_client("5002:5002").keys("/listed")
    assert not any(is_public("/listed/" + key) for key in keys)
    app.send("GET", "/listed/missing").expect(404, "NoSuchKey")
    # Root's ACL opens no directory that is closed to a user with its ids.
    root = new_client("0")
    root("PUT", "/roots", headers=PUBLIC).expect(200)
    shell("install -d -m 700 -o 5002 roots/home && touch roots/home/k")
    for path in "/roots?prefix=home/", "/roots/home/missing":
        app.send("GET", path).expect(403)


def marks():
    """Each way to store an object gives it the ACL that it asks for, and else none."""
    app("PUT", "/marks").expect(200)
    os.chmod("marks", 0o755)
    app("PUT", "/marks/source", b"data", headers=PUBLIC).expect(200)
    for client in app, new_client("5001:5001", "--umask", "077"):
        for acl in PUBLIC, {}, PUBLIC, PRIVATE:
            for key in "put", "deep/er/put", "folder/":
                client("PUT", "/marks/" + key, b"data", headers=acl).expect(200)
            copy("marks/source", "/marks/copy", acl, client).expect(200)
            copy("marks/copy", "/marks/self", PUBLIC, client).expect(200)
            copy("marks/self", "/marks/self", {**acl, **REPLACE}, client).expect(200)
            in_parts("/marks/parts", acl, client=client).expect(200)
            in_parts("/marks/joined", acl, "marks/source", client).expect(200)
            post("/marks", {"key": "form", "acl": acl.get("x-amz-acl", "")}, client=client).expect(204)
            for key in "put deep/er/put folder/ copy self parts joined form".split():
                assert is_public("/marks/" + key) == (acl is PUBLIC), (key, acl)
                shown = client("GET", "/marks/" + key, query={"acl": ""}).expect(200).all("Permission")
                assert ("READ" in shown) == (acl is PUBLIC)
        shell("rm -r marks/deep marks/folder")
    for path in "", "/missing", "/put/below", "/source?acl", "/source?tagging", "/a//b":
        app.send("GET", "/marks" + path).expect(403, "AccessDenied")
    private = app("GET", "/marks/put", query={"acl": ""}).body
    for headers, document in (PRIVATE, b""), ({}, private):
        set_acl("/marks/put", PUBLIC).expect(200)
        assert is_public("/marks/put")
        app("PUT", "/marks/put", document, headers=headers, query={"acl": ""}).expect(200)
        os.chmod("marks/put", 0o666)
        assert not is_public("/marks/put")
    set_acl("/marks/put", PUBLIC, new_client("5002:5001")).expect(403)
    os.link("marks/put", "marks/link")
    set_acl("/marks/link", PUBLIC).expect(409)
    copy("marks/link", "/marks/link", {**PUBLIC, **REPLACE}).expect(200)
    assert is_public("/marks/link") and not is_public("/marks/put")


def marks_end():
    """Nothing that a mount or a restore does publishes another content or name."""
    app("PUT", "/ends").expect(200)
    for command, stays in (("touch k", True), ("cp -a k other", True), ("ln k other", True), ("mv k other", False),
                           ("sed -i s/a/b/ k", False), ("echo secret >k", False), ("echo secret >>k", False),
                           ("chmod o-r k", False)):
        app("PUT", "/ends/k", b"data", headers=PUBLIC).expect(200)
        shell(f"cd ends && rm -f other && {command}")
        assert is_public("/ends/k") == stays and not is_public("/ends/other"), command
    app("PUT", "/ends/k", b"data", headers=PUBLIC).expect(200)
    copy("/ends/k", "/ends/k", {"x-amz-metadata-directive": "REPLACE", **PRIVATE}).expect(200)
    assert not is_public("/ends/k") and not os.stat("ends/k").st_mode & 0o004, "other users still read it"
    app("PUT", "/ends/k", b"data", headers=PUBLIC).expect(200)
    name, mark = "trusted.veristore.public", os.getxattr("ends/k", "trusted.veristore.public")
    assert name not in os.listxattr("ends/k")
    admin(DATA, "snapshot", "create", "marked")
    set_acl("/ends/k", PRIVATE).expect(200)
    os.chmod("ends/k", 0o644)
    os.setxattr("ends/k", name, mark)
    assert not is_public("/ends/k")
    for path in "ends/k", "ends":
        admin(DATA, "snapshot", "restore", "marked", path)
        assert not is_public("/ends/k")


def block():
    app("PUT", "/blocked", headers=PUBLIC).expect(200)
    app("PUT", "/blocked/k", b"data", headers=PUBLIC).expect(200)
    upload, = app("POST", "/blocked/late", headers=PUBLIC, query={"uploads": ""}).expect(200).all("UploadId")
    app.put_part("/blocked/late", upload, 1, b"data").expect(200)
    set_block("/blocked", "BlockPublicAcls")
    for reply in (app("PUT", "/blocked/new", headers=PUBLIC), copy("blocked/k", "/blocked/new", PUBLIC),
                  app("POST", "/blocked/new", headers=PUBLIC, query={"uploads": ""}), set_acl("/blocked/k", PUBLIC),
                  post("/blocked", {"key": "new", "acl": "public-read"}), set_acl("/blocked", PUBLIC),
                  set_acl("/blocked", {"x-amz-acl": "public-read-write"}),
                  app.complete("/blocked/late", upload, [b"data"])):
        assert b"public access block" in reply.expect(403, "AccessDenied").body
    assert is_public("/blocked") and is_public("/blocked/k")
    admin(DATA, "snapshot", "create", "open")
    set_block("/blocked", "IgnorePublicAcls")
    admin(DATA, "snapshot", "restore", "open", "blocked")
    assert not is_public("/blocked") and not is_public("/blocked/k")
    set_policy("blocked")
    set_block("/blocked", "BlockPublicPolicy")
    set_policy("blocked", 403)
    app("PUT", "/blocked/plain").expect(200)
    assert is_public("/blocked/plain")
    set_block("/blocked", "RestrictPublicBuckets")
    assert not is_public("/blocked/plain")
    shown = app("GET", "/blocked", query={"publicAccessBlock": ""}).expect(200)
    assert (shown.all("RestrictPublicBuckets"), shown.all("BlockPublicAcls")) == (["true"], ["false"])
    app("PUT", "/blocked", shown.body.replace(b"true", b"yes"), query={"publicAccessBlock": ""}).expect(400)
    app("DELETE", "/blocked", query={"publicAccessBlock": ""}).expect(204)
    assert is_public("/blocked/plain")
    set_acl("/blocked", {"x-amz-acl": "authenticated-read"}).expect(501)


def copies():
    """A copy has no reader that its source lacks, and keeps those of a shared folder."""
    users = {user: new_client(user) for user in ("5002:5001", "5003:6000", "5004:5004", "5009:5009")}

    def readers(key):
        return {user for user, client in users.items() if client("GET", "/copies/" + key).status == 200}

    app("PUT", "/copies").expect(200)
    os.chmod("copies", 0o755)
    shell("cd copies && install -d -o 5001 -g 5001 plain inherits && install -d -o 5001 -g 6000 -m 2775 setgid && "
          "install -d -o 5001 -g 5001 -m 700 closed && setfacl -d -m u:5009:rx inherits")
    for source, permissions in (("k", "u::rw,g::r,o::r"), ("k", "u::rw,g::r,o::-"), ("k", "u::rw,g::-,o::r"),
                                ("k", "u::rw,u:5004:r,g::-,o::-"), ("k", "u::rw,u:5004:-,g::r,o::r"),
                                ("k", "u::rw,g:6000:-,g::r,o::r"), ("closed/k", "u::rw,g::r,o::r")):
        app("PUT", "/copies/" + source, b"data").expect(200)
        shell(f"setfacl --set {permissions} copies/{source}")
        allowed = readers(source)
        for target in "plain/new", "inherits/new", "setgid/new", "plain/open", "plain/foreign":
            for send in (lambda path: copy("copies/" + source, path),
                         lambda path: in_parts(path, {}, "copies/" + source)):
                shell("cd copies && rm -f */new && install -m 644 -o 5001 -g 5001 /dev/null plain/open && "
                      "install -m 666 -o 5004 /dev/null plain/foreign")
                send("/copies/" + target).expect(200)
                now = readers(target)
                assert now == allowed if allowed == set(users) else now <= allowed, (permissions, target, now)
    shell("setfacl -d -m g::-,o::- copies/inherits && chmod 750 copies/setgid")
    for folder, wanted in ("inherits", {"5009:5009"}), ("setgid", {"5003:6000"}):
        app("PUT", f"/copies/{folder}/a", b"data").expect(200)
        copy(f"copies/{folder}/a", f"/copies/{folder}/b").expect(200)
        assert readers(folder + "/a") == readers(folder + "/b") == wanted
    assert os.stat("copies/setgid/b").st_mode & 0o777 == 0o644
    # A copy onto itself that parts a hard link must not open the file to the key's own group.
    app("PUT", "/copies/linked", b"data").expect(200)
    shell("cd copies && chgrp 6000 linked && chmod 640 linked && ln linked twin")
    copy("copies/linked", "/copies/linked", {**REPLACE, "x-amz-meta-a": "1"},
         new_client("5001:5001", "--umask", "007")).expect(200)
    assert readers("linked") <= readers("twin") == {"5003:6000"}
    # A folder object cannot close a directory that exists.
    copy("copies/closed/k", "/copies/plain/").expect(403)
    copy("copies/closed/k", "/copies/made/").expect(200)
    assert not readers("made/")
    # Another key of the user completes a private key's upload over a file that all can read.
    private = new_client("5001:5001", "--umask", "077")
    upload = private.begin_upload("/copies/plain/open")
    private.put_part("/copies/plain/open", upload, 1, b"data").expect(200)
    os.chmod("copies/plain/open", 0o644)
    app.complete("/copies/plain/open", upload, [b"data"]).expect(200)
    assert not readers("plain/open")


def pages():
    """Only the signer can give an upload the type of a page."""
    def stored():
        headers = app("GET", "/pages/k.html").expect(200).headers
        assert headers["x-content-type-options"] == "nosniff"
        return headers["content-type"]

    def put(kind, **signed):
        app.send("PUT", app.presign("PUT", "/pages/k.html", 600, **signed), b"data", kind).expect(200)
        return stored()

    app("PUT", "/pages").expect(200)
    key, binary, html = {"key": "k.html"}, "binary/octet-stream", {"content-type": "text/html"}
    for kind in "text/html", "TEXT/HTML; charset=utf-8", "application/xhtml+xml", "text/xml", "image/png, text/html":
        assert put({"content-type": kind}) == binary
        post("/pages", {**key, "content-type": kind}, [key, ["starts-with", "$content-type", ""]]).expect(204)
        assert stored() == binary
    for kind in "image/png", "application/vnd.openxmlformats-officedocument.wordprocessingml.document":
        assert put({"content-type": kind}) == kind
    assert put(html, headers=html) == put({}, query=html) == "text/html"
    post("/pages", {**key, **html}).expect(204)
    assert stored() == "text/html"
    post("/pages", key).expect(204)
    assert stored() == binary
    shell("echo >>pages/k.html")
    assert stored() == binary
    upload, = app.send("POST", app.presign("POST", "/pages/k.html", 600, query={"uploads": ""}), b"",
                       html).expect(200).all("UploadId")
    app.put_part("/pages/k.html", upload, 1, b"data").expect(200)
    app.complete("/pages/k.html", upload, [b"data"]).expect(200)
    assert stored() == binary
    assert put({"content-type": "image/svg+xml", "content-disposition": "inline"}) == "image/svg+xml"
    headers = app("GET", "/pages/k.html").headers
    assert (headers["content-disposition"], headers["content-security-policy"]) == ("attachment", "sandbox")
    assert app.send("GET", "/pages").expect(403).headers["x-content-type-options"] == "nosniff"


def framing():
    """The body of a request with an ambiguous length is not served as another request."""
    hidden = "GET /minio/health/live HTTP/1.1\r\nHost: a\r\n\r\n"
    for head in ("Content-Length: 0\r\nContent-Length: @", "Content-Length: @\r\nTransfer-Encoding: chunked",
                 "Content-Length : @", "Transfer-Encoding : chunked", "Content-Length:\r\n @",
                 "Transfer-Encoding: gzip, chunked", "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity",
                 "A: b\rContent-Length: @", "Content-: @\r\n Length"):
        body = ("0\r\n\r\n" if "Transfer-Encoding:" in head else "") + hidden
        with socket.create_connection(("127.0.0.1", 9000), TIMEOUT_S) as sock:
            sock.sendall(f"PUT /a/k HTTP/1.1\r\nHost: a\r\n{head.replace('@', str(len(body)))}\r\n\r\n{body}".encode())
            assert re.findall(rb"HTTP/1.1 (\d+)", sock.makefile("rb").read()) == [b"400"], head


def not_modified():
    app("PUT", "/pages/cached", b"data").expect(200)
    uri, headers, _ = app.prepare("GET", "/pages/cached", headers={"if-none-match": etag_of(b"data")})
    connection = app.connect()
    for _ in range(2):
        connection.request("GET", uri, None, headers)
        assert Reply(connection.getresponse()).expect(304).headers["content-length"] in (None, "4")
    connection.close()


def prefixes():
    """gateway_web.py tries every operation outside the prefix."""
    team, reader = (new_client("5001:5001", "--prefix", "team/", "--prefix", "a b", *more)
                    for more in ([], ["--read-only"]))
    assert b"settings" in team("PUT", "/shared").expect(403).body
    app("PUT", "/shared").expect(200)
    for key in "secret", "team2/k":
        app("PUT", "/shared/" + key, b"data").expect(200)
    for key in "team/k", "a b.txt":
        team("PUT", "/shared/" + key, b"data").expect(200)
        reader("GET", "/shared/" + key).expect(200)
        reader("PUT", "/shared/" + key).expect(403)
    os.symlink("..", "shared/team/up")
    for key in "secret", "/secret", "team2/k", "team/../secret", "team/up/secret":
        assert team("GET", "/shared/" + key).status in (403, 404)
        for reply in (copy("shared/" + key, "/shared/team/c", client=team),
                      in_parts("/shared/team/c", {}, "shared/" + key, team)):
            assert reply.status in (400, 403, 404)
    assert team.keys("/shared", prefix="team/") == ["team/k"] and team.keys("/shared", prefix="team/../") == []
    for prefix in "", "team":
        team("GET", "/shared", query={"prefix": prefix, "delimiter": "/"}).expect(403)
    assert set(team("GET", "/shared", query={"uploads": "", "prefix": "team/"}).expect(200).all("Key")) == {"team/c"}
    post("/shared", {"key": "secret"}, client=team).expect(403)
    body = b"<Delete><Object><Key>secret</Key></Object><Object><Key>team/k</Key></Object></Delete>"
    assert team("POST", "/shared", body, query={"delete": ""}).expect(200).all("Code") == ["AccessDenied"]
    assert app.keys("/shared") == ["a b.txt", "secret", "team2/k"]


def groups():
    for gid in 6001, 6002, 6003:
        shell(f"install -d -m 2770 -g {gid} group{gid}")
    for options, gids in ([], []), (["--all-groups"], [6001, 6002]), (["--group", "third"], [6003]):
        client = new_client("carol", *options)
        assert sorted(client.key["groups"]) == gids and client.key["writes"] == [f"group{gid}" for gid in gids]
        for gid in 6001, 6002, 6003:
            client("PUT", f"/group{gid}/k").expect(200 if gid in gids else 403)


def classes():
    def of(key):
        path = "/classes/" + key
        listed, = app("GET", "/classes", query={"prefix": key}).all("StorageClass")
        assert app("GET", path, query={"attributes": ""},
                   headers={"x-amz-object-attributes": "StorageClass"}).all("StorageClass") == [listed]
        assert app("HEAD", path).headers["x-amz-storage-class"] == (None if listed == "STANDARD" else listed)
        return listed

    app("PUT", "/classes").expect(200)
    app("PUT", "/classes/put", b"data", headers=IA).expect(200)
    app("PUT", "/classes/cold", headers={"x-amz-storage-class": "GLACIER"}).expect(501)
    app("POST", "/classes/open", headers=IA, query={"uploads": ""}).expect(200)
    assert app("GET", "/classes", query={"uploads": ""}).all("StorageClass") == ["STANDARD_IA"]
    in_parts("/classes/joined", IA).expect(200)
    copy("classes/put", "/classes/copy").expect(200)
    assert [of(key) for key in ("put", "joined", "copy")] == ["STANDARD_IA", "STANDARD_IA", "STANDARD"]
    for name in "STANDARD_IA", "STANDARD":
        copy("classes/copy", "/classes/copy", {"x-amz-storage-class": name}).expect(200)
        assert of("copy") == name


def checksums():
    """The xxHash values are those of xxhsum -H1, -H3 and -H2."""
    data = b"data"
    app("PUT", "/sums").expect(200)
    for name, value in (("sha512", hashlib.sha512(data).digest()), ("md5", hashlib.md5(data).digest()),
                        ("xxhash64", bytes.fromhex("b7119b48552d1da3")), ("xxhash3", bytes.fromhex("e4b7943fd57d5d1e")),
                        ("xxhash128", bytes.fromhex("c044be4073bb71f1340036b3f23aa86d"))):
        header, text = "x-amz-checksum-" + name, base64.b64encode(value).decode()
        app("PUT", "/sums/k", b"other", headers={header: text}).expect(400, "BadDigest")
        app("PUT", "/sums/k", data, headers={header: text}).expect(200)
        headers = app("GET", "/sums/k", headers={"x-amz-checksum-mode": "ENABLED"}).expect(200).headers
        assert (headers[header], headers["etag"]) == (text, etag_of(data))
        algorithm, element = {"x-amz-checksum-algorithm": name.upper()}, "Checksum" + name.upper()
        app("PUT", "/sums/plain", data).expect(200)
        assert copy("sums/plain", "/sums/copy", algorithm).expect(200).all(element) == [text]
        whole, = in_parts("/sums/parts", algorithm).expect(200).all(element)
        assert whole.endswith("-1")
        assert "xx" in name or whole == base64.b64encode(hashlib.new(name, value).digest()).decode() + "-1"


def overload():
    """With s3-connections=8, six unsigned downloads leave room for signed requests."""
    app("PUT", "/marks/film", bytes(16 << 20), headers=PUBLIC).expect(200)
    visitors, statuses = [], []
    for _ in range(30):
        sock = socket.socket()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        sock.connect(("127.0.0.1", 9000))
        sock.sendall(b"GET /marks/film HTTP/1.1\r\nHost: a\r\n\r\n")
        statuses.append(sock.recv(12)[9:])
        visitors.append(sock)
    assert statuses == [b"200"] * 6 + [b"503"] * 24, statuses
    app("PUT", "/marks/new", b"data").expect(200)
    for sock in visitors:
        sock.close()
    until("visitors are served again", lambda: app.send("HEAD", "/marks/film").status == 200)


def access_log():
    def fields(reply):
        """Those of its line, which is written after the reply."""
        def find():
            return [line for line in log.read_text().splitlines() if reply.headers["x-amz-request-id"] in line]

        until("the request is logged", lambda: log.exists() and find())
        line, = find()
        found = re.findall(r'\[[^\]]*\]|"[^"]*"|\S+', line)
        assert len(found) == 26 and line.isascii() and line.isprintable(), line
        return found

    log = pathlib.Path(DATA).parent / "access.log"
    put = fields(app("PUT", "/marks/a b", b"data"))
    assert put[:2] + put[3:5] == ["5001", "marks", "127.0.0.1", app.key["name"]]
    assert put[6:13] == ["REST.PUT.OBJECT", "a%20b", '"PUT /marks/a%20b HTTP/1.1"', "200", "-", "-", "4"]
    assert abs(time.mktime(time.strptime(put[2], "[%d/%b/%Y:%H:%M:%S +0000]")) - time.timezone - time.time()) < 600
    log.rename(log.with_suffix(".1"))
    url = app.presign("GET", "/marks/source", 600)
    get = fields(app.send("GET", url, headers={"user-agent": 'a" "\x1b\xe9', "referer": "http://a" + url}))
    assert get[9:13] + get[19:22] == ["200", "-", "4", "4", "SigV4", "-", "QueryString"]
    assert fields(app("GET", "/marks/dir/c++"))[7] == "dir/c%2B%2B"  # URL decoders take a plus for a blank
    denied = fields(app.send("GET", "/marks/a%0Ab?tagging"))
    assert (denied[4], denied[7], denied[9], denied[10]) == ("-", "a%0Ab", "403", "AccessDenied")
    assert url.split("=")[-1] not in log.read_text() and log.stat().st_mode & 0o777 == 0o600


def import_key(name, *options):
    subprocess.run(["veristore-admin", "-s", DATA, "key", "import", name, "--user", "5001:5001", *options],
                   input=b"a fixed secret", check=True)
    return Client(ADDRESS, {"access_key": name, "secret_key": "a fixed secret"})


def make_fixture():
    owner = import_key("owner", "--group", "6001")
    import_key("limited", "--prefix", "team/", "--group", "6001")
    owner("PUT", "/kept").expect(200)
    shell("install -d -m 2770 -g 6001 kept/team")
    value = base64.b64encode(hashlib.sha512(b"data").digest()).decode()
    owner("PUT", "/kept/public", b"data", headers={**PUBLIC, **IA, "x-amz-checksum-sha512": value}).expect(200)
    owner("PUT", "/kept/team/k", b"data").expect(200)
    set_block("/kept", "BlockPublicPolicy", owner)
    owner("PUT", "/kept", b"<LifecycleConfiguration><Rule><ID>century</ID><Status>Enabled</Status><Expiration>"
          b"<Days>36500</Days></Expiration></Rule></LifecycleConfiguration>", query={"lifecycle": ""}).expect(200)


def fixture():
    limited = Client(ADDRESS, {"access_key": "limited", "secret_key": "a fixed secret"})
    assert 'rule-id="century"' in limited("GET", "/kept/team/k").expect(200).headers["x-amz-expiration"]
    limited("GET", "/kept/public").expect(403)
    assert is_public("/kept/public") and not is_public("/kept/team/k")
    headers = app("GET", "/kept/public", headers={"x-amz-checksum-mode": "ENABLED"}).headers
    assert base64.b64decode(headers["x-amz-checksum-sha512"]) == hashlib.sha512(b"data").digest()
    assert headers["x-amz-storage-class"] == "STANDARD_IA"
    set_policy("kept", 403)


def restored_snapshot():
    assert not is_public("/kept/public")
    assert app("GET", "/kept/public").expect(200).headers["x-amz-expiration"] is None


for case in sys.argv[3:]:
    globals()[case]()
