# shellcheck shell=bash
# One wrong clock expires nothing.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl faketime

cl_on_host() # ID COMMAND...: with the clock shifted by $SHIFT
{
	FAKETIME=${SHIFT:-+0} DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
		LD_PRELOAD=${SHIFT:+$(vs_libfaketime)} "${@:2}"
}

answers() # STATUS NODE PATH CURL_OPTION...
{
	[ "$(curl -s --noproxy '*' -o "$T/reply" -w '%{http_code}' "http://$CL_IP:900$2/$3" "${@:4}")" = "$1" ]
}

unsigned()
{
	answers "$@" || fail "not $*: $(cat "$T/reply")"
}

put() # STATUS NODE PATH BODY CURL_OPTION...
{
	unsigned "${@:1:3}" -X PUT --data-raw "${@:4}" --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -H x-amz-content-sha256:UNSIGNED-PAYLOAD
}

rules() # EXPIRATION
{
	echo "<LifecycleConfiguration><Rule><Status>Enabled</Status><Expiration>$1</Expiration></Rule></LifecycleConfiguration>"
}

start() # ID
{
	cl_start "$1" "s3=$CL_IP:900$1,s3-public"
}

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
SHIFT=+30d start 1
start 2
cl_start 3
cl_leader >/dev/null
mkdir "$T/m2/dated" || fail "no bucket"
vs_wait 120 cl_admin 2 key create test --user "$UID" --env >"$T/key" || fail "no key"
eval "$(cat "$T/key")"

# Node 1 alone applies the rules.  It comes to `dated` after `a-day`.
mkdir "$T/m2/a-day"
touch "$T/m2/"{a-day,dated}/k
put 200 2 'a-day?lifecycle=' "$(rules '<Days>1</Days>')"
cl_stop 2
cl_start 2
vs_wait 60 answers 403 1 dated/k || fail "node 1 does not serve"
put 200 1 'dated?lifecycle=' "$(rules '<Date>2020-01-01T00:00:00Z</Date>')"
vs_wait 60 test ! -e "$T/m2/dated/k" || fail "node 1 applies no rules"
[ -e "$T/m2/a-day/k" ] || fail "one clock has made a file expire"
cl_stop 1 2 3
