#!/bin/bash
# Health reports a certificate of the S3 endpoint that is not for its domain.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl
cd "$T" || exit 1

issue() # NAME
{
	vs_expect 0 '' openssl req -x509 -key key -days 99 -subj /CN=endpoint -addext "subjectAltName=DNS:$1" -out next
	mv next cert
}

vs_expect 0 '' openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256 -out key
issue other.example.test
vs_mount "s3=$(cl_addr 9),s3-domain=files.example.test,s3-tls-cert=cert,s3-tls-key=key"
vs_expect 3 's3-domain=' vs_admin health
for name in files '*' '*.files' bucket.files; do
	issue "$name.example.test"
	vs_expect 0 healthy vs_admin health
done
vs_unmount
