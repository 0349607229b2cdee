#!/bin/bash
# veristore-admin cert, checked with the openssl program.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

command -v openssl >/dev/null || skip "openssl is not installed"

cert()
{
	veristore-admin cert "$@" >"$T/cert.err" 2>&1 || fail "cert $* failed"
}

verify() # CA CERTIFICATE...
{
	local purpose
	for purpose in sslclient sslserver; do
		openssl verify -purpose $purpose -CAfile "$@" >/dev/null || fail "invalid: $*"
	done
}

valid_for() # DAYS CERTIFICATE
{
	openssl x509 -noout -checkend $(($1 * 86400)) -in "$2" >/dev/null
}

refused() # STATUS TEXT ARGUMENT...
{
	local before
	before=$(cksum ./*)
	veristore-admin cert "${@:3}" >"$T/cert.err" 2>&1
	[ $? = "$1" ] || fail "cert ${*:3}: expected exit status $1"
	grep -qF -- "$2" "$T/cert.err" || fail "cert ${*:3}: expected '$2'"
	[ "$(cksum ./*)" = "$before" ] || fail "cert ${*:3} changed files"
}

cert --dir "$T/pki" --days 10 1 2
cd "$T/pki" || exit 1
verify ca.crt -x509_strict -verify_hostname node-2 node-2.crt
[ "$(stat -c %a ./*.key | sort -u)" = 600 ] || fail "others can read a key"
valid_for 9 node-1.crt || fail "the lifetime is too short"
valid_for 11 node-1.crt && fail "the lifetime is too long"

cp -a . ../old
cert --json 1
jq -e '."node-1.crt" | .action == "renewed" and (.new_key | not) and .expires_at > now' \
	"$T/cert.err" >/dev/null || fail "wrong JSON"
valid_for 3000 node-1.crt || fail "not renewed"
diff -r -x node-1.crt . ../old || fail "a renewal changed other files"
chmod 640 node-1.key
cert --new-key 1
cmp -s node-1.key ../old/node-1.key && fail "--new-key kept the key"
[ "$(stat -c %a node-1.key)" = 640 ] || fail "the key lost its permissions"

# A client's certificate matches no name of a node, whatever it is called.
cert --client node-1 --client 127.0.0.1
cert --client kiosk --read-only
for name in node-1 127.0.0.1 kiosk; do
	openssl verify -x509_strict -purpose sslclient -CAfile ca.crt client-$name.crt >/dev/null ||
		fail "client $name is invalid"
	for use in "-purpose sslserver" "-verify_hostname $name" "-verify_ip 127.0.0.1"; do
		# shellcheck disable=SC2086
		openssl verify $use -CAfile ca.crt client-$name.crt &>/dev/null &&
			fail "client $name passes $use"
	done
done
[ "$(openssl x509 -noout -subject -nameopt compat -in client-kiosk.crt)" = \
	subject=/OU=veristore-client-read-only/UID=kiosk ] || fail "wrong subject"
old=$(openssl pkey -in client-kiosk.key -pubout -outform der | sha256sum | cut -c1-64)
cert --client kiosk --read-only --new-key
grep -q "fingerprint is $old" "$T/cert.err" || fail "the old key's fingerprint is not shown"
refused 3 "client-kiosk.crt: it is read-only" 1 --client kiosk
refused 3 "client-node-1.crt: it allows writing" --client node-1 --read-only
refused 1 "invalid client name '../x'" --client ../x
refused 1 "invalid client name" --client "$(printf %064d 1)"
refused 1 "--read-only needs --client" --read-only 1

refused 1 "no node ID"
refused 1 "invalid node ID 'x'" 3 x
refused 1 "invalid node ID '0'" 0
refused 1 "invalid number of days" --days 0 1
refused 3 "Not a directory" --dir ca.crt 1
echo damaged >node-2.key
refused 3 "node-2.key: not a complete private key" 2
cp node-1.key ca.key
refused 3 "does not match ca.crt" 1
rm ca.key
refused 3 "ca.key: not found" 3
rm ca.crt
refused 3 "ca.key: not found" 1

# An authority made with openssl can sign, and can be extended.
for algorithm in rsa:2048 ed25519; do
	mkdir "$T/$algorithm" && cd "$T/$algorithm" || exit 1
	openssl req -x509 -newkey $algorithm -nodes -days 5 -subj /CN=veristore-ca \
		-keyout ca.key -out ca.crt 2>/dev/null
	cert 1
	grep -q "ca.crt expires earlier" "$T/cert.err" || fail "no warning about the CA"
	cp ca.crt old.crt
	cert --renew-ca 2
	valid_for 3000 ca.crt || fail "the CA was not extended"
	verify ca.crt node-1.crt node-2.crt
	verify old.crt node-1.crt node-2.crt
done

for id in 1 2 3 4; do
	veristore-admin cert --dir "$T/parallel" $id >/dev/null &
done
wait
verify "$T/parallel/ca.crt" "$T"/parallel/node-{1,2,3,4}.crt

# A renewal keeps a key that is only in the certificate's file.
mkdir "$T/one-file" && cd "$T/one-file" || exit 1
cert 1
cat node-1.key >>node-1.crt
mv node-1.key before
cert 1
[ "$(openssl x509 -noout -pubkey -in node-1.crt)" = "$(openssl pkey -pubout -in before)" ] ||
	fail "the renewal has replaced the key"

# The list of members shows that the cluster has an authority elsewhere.
mkdir "$T/moved" && cd "$T/moved" || exit 1
cert --cluster 1@alpha:7000+2@beta:7000
rm ./*.crt ./*.key
refused 3 "ca.key: not found" 3
refused 3 "ca.key: not found" 3@gamma:7000

# A damaged certificate does not make a client writable, and no identity file stays old in silence.
mkdir "$T/incomplete" && cd "$T/incomplete" || exit 1
cert --cluster 1@alpha:7000 --client kiosk --read-only
: >client-kiosk.crt
refused 3 "client-kiosk.identity: it is read-only" --client kiosk
rm client-kiosk.identity
refused 3 "client-kiosk.crt: it is damaged" --client kiosk
cert --client kiosk --read-only
rm cluster.members
vs_expect 0 'node-1.identity is not renewed' veristore-admin cert 1

# A machine with a new disk keeps its address under a new id.
mkdir "$T/replaced" && cd "$T/replaced" || exit 1
cert --cluster 1@alpha:7000+2@beta:7000+3@gamma:7000
vs_expect 0 'member remove 3' veristore-admin cert 4@gamma:7000
grep -qx 'cluster=1@alpha:7000+2@beta:7000+4@gamma:7000' node-4.identity node-1.identity ||
	fail "node 4 does not replace node 3: $(head -n4 node-4.identity)"
refused 3 'two nodes have the address' 5@delta:7000 6@delta:7000
refused 3 'two nodes have the address' 1@beta:7000

# The S3 endpoint's certificate names its hosts, and cannot pass for a member's.
cert --s3 alpha --s3 '*.s3.example.com' --s3 192.0.2.1 --s3 ::1
for name in 'hostname alpha' 'hostname bucket.s3.example.com' 'ip 192.0.2.1' 'ip ::1'; do
	vs_expect 0 OK openssl verify -x509_strict -purpose sslserver "-verify_${name% *}" "${name#* }" \
		-CAfile s3/ca.crt s3/endpoint.crt
done
vs_expect 2 '' openssl verify -CAfile ca.crt s3/endpoint.crt
[ "$(stat -c %a s3/*.key | sort -u)" = 600 ] || fail "others can read a key"
before=$(cat s3/ca.crt s3/endpoint.key)
vs_expect 0 'renewed endpoint.crt' veristore-admin cert --s3 beta
[ "$(cat s3/ca.crt s3/endpoint.key)" = "$before" ] || fail "a renewal replaces the CA or the key"
vs_expect 0 OK openssl verify -verify_hostname beta -CAfile s3/ca.crt s3/endpoint.crt
for host in '' alpha:9000 https://alpha 'a,DNS:b' a..b '*' 'a.*.b'; do
	refused 1 'invalid host' --s3 "$host"
done
refused 1 'a run of its own' --s3 alpha 1
