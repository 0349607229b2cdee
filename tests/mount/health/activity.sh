#!/bin/bash
# top and the metrics by volume, client and S3 key: on every member, and with each byte counted once.
# shellcheck disable=SC2317 # conditions are called by vs_wait
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"
need curl promtool

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)

tls() # NAME
{
	echo "tls-ca=$T/ca.crt,tls-cert=$T/$1.crt,tls-key=$T/$1.key"
}

s3() # PATH [CURL_OPTION...]
{
	curl -sSf --noproxy '*' -m 60 --aws-sigv4 aws:amz:us-east-1:s3 -o /dev/null \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
		"http://$CL_IP:9003/$1" "${@:2}"
}

sum_of() # SERIES: over all members
{
	local id
	for id in 1 2 3; do
		curl -sSf --noproxy '*' -m 60 "http://$CL_IP:800$id/metrics"
	done | awk -v name="veristore_$1" '$1 == name { sum += $2 } END { print sum + 0 }'
}

sum_is() # SERIES VALUE
{
	[ "$(sum_of "$1")" = "$2" ]
}

expect_sum() # SERIES VALUE
{
	vs_wait 60 sum_is "$@" || fail "$1 is $(sum_of "$1"), not $2"
}

top_has() # ID FILTER
{
	cl_admin "$1" top --count 1 --json >"$T/top" && jq -e "$2" "$T/top" >/dev/null
}

vs_expect 0 '' veristore-admin cert --dir "$T" 1 2 3 --client laptop
for id in 1 2 3; do
	cl_start $id "http=$CL_IP:800$id,s3=$CL_IP:900$id,$(tls node-$id)"
done
cl_voters 1 3
for volume in ci web; do
	vs_expect 0 '' cl_admin 1 volume create $volume --size 10M
done
eval "$(cl_admin 1 key create uploads --user "$UID" --env 2>/dev/null)"
client_start c 2 "$(tls client-laptop),http=$CL_IP:8004"

# --- each byte counts once, for its volume and its user

head -c 300000 /dev/urandom >"$T/c/ci/file" || fail "the client cannot write"
head -c 7000 /dev/urandom >"$T/c/plain" || fail "the client cannot write"
cat "$T/m1/ci/file" >"$T/copy" || fail "the member cannot read"
s3 web/object -T "$T/copy" && s3 web/object -r 0-999 || fail "S3 fails"
expect_sum 'client_written_bytes_total{client="laptop"}' 307000
expect_sum 'volume_written_bytes_total{volume="ci"}' 300000
expect_sum 'volume_written_bytes_total{volume="(none)"}' 7000
expect_sum 'volume_read_bytes_total{volume="ci"}' 300000
expect_sum 'volume_written_bytes_total{volume="web"}' 300000
expect_sum 's3_key_read_bytes_total{key="uploads"}' 1000
expect_sum 's3_key_operations_total{key="uploads"}' 2
AWS_SECRET_ACCESS_KEY=wrong s3 web/object 2>/dev/null && fail "a wrong secret is accepted"
expect_sum 's3_key_operations_total{key="(anonymous)"}' 1
expect_sum 's3_key_operations_total{key="uploads"}' 2
vs_expect 0 '' promtool check metrics < <(cl_admin 3 metrics)
vs_expect 0 'veristore_mount_connected 1' curl -sSf --noproxy '*' "http://$CL_IP:8004/metrics"
! grep '^veristore_\(volume\|client\)_' "$T/out" || fail "a client repeats what its member counts"
vs_expect 0 '"laptop"' curl -sSf --noproxy '*' "http://$CL_IP:8001/activity.json"
! grep -F -e "$AWS_ACCESS_KEY_ID" -e "$T" "$T/out" || fail "HTTP shows an access key or a mount point"

# --- every member shows the whole cluster, also what a client serves without its member

while [ ! -e "$T/enough" ]; do
	cat "$T/c/ci/file" >/dev/null
	s3 web/object -I
	sleep 0.05
done &
load=$!
for id in 1 3; do
	vs_wait 60 top_has $id '.open.ops > 0 and ."s3-read".ops > 0 and .missing_nodes == [] and
		any(.clients[]; .name == "laptop" and .ops > 0 and .mean_ns > 0) and
		any(.volumes[]; .name == "ci" and .ops > 0) and any(.keys[]; .name == "uploads")' ||
		fail "top on node $id: $(cat "$T/top")"
done
: >"$T/enough"
wait $load

# --- a client that moves does not bring its earlier figures along

cl_kill 2
vs_wait 60 top_has 1 '.missing_nodes == [2]' || fail "top hides that a node is missing: $(cat "$T/top")"
head -c 500 /dev/urandom >"$T/c/ci/later" || fail "the client does not move"
client_stop c
cl_start 2 "http=$CL_IP:8002,$(tls node-2)"
expect_sum 'client_written_bytes_total{client="laptop"}' 500
