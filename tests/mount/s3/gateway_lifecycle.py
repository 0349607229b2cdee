"""The cases of gateway_lifecycle.sh: DATA_DIR MOUNTPOINT CLOCK_SHIFT_S CASE..."""
import email.utils
import json
import os
import pathlib
import subprocess
import sys
import time

from gateway_client import Client, admin, until

DATA, MNT = sys.argv[1:3]
DAY_S, real_time = 86400, time.time
time.time = lambda: real_time() + int(sys.argv[3])
os.chdir(MNT)
os.chmod(".", 0o777)
s3 = Client("127.0.0.1:9000", admin(DATA, "key", "create", os.urandom(6).hex(), "--user", "5001:5001"))
TAG = "<Tag><Key>a&amp;b</Key><Value>1 2</Value></Tag>"
CHANGED = {"logs/appended", "logs/touched", "logs/replaced", "logs/moved", "logs/dir/k", "logs/old-mtime"}
KEPT = {"logs2", "off/k", "tags/other", "tags/untagged", "size/small", "logs/roots/k"}
MANY = 300  # more than two batches


def shell(command):
    subprocess.check_call(command, shell=True, cwd="data", user=5001, group=5001)


def days(count):
    return f"<Expiration><Days>{count}</Days></Expiration>"


def rule(selection, action=days(3), status="Enabled"):
    return f"<Rule><Filter>{selection}</Filter><Status>{status}</Status>{action}</Rule>"


def put_rules(bucket, *rules):
    return s3("PUT", bucket, f"<LifecycleConfiguration>{''.join(rules)}</LifecycleConfiguration>".encode(),
              query={"lifecycle": ""})


def tag(key):
    s3("PUT", "/data/" + key, f"<Tagging><TagSet>{TAG}</TagSet></Tagging>".encode(), query={"tagging": ""}).expect(200)


def await_step():
    """Buckets are served in the order of their names, so /data has had its turn when this returns."""
    bucket = f"/last-{time.time_ns()}"
    s3("PUT", bucket).expect(200)
    s3("PUT", bucket + "/k").expect(200)
    put_rules(bucket, rule("", "<Expiration><Date>2020-01-01T00:00:00.000Z</Date></Expiration>")).expect(200)
    until("a date in the past expires", lambda: not s3.keys(bucket))


def uploads():
    return s3("GET", "/data", query={"uploads": ""}).expect(200).all("Key")


def applied_index():
    return json.loads(subprocess.run(["veristore-admin", "-s", DATA, "--json", "status"],
                                     stdout=subprocess.PIPE).stdout)["applied_index"]


def documents():
    """What is not understood is refused as a whole."""
    s3("PUT", "/data").expect(200)
    abort = ("<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation>"
             "</AbortIncompleteMultipartUpload>")
    for document, status, code in (
            (rule("", "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>" + days(9)),
             501, "NotImplemented"),
            (rule("", "<NoncurrentVersionExpiration/>" + days(9)), 400, "InvalidRequest"),
            (rule("<Suffix>.log</Suffix>"), 400, "MalformedXML"), (rule("logs/"), 400, "MalformedXML"),
            (rule("<Key>a</Key>"), 400, "MalformedXML"), (rule("<Days>1</Days>", ""), 400, "MalformedXML"),
            (rule("<Prefix>a</Prefix><Prefix>b</Prefix>"), 400, "MalformedXML"),
            (rule("", status="enabled"), 400, "MalformedXML"), ("", 400, "MalformedXML"),
            (rule("", days(0)), 400, "InvalidArgument"), (rule("", "<ID>a</ID>" + days(1)) * 2, 400, "InvalidArgument"),
            (rule("", "<Expiration><Date>2020-01-01T01:00:00Z</Date></Expiration>"), 400, "InvalidArgument"),
            (rule("", ""), 400, "InvalidRequest"), (rule(TAG, abort), 400, "InvalidRequest")):
        put_rules("/data", document).expect(status, code)
    s3("GET", "/data", query={"lifecycle": ""}).expect(404, "NoSuchLifecycleConfiguration")


