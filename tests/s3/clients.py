"""boto3 with its defaults, for clients.sh: URL MOUNTPOINT"""
import io
import os
import ssl
import sys
import urllib.request

import boto3
import botocore.config
import botocore.exceptions

url, mount = sys.argv[1:]
s3 = boto3.client("s3", endpoint_url=url)
data = os.urandom(100000)

s3.create_bucket(Bucket="boto")
s3.put_object(Bucket="boto", Key="a b/ü+", Body=data, ContentType="text/x", Metadata={"color": "red"})
reply = s3.get_object(Bucket="boto", Key="a b/ü+")
assert (reply["Body"].read(), reply["ContentType"], reply["Metadata"]) == (data, "text/x", {"color": "red"})
assert open(mount + "/boto/a b/ü+", "rb").read() == data

model = s3.meta.service_model.operation_model("PutObject").input_shape.members
algorithms = ["CRC32", "SHA1", "SHA256"]
if "ChecksumCRC64NVME" in model and botocore.compat.HAS_CRT:
    algorithms += ["CRC32C", "CRC64NVME"]
for algorithm in algorithms:
    sent = s3.put_object(Bucket="boto", Key=algorithm, Body=data, ChecksumAlgorithm=algorithm)
    reply = s3.get_object(Bucket="boto", Key=algorithm, ChecksumMode="ENABLED")
    assert reply["Body"].read() == data and reply["Checksum" + algorithm] == sent["Checksum" + algorithm]
if "IfMatch" in model:
    s3.put_object(Bucket="boto", Key="SHA256", Body=b"new", IfMatch=sent["ETag"])
    try:
        s3.put_object(Bucket="boto", Key="SHA256", Body=b"newer", IfNoneMatch="*")
        raise AssertionError("If-None-Match was ignored")
    except botocore.exceptions.ClientError as e:
        assert e.response["Error"]["Code"] == "PreconditionFailed"

large, back = os.urandom(17 << 20), io.BytesIO()
s3.upload_fileobj(io.BytesIO(large), "boto", "large")
s3.copy({"Bucket": "boto", "Key": "large"}, "boto", "copy")
s3.download_fileobj("boto", "copy", back)
assert back.getvalue() == large

signer = boto3.client("s3", endpoint_url=url, config=botocore.config.Config(signature_version="s3v4"))
link = signer.generate_presigned_url("get_object", {"Bucket": "boto", "Key": "a b/ü+"})
context = ssl.create_default_context(cafile=os.environ.get("AWS_CA_BUNDLE"))
assert urllib.request.urlopen(link, context=context).read() == data

# By default boto3 presigns with Signature V2, and moves the headers into the URL.
target = {"Bucket": "boto", "Key": "a b/ü+"}
link = s3.generate_presigned_url("put_object", {**target, "ContentType": "a/b", "Metadata": {"id": "4 2"}})
urllib.request.urlopen(urllib.request.Request(link, b"new", {"Content-Type": "a/b"}, method="PUT"), context=context)
link = s3.generate_presigned_url("get_object", {**target, "ResponseContentDisposition": 'inline; filename="a b"'})
reply = urllib.request.urlopen(link, context=context)
assert (reply.read(), reply.headers["Content-Type"], reply.headers["x-amz-meta-id"]) == (b"new", "a/b", "4 2")

pages = s3.get_paginator("list_objects_v2").paginate(Bucket="boto", PaginationConfig={"PageSize": 2})
keys = [item["Key"] for page in pages for item in page["Contents"]]
assert keys == sorted(algorithms + ["a b/ü+", "copy", "large"]), keys
s3.delete_objects(Bucket="boto", Delete={"Objects": [{"Key": key} for key in keys]})
s3.delete_bucket(Bucket="boto")
print("boto3", boto3.__version__, *algorithms)
