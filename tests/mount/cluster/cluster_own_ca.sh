#!/bin/bash
# Authorities made with openssl: what is accepted works, and the rest is refused with its cause.
# test-suite: long, ci
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
need openssl faketime

new() # NAME [OPTION...]
{
	[ -e "$1.key" ] || openssl ecparam -name prime256v1 -genkey -out "$1.key"
	vs_expect 0 '' openssl req -x509 -key "$1.key" -days 900 -out "$1.crt" -subj "/CN=$1" "${@:2}"
}

leaf() # NAME CA [OPTION...]
{
	new "$1" -CA "$2.crt" -CAkey "$2.key" -addext basicConstraints=CA:FALSE "${@:3}"
}

tls() # NAME
{
	echo "tls-ca=ca.crt,tls-cert=$1.crt,tls-key=$1.key"
}

enter() # DIRECTORY
{
	mkdir "$T/$1" && cd "$T/$1" || exit 1
}

enter serial
new ca
leaf node-1 ca -addext authorityKeyIdentifier=keyid,issuer:always
vs_expect 0 renewed veristore-admin cert --renew-ca
vs_expect 0 OK openssl verify -CAfile ca.crt node-1.crt

# A renewal keeps the keys, comments and trust settings of a file, and shortens nothing.
enter combined
new other
new own -days 20000
{ cat other.crt && echo '--- ours ---' && openssl x509 -in own.crt -addtrust serverAuth -addtrust clientAuth &&
	cat own.key; } >ca.crt
ln -s ca.crt ca.key
leaf node-1 own
cat node-1.key >>node-1.crt
ln -sf node-1.crt node-1.key
grep '^-' ca.crt >blocks
for _ in 1 2; do
	vs_expect 0 renewed veristore-admin cert --renew-ca 1
done
grep '^-' ca.crt | diff blocks - || fail "ca.crt has other parts"
sed 1,/ours/d ca.crt | openssl x509 -checkend $((19999 * 86400)) || fail "the CA was shortened"

enter dates
new root
new ca -CA root.crt -CAkey root.key
leaf node-1 ca
printf '%s\n' '[ca]' default_ca=c '[c]' database=index default_md=sha256 new_certs_dir=. rand_serial=yes \
	unique_subject=no policy=p x509_extensions=x '[p]' commonName=supplied '[x]' basicConstraints=CA:TRUE >ca.cnf
: >index
for year in 2001 2201; do
	vs_expect 0 '' openssl ca -batch -config ca.cnf -cert root.crt -keyfile root.key -ss_cert <(
		openssl req -x509 -key ca.key -subj /CN=ca
	) -startdate ${year}0101000000Z -enddate ${year}0202000000Z -out $year.crt
done
# A peer that has only the root sees the expired intermediate.
cat 2001.crt >>node-1.crt
cat root.crt >>ca.crt
cl_launch 4 "node=1,cluster=1@$(cl_addr 4),$(tls node-1)"
vs_wait 60 eval 'cl_admin 4 health --json >report; grep -q ca-expired report' || fail "$(cat report)"
cat ca.crt >>node-1.crt
vs_wait 60 cl_admin 4 health >report || fail "$(tail -n1 report)"
cl_stop 4
leaf node-1 ca -addext extendedKeyUsage=serverAuth
cl_refused 4 "node=1,cluster=1@$(cl_addr 4),$(tls node-1)" 'both client and server'
cp 2201.crt ca.crt
vs_expect 3 'not yet valid' veristore-admin cert 2

# An intermediate authority admits its own certificates, and no others of its root.
enter intermediate
new company
new ca -CA company.crt -CAkey company.key
leaf printer company
vs_expect 0 created veristore-admin cert 1 --client app
cl_form 1 "$(tls node-1)"
vs_expect 1 'unknown CA' veristore "veristore://$(cl_addr 1)" "$MNT" -o "$(tls printer)"
vs_mount_client "veristore://$(cl_addr 1)" "$MNT" "$(tls client-app)"
vs_wait 60 fusermount3 -u "$MNT" || fail "cannot unmount"

printf '%s\n' '[ca]' default_ca=c '[c]' database=index default_md=sha256 default_crl_days=30 >ca.cnf
: >index
vs_expect 0 '' openssl ca -config ca.cnf -cert ca.crt -keyfile ca.key -gencrl -out list
cp ca.crt plain.crt
for form in 'crl -outform der' crl2pkcs7 crl; do
	# shellcheck disable=SC2086
	openssl $form -in list | cat plain.crt - >ca.crt
	vs_expect 3 CRL veristore-admin cert 2
	cl_refused 2 "node=1,cluster=1@$(cl_addr 2),$(tls node-1)" CRL
done
cl_logged 1 CRL

# So does an identity file, even if ca.crt has the whole chain.
enter chain
new company
new division -CA company.crt -CAkey company.key
new ca -CA division.crt -CAkey division.key
cat company.crt >>ca.crt
vs_expect 0 'leave them out' veristore-admin cert --cluster "1@$(cl_addr 5)"
[ "$(grep -c 'BEGIN CERT' node-1.identity)" = 2 ] || fail "an identity trusts the root of a chain with a gap"
cat division.crt >>ca.crt
vs_expect 0 'leave them out' veristore-admin cert --cluster "1@$(cl_addr 5)" --client app
cl_launch 5 "identity=node-1.identity,cluster=1@$(cl_addr 5)"
for issuer in company division; do
	leaf printer $issuer
	vs_expect 1 'unknown CA' veristore "veristore://$(cl_addr 5)" "$MNT" -o "$(tls printer)"
done
cp client-app.identity installed
vs_mount_client veristore:// "$MNT" identity=installed

# With another key identifier, an extended intermediate is a new CA to the other machines.
new ca -CA division.crt -CAkey division.key -addext subjectKeyIdentifier=01:02:03
vs_expect 0 'Replace the CA' veristore-admin cert 1 --client app
cl_await_health "$T/d5" 'have not returned'
cp client-app.identity installed
cl_await_health "$T/d5" healthy
vs_wait 60 fusermount3 -u "$MNT" || fail "cannot unmount"
cl_stop 5
vs_expect 3 'ask its issuer' env LD_PRELOAD="$(vs_libfaketime)" FAKETIME=+100y veristore-admin cert 1

# The chain verifies, but TLS refuses it: for a weak authority, or a curve that TLS 1.3 lacks.
enter weak
vs_expect 0 '' openssl genrsa -out ca.key 1024
new ca
vs_expect 3 'key too' veristore-admin cert 1
vs_expect 3 'key too' veristore-admin cert --client app
vs_expect 3 'key too' veristore-admin cert --renew-ca
[ ! -e node-1.key ] || fail "files that do not work were written"
leaf node-1 ca
cl_refused 2 "node=1,cluster=1@$(cl_addr 2),$(tls node-1)" 'key too'
cp ca.crt node-1.* ../intermediate
cl_logged 1 'key too'

enter curve
new ca
openssl ecparam -name secp256k1 -genkey -out node-1.key
leaf node-1 ca
cl_refused 2 "node=1,cluster=1@$(cl_addr 2),$(tls node-1)" handshake

# Health covers the certificate of the S3 endpoint too.
enter s3
new s3 -days 10
cl_launch 3 "s3=$(cl_addr 3),s3-tls-cert=s3.crt,s3-tls-key=s3.key"
vs_expect 3 s3-certificate cl_admin 3 health --json
new s3
vs_expect 0 healthy cl_admin 3 health
cp ../curve/ca.key s3.key
vs_expect 3 'does not match' cl_admin 3 health
