#!/bin/bash
# Health reports a renewed certificate that OpenSSL reads but the S3 endpoint's library refuses.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl

renew() # CURVE
{
	openssl req -x509 -newkey ec -pkeyopt "ec_paramgen_curve:$1" -nodes -subj /CN=localhost -days 900 \
		-keyout "$T/new.key" -out "$T/new.crt" 2>"$T/out" || fail "no certificate: $(cat "$T/out")"
	mv "$T/new.key" "$T/s3.key"
	mv "$T/new.crt" "$T/s3.crt"
}

renew P-256
vs_mount "s3=$CL_IP:9000,s3-tls-cert=$T/s3.crt,s3-tls-key=$T/s3.key"
vs_expect 0 healthy vs_admin health
renew brainpoolP256r1
cl_await_health "$DATA" 'its TLS library refuses them'
renew P-256
cl_await_health "$DATA" healthy
