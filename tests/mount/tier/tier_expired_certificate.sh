#!/bin/bash
# A bucket's certificate that has expired is named as such, not as one of an unknown authority.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl faketime

unset "${!AWS_@}"
export HOME=$T no_proxy='*' AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=secret AWS_CA_BUNDLE=$T/cert
vs_expect 0 '' env LD_PRELOAD="$(vs_libfaketime)" FAKETIME=-9d openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
	-keyout "$T/key" -out "$T/cert" -subj /CN=bucket -addext "subjectAltName=IP:$CL_IP" -days 1
openssl s_server -quiet -www -accept "$CL_IP:9000" -cert "$T/cert" -key "$T/key" >/dev/null 2>&1 &
vs_wait 60 bash -c ": </dev/tcp/$CL_IP/9000" 2>/dev/null || fail "the server does not start"
vs_expect 3 'has expired' \
	veristore-admin restore -o "tier-endpoint=https://$CL_IP:9000" s3://bucket/files "$T/restored"
kill $!
