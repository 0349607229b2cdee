#!/bin/bash
# No copy shares a chunk that is known to be damaged, and the rest of its file can be copied.
. "$(dirname "$0")/../lib.sh"
need python3

S3=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)):9000

vs_mount
mkdir "$MNT/files"
{ head -c 4500000 /dev/urandom && echo 'to be damaged' && head -c 4M /dev/urandom; } >"$T/content"
cp "$T/content" "$MNT/files/bad"
vs_remount
vs_unmount
IFS=: read -r file off _ < <(grep -rabo 'to be damaged' "$DATA") || fail "the data is not in the store"
printf X | dd of="$file" bs=1 seek="$off" conv=notrunc status=none
vs_mount
vs_expect 1 'Input/output error' md5sum "$MNT/files/bad"
vs_unmount
vs_mount "s3=$S3"
vs_expect 3 'stored data is damaged' vs_admin health
vs_expect 1 'Input/output error' cp "$MNT/files/bad" "$MNT/files/copy"
vs_expect 3 '' vs_admin scrub

vs_expect 1 'Input/output error' cp "$MNT/files/bad" "$MNT/files/copy"
cmp -n 3M "$T/content" "$MNT/files/copy" || fail "the data before the damage was not copied"
PYTHONPATH=$SRC/tests/mount/s3 python3 -B - "$S3" "$DATA" <<'END' || fail "a copied part is wrong"
import sys
from gateway_client import Client, admin

s3 = Client(sys.argv[1], admin(sys.argv[2], "key", "create", "owner", "--user", "0"))
s3("PUT", "/files/whole", headers={"x-amz-copy-source": "files/bad"}).expect(500)
s3("HEAD", "/files/whole").expect(404)
part = {"uploadId": s3.begin_upload("/files/parts"), "partNumber": 1}
for first, last, status in (1, 6000000, 500), (1, 3000000, 200), (6000001, 8000000, 200):
    s3("PUT", "/files/parts", query=part,
       headers={"x-amz-copy-source": "files/bad", "x-amz-copy-source-range": f"bytes={first}-{last}"}).expect(status)
END

vs_remount
vs_expect 1 'Input/output error' cp "$MNT/files/bad" "$MNT/files/copy"
cmp -n 3M "$T/content" "$MNT/files/copy" || fail "the data before the damage was not copied"
