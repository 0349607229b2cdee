# shellcheck shell=bash
# One wrong clock decides neither a URL's expiry nor an object's date.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
need curl faketime openssl

LIBRARY=$(vs_libfaketime)

cl_on_host() # ID COMMAND...: with the clock shifted by $SHIFT
{
	FAKETIME=${SHIFT:-+0} DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 NO_FAKE_STAT=1 \
		LD_PRELOAD=${SHIFT:+$LIBRARY} "${@:2}"
}

request() # NODE PATH CURL_OPTION...
{
	cl_on_host "$1" curl -s --noproxy '*' "${@:3}" -o "$T/reply" --aws-sigv4 aws:amz:us-east-1:s3 \
		--user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://$CL_IP:900$1/$2"
}

expect_date() # WHAT PREFIX: the date that follows PREFIX in the reply is recent, or $AHEAD seconds later
{
	local date
	date=$(date +%s -d "$(sed -n "s/$2\([^<]*\).*/\1/p" "$T/reply")")
	date=$((date - ${AHEAD:-0}))
	((date >= began && date <= ${LATEST:-$(date +%s) + 1})) || fail "$1 is dated $((date - began)) s after the start"
}

expect_recent() # NODE PATH
{
	vs_wait 60 request "$1" "bucket/$2" -fI || fail "no reply for $2: $(cat "$T/reply")"
	expect_date "$2" '^Last-Modified: '
}

# aws s3 sync skips an edit that is older than the date in the listing.
expect_recent_upload() # NODE PATH
{
	vs_wait 60 request "$1" "bucket/$2" -f -X PUT -d new || fail "cannot put $2: $(cat "$T/reply")"
	request "$1" "bucket?prefix=$2" -f || fail "cannot list $2"
	expect_date "$2 in a listing" '.*<LastModified>'
	expect_recent "$1" "$2"
	expect_date 'the reply' '^Date: '
}

began=$(date +%s)
SHIFT=-1h cl_launch 9 defaults
mkdir -p "$T/m9/bucket/next" && echo new >"$T/m9/bucket/next/moved" || fail "cannot write"
cl_stop 9
SHIFT=+1h cl_launch 9 defaults
mv "$T/m9/bucket/next" "$T/m9/bucket/live" || fail "cannot rename"
cl_stop 9
cl_launch 9 "s3=$CL_IP:9009"
eval "$(cl_admin 9 key create test --user "$UID" --env)"
expect_recent 9 live/moved
cl_stop 9

CL_COUNT=3
CL_MEMBERS=1@$(cl_addr 1)+2@$(cl_addr 2)+3@$(cl_addr 3)
cl_start 1
cl_start 2
SHIFT=-1h cl_start 3 "s3=$CL_IP:9003"
mkdir "$T/m1/bucket" && echo new >"$T/m1/bucket/first" || fail "cannot write"
vs_wait 120 cl_admin 1 key create test --user "$UID" --umask 022 --env >"$T/key" || fail "no key"
eval "$(cat "$T/key")"
expect_recent 3 first
expect_date 'the reply' '^Date: '
request 3 created -f -X PUT && request 3 '?prefix=created' -f || fail "no bucket"
expect_date 'a bucket' '.*<CreationDate>'
request 3 'created/k?uploads=' -f -X POST && request 3 'created?uploads=' -f || fail "no upload"
expect_date 'an upload' '.*<Initiated>'
SHIFT=-1h request 3 bucket/first -f || fail "a client on the node's machine is refused: $(cat "$T/reply")"
SHIFT=-1h expect_recent 3 first
SHIFT=-1h expect_recent_upload 3 slow
expect_recent 3 slow
SHIFT=-2h request 3 bucket/first
vs_expect 0 RequestTimeTooSkewed cat "$T/reply"

# Node 1 has never heard of node 2's clock now.
cl_stop 2 1
cl_start 1 "s3=$CL_IP:9001"
cl_await_health "$T/d1" clock
echo new >"$T/m1/bucket/second" || fail "cannot write"
expect_recent 1 second

# Node 1 vouches for the time when node 3 restarts with a wrong clock.
for shift in +1h -1h; do
	cl_stop 3
	SHIFT=$shift cl_start 3
	cl_await_health "$T/d3" 'clock of node 3'
	echo new >"$T/m3/bucket/third" || fail "cannot write"
	expect_recent 1 third
