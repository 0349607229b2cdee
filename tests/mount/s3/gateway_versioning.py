"""The requests about versions and locks, for a Client of gateway_client.py."""
import time
import xml.etree.ElementTree as tree

WITH_LOCK = {"x-amz-bucket-object-lock-enabled": "true"}


def xml(name, *children):
    return f"<{name}>{''.join(map(str, children))}</{name}>"


def date_in(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + seconds))


def set_versioning(s3, bucket, status="Enabled", more=""):
    return s3("PUT", bucket, xml("VersioningConfiguration", xml("Status", status), more).encode(),
              query={"versioning": ""})


def set_default(s3, bucket, mode, period):
    rule = xml("Rule", xml("DefaultRetention", xml("Mode", mode), period))
    return s3("PUT", bucket, xml("ObjectLockConfiguration", xml("ObjectLockEnabled", "Enabled"), rule).encode(),
              query={"object-lock": ""})


def put(s3, path, data=b"", **options):
    return s3("PUT", path, data, **options).expect(200).headers["x-amz-version-id"]


def at(s3, method, path, version, body=b"", sub=None, **options):
    return s3(method, path, body, query={"versionId": version, **({sub: ""} if sub else {})}, **options)


def retain(s3, path, version, mode, seconds, **options):
    body = xml("Retention", xml("Mode", mode), xml("RetainUntilDate", date_in(seconds)))
    return at(s3, "PUT", path, version, body.encode(), "retention", **options)


def hold(s3, path, version, status):
    return at(s3, "PUT", path, version, xml("LegalHold", xml("Status", status)).encode(), "legal-hold")


def listed(s3, bucket, **query):
    """All pages, as (kind, key, id, is latest); a common prefix has only the first two."""
    items = []
    while True:
        page = tree.fromstring(s3("GET", bucket, query={"versions": "", **query}).expect(200).body)
        for e in page:
            kind = e.tag.split("}")[1]
            if kind in ("Version", "DeleteMarker"):
                items.append((kind, e.findtext("{*}Key"), e.findtext("{*}VersionId"),
                              e.findtext("{*}IsLatest") == "true"))
            elif kind == "CommonPrefixes":
                items.append((kind, e.findtext("{*}Prefix")))
        if page.findtext("{*}IsTruncated") == "false":
            return items
        query["key-marker"] = page.findtext("{*}NextKeyMarker")
        query["version-id-marker"] = page.findtext("{*}NextVersionIdMarker")


def ids(s3, bucket, key=""):
    return [item[2] for item in listed(s3, bucket, prefix=key)]
