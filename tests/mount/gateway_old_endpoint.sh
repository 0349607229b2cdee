# shellcheck shell=bash
# Beside an endpoint of the last release, nothing is stored that it would take for a wider grant.
# After the upgrade, status names the bucket that needs a policy, and one wrong clock expires nothing.
# test-suite: long, ci
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_release.sh"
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

is_upgraded()
{
	[ "$(cl_number 1 feature_level)" = 5 ]
}

PUBLIC=(-H x-amz-acl:public-read)
CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
as_released start 1
start 2
start 3
cl_leader >/dev/null
mkdir "$T/m1/"{old,new,dated} || fail "no buckets"
vs_wait 120 cl_admin 2 key create test --user "$UID" --env >"$T/key" || fail "no key"
eval "$(cat "$T/key")"

put 200 1 'old?acl=' '' "${PUBLIC[@]}"
put 200 2 'new?acl=' '' "${PUBLIC[@]}"
put 200 1 new/k data
put 200 1 old/shown data
put 200 2 old/k data
put 200 2 old/copy '' -H x-amz-copy-source:old/k
unsigned 200 1 old/shown
unsigned 403 2 old/shown
for key in new/k old/k old/copy; do
	unsigned 403 1 $key
done
put 501 2 new/k data "${PUBLIC[@]}"
put 501 2 new/k data -H "x-amz-checksum-md5:jXd/OF09/siBXSD3SWAm3A=="
put 501 2 'new?publicAccessBlock=' '<PublicAccessBlockConfiguration/>'
put 501 2 'new?lifecycle=' "$(rules '<Days>1</Days>')"
for option in --prefix=team/ --group=6000; do
	cl_admin 2 key create limited --user 5001 $option 2>"$T/out" && fail "$option is accepted beside an old node"
	grep -q 'node 1' "$T/out" || fail "the old node is not named: $(cat "$T/out")"
	cl_admin 1 key create limited --user 5001 $option && fail "the old daemon ignores $option"
done

cl_stop 1
SHIFT=+30d start 1
vs_wait 60 is_upgraded || fail "the level does not rise"
vs_wait 60 answers 200 2 old || fail "the old ACL does not allow a listing"
cl_admin 2 status | grep -q '^  need policy  old (' || fail "status: $(cl_admin 2 status)"
put 204 2 'old?policy=' '{"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
	"Resource": "arn:aws:s3:::old/*"}]}'
unsigned 200 3 old/shown
cl_admin 2 status | grep 'need policy' && fail "the bucket still needs a policy"
put 200 2 new/k data "${PUBLIC[@]}"
unsigned 200 3 new/k

# Node 1 alone applies the rules.  It comes to `dated` after `a-day`.
cl_stop 3
cl_start 3
mkdir "$T/m2/a-day"
touch "$T/m2/"{a-day,dated}/k
put 200 2 'a-day?lifecycle=' "$(rules '<Days>1</Days>')"
cl_stop 2
cl_start 2
vs_wait 60 answers 200 1 new/k || fail "node 1 does not serve"
put 200 1 'dated?lifecycle=' "$(rules '<Date>2020-01-01T00:00:00Z</Date>')"
vs_wait 60 test ! -e "$T/m2/dated/k" || fail "node 1 applies no rules"
[ -e "$T/m2/a-day/k" ] || fail "one clock has made a file expire"
cl_stop 1 2 3
