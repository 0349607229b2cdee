#!/bin/bash
# Each directory of a key is a condition.  Together, those of a DeleteObjects could enlarge the cache (E9).
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need python3 curl openssl

vs_mount "segment=4M,cache=4M,s3=$CL_IP:9000"
vs_expect 0 '' python3 - "$MNT" "$T/request" <<'END'
import os, pathlib, sys
keys = [f"{top}/{'a/' * 140}file" for top in range(3)]
for key in keys:
    os.chdir(sys.argv[1])
    for name in ["bucket", *key.split("/")[:-1]]:
        os.makedirs(name, exist_ok=True)
        os.chdir(name)
        for n in range(60 * (name == "a")):  # they fill a page
            os.mkfifo(f"{n:0250}")
    pathlib.Path("file").write_text("content")
objects = "".join(f"<Object><Key>{key}</Key></Object>" for key in keys)
pathlib.Path(sys.argv[2]).write_text(f"<Delete>{objects}</Delete>")
END
eval "$(vs_admin key create owner --user "$UID" --env 2>/dev/null)"
vs_expect 0 '<Deleted>' curl -sSf --noproxy '*' -m 120 --aws-sigv4 aws:amz:us-east-1:s3 \
	--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
	-H "content-md5: $(openssl md5 -binary "$T/request" | base64)" -H 'content-type: application/xml' \
	--data-binary "@$T/request" "http://$CL_IP:9000/bucket?delete="
[ -z "$(find "$MNT/bucket" -type f)" ] || fail "an object is left"
[ "$(vs_admin status --json | jq .cache_limit_bytes)" = $((4 << 20)) ] || fail "the cache has grown"