done

# Nobody knows which clock is right.
for shift in -15 -1h; do
	cl_stop 1 3
	cl_start 1 "s3=$CL_IP:9001"
	SHIFT=$shift cl_start 3 "s3=$CL_IP:9003"
	cl_await_health "$T/d1" 'clocks of nodes 1 and 3 differ'
	cl_await_health "$T/d3" 'clocks of nodes 1 and 3 differ'
	began=$(date +%s)
	echo new >"$T/m3/bucket/fourth" || fail "cannot write"
	expect_recent 1 fourth
	expect_recent_upload 1 beside-slow
	expect_recent_upload 3 at-slow
done

# A date that a fast clock has given meanwhile counts from the file's ctime, or from when the majority is back.
cl_stop 3
SHIFT=+1h cl_start 3 "s3=$CL_IP:9003"
cl_await_health "$T/d3" clock
cl_await_health "$T/d1" clock
echo new >"$T/m3/bucket/fifth" || fail "cannot write"
vs_wait 60 request 1 bucket/fifth -f || fail "a disputed time locks clients out: $(cat "$T/reply")"
AHEAD=3600 expect_recent 1 fifth
AHEAD=3600 expect_recent 3 fifth
expect_recent 1 fourth
echo old >"$T/m1/bucket/replaced" && request 1 bucket/replaced -fI || fail "cannot write"
cached=$(sed -n 's/^Last-Modified: \(.*\)\r/\1/p' "$T/reply")
sleep 1 # dates have whole seconds
request 1 bucket/replaced -f -X PUT -d new || fail "cannot put: $(cat "$T/reply")"
vs_expect 0 200 request 1 bucket/replaced -w '%{http_code}' -H "If-Modified-Since: $cached"
vs_expect 0 412 request 1 bucket/replaced -w '%{http_code}' -H "If-Unmodified-Since: $cached"
expect_recent_upload 1 beside-fast
expect_recent_upload 3 at-fast
for name in beside-fast at-fast; do
	mtime=$(stat -c %Y "$T/m1/bucket/$name")
	((mtime >= began && mtime <= $(date +%s) + 1)) || fail "the wrong clock lasts in $name"
done
echo new >"$T/m1/bucket/mounted" || fail "cannot write"
written=$(date +%s)
cl_start 2
cl_await_health "$T/d1" 'clock of node 3'
expect_recent 1 fifth
sleep 2 # an edit in this time must not seem older than the object
LATEST=$written expect_recent 1 mounted

# No two clocks agree, but the one in the middle is not the one that is far off.
cl_stop 2
SHIFT=-1m cl_start 2
cl_await_health "$T/d1" 'clocks of nodes 2 and 3 differ'
request 1 bucket/sixth -f -X PUT -d new || fail "cannot put: $(cat "$T/reply")"
expect_recent 1 sixth

# A clock that is too close to be reported would still hide a quick edit.
cl_stop 2 3
cl_start 2
SHIFT=+20 cl_start 3 "s3=$CL_IP:9003"
cl_await_health "$T/d3" healthy
expect_recent_upload 3 seventh
echo new >"$T/m3/bucket/eighth" || fail "cannot write"
expect_recent 3 eighth
expect_recent 1 eighth

# A request that has waited for the majority is judged by its time.
cl_stop 1 2 3
SHIFT=-1h CL_NO_MOUNT=1 cl_start 3 "s3=$CL_IP:9003"
end=$((began - 60))
signature=$(printf 'GET\n\n\n%s\n/bucket/first' "$end" |
	openssl dgst -sha1 -hmac "$AWS_SECRET_ACCESS_KEY" -binary | base64)
curl -s --noproxy '*' -G -o "$T/presigned" -d "AWSAccessKeyId=$AWS_ACCESS_KEY_ID" -d "Expires=$end" \
	--data-urlencode "Signature=$signature" "http://$CL_IP:9003/bucket/first" &
waiting=$!
request 3 bucket/first -f &
signed=$!
cl_start 1
cl_start 2
wait "$signed" || fail "a right signature was refused"
wait "$waiting"
vs_expect 0 expired cat "$T/presigned"
