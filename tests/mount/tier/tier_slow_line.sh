#!/bin/bash
# An upload over TLS is not abandoned while a slow line carries it.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

need ip tc openssl
vs_unshare --net
unset "${!AWS_@}"
export HOME=$T no_proxy='*' AWS_CA_BUNDLE=$T/tls.crt
vs_expect 0 '' ip link set lo mtu 1500 gso_max_size 1500
# Acknowledgements share the queue with the data.  A connection that has measured the fast line would
# fill it at once, and then rightly count as silent.  A small window keeps the queue short.
echo 4096 8192 8192 >/proc/sys/net/ipv4/tcp_rmem || fail "cannot limit the window"
vs_expect 0 '' openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=s3 \
	-addext subjectAltName=IP:127.0.0.1 -keyout "$T/tls.key" -out "$T/tls.crt"
vs_mount "s3=127.0.0.1:9000,s3-tls-cert=$T/tls.crt,s3-tls-key=$T/tls.key,segment=4M"
mkdir "$MNT/bucket"
eval "$(vs_admin key create tier --user "$UID" --env)"

DATA=$T/tiered MNT=$T/tiered-mnt
mkdir "$DATA" "$MNT"
vs_mount "tier=s3://bucket/fs,tier-endpoint=https://127.0.0.1:9000,segment=4M,timeout=6"
head -c 10K /dev/urandom >"$MNT/first"
vs_expect 0 '' vs_admin tier backup

failures()
{
	vs_admin tier status | grep -o '[0-9]* failed' || fail "the status has no count of failures"
}

before=$(failures)
vs_expect 0 '' tc qdisc add dev lo root tbf rate 128kbit burst 4k limit 32k
head -c 400K /dev/urandom >"$MNT/second"
vs_expect 0 '' vs_admin tier flush
[ "$(failures)" = "$before" ] || fail "an upload was abandoned: $(failures)"
