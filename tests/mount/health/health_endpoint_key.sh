#!/bin/bash
# A renewed S3 certificate with which no client could connect is reported, and replaces nothing.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl curl faketime
cd "$T" || exit 1

make_certificate() # NAME KEY OPTION...
{
	local key=(-newkey "$2")

	[[ $2 == rsa:* ]] || key=(-newkey ec -pkeyopt "ec_paramgen_curve:$2")
	openssl req -x509 "${key[@]}" -nodes -subj "/CN=$1" -days 900 -keyout "$1.key" -out "$1.crt" \
		"${@:3}" 2>out || fail "no certificate: $(cat out)"
}

issue() # ISSUER KEY OPTION...
{
	make_certificate new "$2" -CA "$1.crt" -CAkey "$1.key" -addext "subjectAltName=IP:$CL_IP" "${@:3}"
}

install_new()
{
	mv new.key s3.key
	mv new.crt s3.crt
}

connects()
{
	curl -sS --noproxy '*' --cacert root.crt -o /dev/null "https://$CL_IP:9000/"
}

logged() # ID COUNT
{
	[ "$(grep -c "$1" "$DATA/veristore.log")" -ge "$2" ]
}

refusals=0
is_refused() # REASON
{
	install_new
	vs_expect 3 "$1" vs_admin health
	vs_expect 3 'the next start would fail' vs_admin restart
	vs_wait 60 logged VS6008 $((++refusals)) || fail "the refusal is not logged: $1"
	connects || fail "the working certificate was replaced: $1"
}

make_certificate root P-256
make_certificate issuer P-256 -CA root.crt -CAkey root.key
make_certificate other P-256 -CA root.crt -CAkey root.key
issue root P-256
install_new
vs_mount "supervise,s3=$CL_IP:9000,s3-tls-cert=$T/s3.crt,s3-tls-key=$T/s3.key"
vs_expect 0 healthy vs_admin health

issue root brainpoolP256r1
is_refused 'its TLS library refuses them'
issue root P-224
is_refused 'TLS files are unusable'
issue root P-256 -addext keyUsage=critical,keyEncipherment
is_refused 'TLS files are unusable'
issue root rsa:1024
is_refused 'too weak'
issue root P-256 -sha1
is_refused 'too weak'
issue issuer P-256
cat other.crt >>new.crt
is_refused 'issuer'
LD_PRELOAD=$(vs_libfaketime) FAKETIME=-1000d openssl req -x509 -key issuer.key -subj /CN=issuer -days 900 -CA root.crt -CAkey root.key \
	-out expired.crt || fail "no expired certificate"
issue issuer P-256
cat expired.crt >>new.crt
is_refused 'expired on'

issue issuer rsa:2048
cat issuer.crt root.crt >>new.crt
install_new
vs_expect 0 healthy vs_admin health
vs_expect 0 '' vs_admin restart
connects || fail "a good chain does not work"
