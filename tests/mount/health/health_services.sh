#!/bin/bash
# A new worker that cannot start an optional service keeps the mount, reports that, and tries again.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need openssl curl python3

answers() # URL
{
	curl -sk -m 10 --noproxy '*' -o /dev/null "$1"
}

cd "$T" || exit 1
for n in 1 2; do
	vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 \
		-keyout key$n -out cert$n -subj /CN=localhost
done
mkdir logs
vs_mount "supervise,segment=4M,s3=$CL_IP:9000,s3-tls-cert=cert1,s3-tls-key=key1,http=$CL_IP:9001,log=$T/logs/file"
echo kept >"$MNT/file"

# The certificate is half renewed, the log's directory is gone, and another program takes the port.
cp cert2 cert1
mv logs logs.old
worker=$(vs_pid)
supervisor=$(vs_admin status --json | jq .supervisor_pid)
kill -STOP "$supervisor"
kill -9 "$worker"
vs_wait 60 eval "! answers http://$CL_IP:9001"
python3 -m http.server --directory logs.old --bind "$CL_IP" 9001 >/dev/null 2>&1 &
other=$!
vs_wait 60 answers "http://$CL_IP:9001"
kill -CONT "$supervisor"
vs_expect 0 kept cat "$MNT/file"
vs_expect 3 'S3 endpoint could not' vs_admin health

mv logs.old logs
cp key2 key1
vs_wait 60 answers "https://$CL_IP:9000" || fail "the endpoint does not return"
vs_expect 3 service-down vs_admin health --json
kill $other
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
vs_expect 0 healthy curl -s --noproxy '*' "http://$CL_IP:9001/health"
vs_unmount