def set_up():
    for key in (KEPT | {"logs/appended", "logs/touched", "logs/replaced", "logs/a/b/k", "logs/folder/",
                        "tags/early", "tags/late", "outside/moved", "outside/dir/k"}):
        s3("PUT", "/data/" + key, b"data", headers={"x-amz-tagging": "a%26b=1"}).expect(200)
    s3("PUT", "/data/size/large", bytes(100)).expect(200)
    tag("tags/early")
    shell(f"mkdir logs/many && touch $(seq -f logs/many/%g {MANY})")
    shell("mkdir -p logs/a-" + "/".join(["x" * 250] * 5) + " && touch logs/a-" + "/".join(["x" * 250] * 5) + "/k")
    os.chown("data/logs/roots", 0, 0)
    for key in "up/k", "elsewhere/k":
        s3.begin_upload("/data/" + key)
    put_rules("/data", rule("<Prefix>logs/</Prefix>"), rule("<Prefix>off/</Prefix>", status="Disabled"),
              rule(f"<And><Prefix>tags/</Prefix>{TAG}</And>"),
              rule("<And><Prefix>size/</Prefix><ObjectSizeGreaterThan>4</ObjectSizeGreaterThan></And>"),
              rule("<Prefix>up/</Prefix>", "<AbortIncompleteMultipartUpload><DaysAfterInitiation>3"
                   "</DaysAfterInitiation></AbortIncompleteMultipartUpload>")).expect(200)
    stored = s3("GET", "/data", query={"lifecycle": ""}).expect(200)
    assert len(set(stored.all("ID"))) == 5 and stored.all("Key") == ["a&b"]
    s3("PUT", "/data", stored.body, query={"lifecycle": ""}).expect(200)
    assert s3("GET", "/data", query={"lifecycle": ""}).body == stored.body
    due = email.utils.formatdate((time.time() // DAY_S + 4) * DAY_S, usegmt=True)
    for key, wanted in ("logs/a/b/k", f'expiry-date="{due}", rule-id="{stored.all("ID")[0]}"'), ("tags/late", None):
        assert s3("HEAD", "/data/" + key).headers["x-amz-expiration"] == wanted
    assert s3("POST", "/data/up/k", query={"uploads": ""}).headers["x-amz-abort-date"] == due
    s3("PUT", "/data-revoked").expect(200)
    s3("PUT", "/data-revoked/k").expect(200)
    put_rules("/data-revoked", rule("")).expect(200)
    await_step()
    s3("DELETE", "/data-revoked", query={"lifecycle": ""}).expect(204)


def nothing_is_due():
    """A period ends at midnight.  Until then the objects that stay cause no work."""
    before = applied_index()
    await_step()
    assert applied_index() - before < 20
    assert len(os.listdir("data/logs/many")) == MANY and len(uploads()) == 3
    s3("PUT", "/data/logs/replaced", b"data").expect(200)
    shell("echo >>logs/appended && touch logs/touched && mv outside/moved outside/dir logs && "
          "touch -d 2001-01-01 logs/old-mtime")
    tag("tags/late")
    s3("PUT", "/data-busy").expect(200)
    s3("PUT", "/data-busy/k", b"data").expect(200)


def files():
    top = pathlib.Path("data")
    return {str(path.relative_to(top)) for path in top.rglob("*") if path.is_file() and "xxx" not in str(path)}


def confirm_clock():
    s3("PUT", "/data", s3("GET", "/data", query={"lifecycle": ""}).body, query={"lifecycle": ""}).expect(200)


def clock_has_jumped():
    """Nothing expires until the node has been running for long enough, or the rules are set again."""
    before = files()
    await_step()
    assert files() == before and len(uploads()) == 3
    assert "lifecycle rules wait" in pathlib.Path(DATA, "veristore.log").read_text()


def expiry():
    confirm_clock()
    await_step()
    assert files() == KEPT | CHANGED, files()
    assert not os.path.exists("data/logs/a") and not os.path.exists("data/logs/folder")
    assert uploads() == ["elsewhere/k"] and s3.keys("/data-revoked") == ["k"]
    assert "user 5001, who set them, may not delete" in pathlib.Path(DATA, "veristore.log").read_text()


def changed_files_follow():
    """A file with writes that are not committed has changed too."""
    confirm_clock()
    with open("data-busy/k", "wb", 0) as busy:
        busy.write(b"new")
        put_rules("/data-busy", rule("")).expect(200)
        await_step()
    assert pathlib.Path("data-busy/k").read_bytes() == b"new"
    assert files() == KEPT, files()


for case in sys.argv[4:]:
    globals()[case]()
