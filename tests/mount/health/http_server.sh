#!/bin/bash
# -o http=: the endpoints, their limits, and the status page in headless Chromium.
# test-suite: long, ci
# test-schedule: slow
# shellcheck disable=SC2317 # conditions are called by vs_wait
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need promtool
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_client.sh
. "$SRC/tests/mount/lib_client.sh"

command -v chromium >/dev/null || skip "chromium is not installed"
vs_unshare --net
export DBUS_SYSTEM_BUS_ADDRESS=disabled: DBUS_SESSION_BUS_ADDRESS=disabled:

get() # ID PATH [CURL_OPTION...]: prints the status code; the body is in $T/body
{
	curl -s --noproxy '*' -m 60 -o "$T/body" -w '%{http_code}' "${@:3}" "http://127.0.0.1:800$1$2"
}

is() # ID CODE STATE
{
	[ "$(get "$1" /health)" = "$2" ] && [ "$(jq -r .state "$T/body")" = "$3" ]
}

has_metric() # ID REGEX
{
	[ "$(get "$1" /metrics)" = 200 ] && grep -qx "veristore_$2" "$T/body"
}

has_caught_up()
{
	[ "$(cl_number 1 node4_has_caught_up)" = 1 ]
}

page_shows() # ID REGEX...: in the rendered page, after a few polls
{
	local pattern
	HOME=$T timeout 180 chromium --headless --no-sandbox --disable-gpu --no-proxy-server \
		--disable-background-networking --disable-component-update --log-level=3 \
		--user-data-dir="$T/browser" --virtual-time-budget=3500 --dump-dom \
		"http://127.0.0.1:800$1/" 2>"$T/chromium.err" | sed -n '/<body>/,/<\/main>/p' >"$T/dom"
	for pattern in "${@:2}"; do
		grep -q -- "$pattern" "$T/dom" || fail "the page lacks $pattern: $(cat "$T/dom")"
	done
	! grep -E 'undefined|NaN|secret' "$T/dom" || fail "wrong text on the page"
}

# --- one node

vs_mount
[ -z "$(ss -Hltn)" ] || fail "a port is open by default"
vs_unmount
MNT="$T/</script><i>x"
mkdir -p "$MNT"
vs_mount http=8000
[ "$(ss -Hltn | awk '{print $4}')" = 127.0.0.1:8000 ] || fail "a bare port is not loopback only"
echo secret >"$MNT/secret"
for path in / /health /metrics /activity.json /status.json; do
	vs_expect 0 200 get 0 $path --head
	vs_expect 0 200 get 0 "$path?a=b"
	! grep secret "$T/body" || fail "$path shows a file"
done
[ "$(jq keys "$T/body" | grep -v slow)" = "$(vs_admin status --json | jq 'del(.options) | keys' | grep -v slow)" ] ||
	fail "/status.json differs from status --json"
vs_expect 0 404 get 0 /secret
vs_expect 0 405 get 0 /health -d x
vs_expect 0 405 get 0 / -X DELETE
[ "$(get 0 /health -H "Long: $(printf %040000d 0)")" != 200 ] || fail "headers are not limited"
page_shows 0 '"state">healthy<' 'single node' '<dt>Schedule</dt><dd>off<' '&lt;/script&gt;&lt;i&gt;x' '<path [^>]*d="M[0-9.,]*h0L'

for options in http=8000 node=1,cluster=1@127.0.0.1:8000; do
	vs_expect 1 '127.0.0.1:8000' veristore "$T/new" "$T/mnt" -o $options
	grep -q 'already in use' "$T/out" || fail "no cause: $(cat "$T/out")"
	[ ! -e "$T/new" ] || fail "-o $options left a store behind"
done

# Idle clients do not lock out others, and a request that never ends is cut off.
(
	for _ in $(seq 200); do exec {fd}<>/dev/tcp/127.0.0.1/8000; done
	is 0 200 healthy || exit 1
	[ "$(find "/proc/$(vs_pid)/fd" -lname 'socket:*' | wc -l)" -lt 140 ] || exit 1
	printf 'GET / HTTP/1.1\r\n' >&"$fd"
	for _ in $(seq 120); do
		(printf 'A: b\r\n' >&"$fd") 2>/dev/null || exit 0
		sleep 0.5
	done
	exit 1
) &
slow_clients=$!

# --- three nodes

CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
vs_expect 0 '' veristore-admin cert --dir "$T" 1 2 3 4
for id in 1 2 3; do
	cl_start $id "http=800$id,tls-ca=$T/ca.crt,tls-cert=$T/node-$id.crt,tls-key=$T/node-$id.key"
done
vs_wait 120 is 1 200 healthy || fail "not healthy: $(cat "$T/body")"
expiry=$(for crt in ca node-1; do
	date +%s -d "$(openssl x509 -noout -enddate -in "$T/$crt.crt" | cut -d= -f2)"
done | sort -n | head -n1)
mkdir "$T/vault" # the series of backups exist only with a schedule
vs_expect 0 '' cl_admin 1 backup schedule "$T/vault" --daily 1 --now
vs_expect 0 '' cl_admin 1 volume create ci --size 1M --files 10 # and those of volumes with one
vs_expect 0 '' cl_admin 1 volume create web --size 1G
for name in monday ci@monday ci@tuesday; do vs_expect 0 '' cl_admin 1 snapshot create $name; done
for id in 2 1; do vs_expect 0 '' cl_admin 1 transfer-leader $id; done
for series in 'leader [123]' 'has_leader 1' 'elections_total \([2-9]\|[0-9][0-9]\)' \
	'peer_lag_entries{peer="3"} 0' "certificate_expiry_timestamp_seconds $expiry"; do
	vs_wait 60 has_metric 1 "$series" || fail "no series $series"
done

vs_expect 0 '' promtool check metrics <"$T/body"
while read -r name; do
	grep -q "^${name}[ {]" "$T/body" || fail "an alert rule uses the unknown series $name"
done < <(grep -o 'veristore_[a-z0-9_]*' "$SRC/tools/packaging/helm/monitoring/veristore.rules.yml" |
	grep -v ^veristore_tier_) # those need a tier; tests/s3/restore.sh checks them

# The page names a client by its certificate, and does not show where that is mounted.
vs_expect 0 '' veristore-admin cert --dir "$T" --client laptop
client_start secret 2 "tls-ca=$T/ca.crt,tls-cert=$T/client-laptop.crt,tls-key=$T/client-laptop.key"
vs_wait 60 has_metric 1 'clients 1' || fail "the client is not counted"
page_shows 1 '<section id="service"><h2>Clients' '<dt>In the cluster</dt><dd>1<' \
	'<section id="activity" class="wide">' '<dt>Last good backup</dt><dd>[0-9]* [a-z]* ago' '<dt>Of the store</dt><dd>1<' \
	'<td>ci</td>.*10% used.*<td>1 MiB</td><td>1</td><td>10</td><td>2</td></tr><tr><td>web</td>'
touch "$T/secret/ci/secret"
vs_wait 60 has_metric 2 'client_operations_total{client="laptop"} [1-9][0-9]*' || fail "the client seems idle"
vs_expect 0 200 get 1 /activity.json
jq -e 'any(.[]; .node == 2 and any(.client[]; .name == "laptop"))' "$T/body" >/dev/null &&
	! grep secret "$T/body" || fail "wrong activity: $(cat "$T/body")"
client_stop secret

CL_COUNT=3 CL_NO_MOUNT=1 cl_join 4 "standby,tls-ca=$T/ca.crt,tls-cert=$T/node-4.crt,tls-key=$T/node-4.key"
vs_wait 60 has_caught_up || fail "the standby does not catch up"
cl_kill 3
echo secret >"$T/m1/secret" || fail "cannot write with two nodes"
vs_wait 60 is 1 200 degraded || fail "not degraded: $(cat "$T/body")"
has_metric 1 'peer_up{peer="3"} 0' || fail "node 3 counts as up"
has_metric 1 'peer_lag_entries{peer="3"} [1-9][0-9]*' || fail "node 3 has no lag"
page_shows 1 '"state">degraded<' 'node 3 ([0-9.:]*) is unreachable' 'What to do: start' '<b>leader</b>' \
	'<dt>Node 4</dt><dd>[0-9]* [a-z]* and [0-9.]* [A-Za-z]* behind<'

cl_kill 2
vs_wait 60 is 1 503 unavailable || fail "not unavailable: $(cat "$T/body")"
vs_wait 60 has_metric 1 'has_leader 0' || fail "no metrics without a majority"
vs_expect 0 200 get 1 /

wait $slow_clients || fail "slow clients are not limited"
