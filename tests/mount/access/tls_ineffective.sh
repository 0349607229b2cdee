#!/bin/bash
# TLS files with a part that has no effect are used and reported; files that hang stop no caller.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need openssl

start()
{
	cl_launch 1 "node=1,cluster=1@$(cl_addr 1),tls-cert=node-1.crt,tls-key=key,tls-ca=cas"
}

add_ca() # OPTION...
{
	vs_expect 0 '' openssl req -x509 -nodes -days 900 -subj /CN=second -keyout second.key -out second.crt "$@"
	cat ca.crt second.crt >cas
}

vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client a
printf -- '-----%s X509 CRL-----\n' BEGIN END | cat node-1.key - >key
cp ca.crt cas
start
cl_logged 1 'part of tls-key is ignored: revocation lists'
cl_await_health d1 'certificate files'
cat node-1.key client-a.key >key
cl_logged 1 'part of tls-key is ignored: it has a second key'
cl_await_health d1 'certificate files'
cat node-1.key node-1.key >key
add_ca -newkey ed25519
cl_await_health d1 healthy

add_ca -newkey ed25519 -addext extendedKeyUsage=serverAuth
cl_logged 1 "'second' in tls-ca admits nobody: it does not allow client authentication"
add_ca -newkey rsa:512
cl_logged 1 'its key is too weak'
cl_await_health d1 'certificate files'

# Opening the pipe returns once the member reads it.
mkfifo pipe
ln -f pipe cas
{ : >reading && vs_wait 120 test -e mounted; } >pipe &
vs_wait 60 test -e reading || fail "the member does not read its files"
vs_mount_client veristore:// "$MNT" identity=client-a.identity
cp --remove-destination ca.crt cas
touch mounted
cl_await_health d1 healthy
