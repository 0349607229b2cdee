"""A small S3 client for the gateway's tests.  It can send what no SDK would."""
import base64
import hashlib
import hmac
import http.client
import json
import subprocess
import time
import urllib.parse
import xml.etree.ElementTree as tree
import zlib

ALGORITHM = "AWS4-HMAC-SHA256"
TIMEOUT_S = 120


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def quote(text, safe=""):
    return urllib.parse.quote(text, safe=safe, errors="surrogateescape")


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


def etag_of(data):
    return '"%s"' % hashlib.md5(data).hexdigest()


def until(what, condition):
    end = time.monotonic() + TIMEOUT_S
    while not condition():
        assert time.monotonic() < end, "still not true: " + what
        time.sleep(0.05)


def admin(data_dir, *args):
    return json.loads(subprocess.check_output(["veristore-admin", "-s", data_dir, "--json", *args]))


class Reply:
    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()

    def all(self, name):
        return [e.text or "" for e in tree.fromstring(self.body).iterfind(".//{*}" + name)]

    def expect(self, status, code=None):
        assert self.status == status, (self.status, self.body[:400])
        assert code is None or self.all("Code") == [code], self.body[:400]
        return self


class Signer:
    def __init__(self, key, age_s=0):
        self.date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() - age_s))
        self.scope = self.date[:8] + "/test-region/s3/aws4_request"
        self.credential = key["access_key"] + "/" + self.scope
        self.key = ("AWS4" + key["secret_key"]).encode()
        for part in self.scope.split("/"):
            self.key = hmac.digest(self.key, part.encode(), "sha256")
        self.last = None

    def sign(self, algorithm, *lines):
        text = "\n".join([algorithm, self.date, self.scope, *lines])
        self.last = hmac.digest(self.key, text.encode(), "sha256").hex()
        return self.last

    def sign_request(self, method, path, query, headers, payload):
        names = sorted(headers)
        lines = [method, path, query, *(f"{n}:{headers[n]}" for n in names), "", ";".join(names), payload]
        return self.sign(ALGORITHM, sha256("\n".join(lines).encode()))


def query_text(query):
    return "&".join(f"{quote(n)}={quote(str(v))}" for n, v in sorted(query.items()))


def aws_chunked(signer, data, form, checksum):
    """The body in the form that x-amz-content-sha256 names."""
    signed, body = ALGORITHM in form, b""
    for piece in [data[at:at + 70000] for at in range(0, len(data), 70000)] + [b""]:
        body += b"%x" % len(piece)
        if signed:
            signature = signer.sign(ALGORITHM + "-PAYLOAD", signer.last, sha256(b""), sha256(piece))
            body += b";chunk-signature=" + signature.encode()
        body += b"\r\n" + (piece + b"\r\n" if piece else b"")
    if form.endswith("TRAILER"):
        trailer = b"x-amz-checksum-crc32:" + checksum.encode()
        body += trailer + b"\r\n"
        if signed:
            signature = signer.sign(ALGORITHM + "-TRAILER", signer.last, sha256(trailer + b"\n"))
            body += b"x-amz-trailer-signature:" + signature.encode() + b"\r\n"
    return body + b"\r\n"


class Client:
    def __init__(self, address, key):
        self.address, self.key = address, key
        self.agent = {"user-agent": "test"}

    def connect(self):
        return http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)

    def prepare(self, method, path, body=b"", query=None, headers=None, payload=None, age_s=0):
        """The URI and the headers of a request, and its signer."""
        signer, path, query = Signer(self.key, age_s), quote(path, "/"), query_text(query or {})
        payload = payload or sha256(body)
        headers = {"host": self.address, "x-amz-date": signer.date, "x-amz-content-sha256": payload,
                   **(headers or {})}
        signature = signer.sign_request(method, path, query, headers, payload)
        headers["authorization"] = (f"{ALGORITHM} Credential={signer.credential}, "
                                    f"SignedHeaders={';'.join(sorted(headers))}, Signature={signature}")
        return path + ("?" + query if query else ""), headers, signer

    def send(self, method, uri, body=b"", headers=None):
        connection = self.connect()
        try:
            connection.request(method, uri, body, {**self.agent, **(headers or {})})
            return Reply(connection.getresponse())
        finally:
            connection.close()

    def __call__(self, method, path, body=b"", **options):
        uri, headers, _ = self.prepare(method, path, body, **options)
        return self.send(method, uri, body, headers)

    def presign(self, method, path, expires_s, age_s=0, query=None, headers=None):
        signer, headers = Signer(self.key, age_s), {"host": self.address, **(headers or {})}
        query = query_text({"X-Amz-Algorithm": ALGORITHM, "X-Amz-Credential": signer.credential,
                            "X-Amz-Date": signer.date, "X-Amz-Expires": expires_s,
                            "X-Amz-SignedHeaders": ";".join(sorted(headers)), **(query or {})})
        signature = signer.sign_request(method, path, query, headers, "UNSIGNED-PAYLOAD")
        return f"{path}?{query}&X-Amz-Signature={signature}"

    def presign_v2(self, method, path, expires_s):
        end = int(time.time()) + expires_s
        mac = hmac.digest(self.key["secret_key"].encode(), f"{method}\n\n\n{end}\n{path}".encode(), "sha1")
        return path + "?" + query_text({"AWSAccessKeyId": self.key["access_key"], "Expires": end,
                                        "Signature": base64.b64encode(mac).decode()})

    def sign_form(self, conditions, expires_s=600, zone_h=0):
        """The fields that authorize a form."""
        signer = Signer(self.key)
        fields = {"x-amz-algorithm": ALGORITHM, "x-amz-credential": signer.credential, "x-amz-date": signer.date}
        end = time.strftime("%Y-%m-%dT%H:%M:%S.000", time.gmtime(time.time() + expires_s + 3600 * zone_h))
        end += f"{zone_h:+03}:00" if zone_h else "Z"
        conditions = conditions + [{name: value} for name, value in fields.items()]
        policy = base64.b64encode(json.dumps({"expiration": end, "conditions": conditions}).encode())
        return {**fields, "policy": policy.decode(), "x-amz-signature": hmac.digest(signer.key, policy, "sha256").hex()}

    def post_form(self, bucket, fields, data, end=b"\r\n--limit--\r\n", naming='filename="dir/a;b.txt"'):
        part = "--limit\r\nContent-Disposition: form-data; name="
        head = "".join(f'{part}"{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
        body = f'{head}{part}"file"; {naming}\r\n\r\n'.encode() + data + end
        return self.send("POST", bucket, body, {"content-type": "multipart/form-data; boundary=limit"})

    def keys(self, bucket, **query):
        return self("GET", bucket, query={"list-type": 2, **query}).expect(200).all("Key")

    def begin_upload(self, path):
        return self("POST", path, query={"uploads": ""}).expect(200).all("UploadId")[0]

    def put_part(self, path, upload, number, data):
        return self("PUT", path, data, query={"uploadId": upload, "partNumber": number})

    def complete(self, path, upload, parts, **options):
        items = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etag_of(data)}</ETag></Part>"
                        for n, data in enumerate(parts, 1))
        body = f"<CompleteMultipartUpload>{items}</CompleteMultipartUpload>".encode()
        return self("POST", path, body, query={"uploadId": upload}, **options)
