#!/bin/bash
# The image as an S3 server in podman: the README's Compose block, and starts without any privilege.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../mount/lib.sh"
. "$SRC/tests/platform/podman.sh"
need podman-compose curl ip
vs_unshare --net
isolate_podman
trap 'status=$?; podman rm --all --force --time 0 >/dev/null; (exit $status); vs_cleanup' EXIT
cd "$T" || exit 1

# The request goes out on the first connection that the port accepts.
answers() # CODE SECRET METHOD PATH
{
	local code deadline=$((SECONDS + 60))
	until code=$(curl -s --noproxy '*' -o body -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 -u "app:$2" -X "$3" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' --data-binary "$4" "http://127.0.0.1:9000/$4"); do
		((SECONDS < deadline)) || fail "the port does not open: $(podman logs --latest 2>&1)"
	done
	[ "$code" = "$1" ] || fail "$3 $4: $code instead of $1: $(cat body)"
	[ "$1 $3" != '200 GET' ] || [ "$(<body)" = "$4" ] || fail "$4 has the wrong content"
}

start() # SECRET BUCKETS [PODMAN_ARGUMENT...]
{
	vs_expect 0 '' podman run --detach --name s3 --network host --cap-drop all --security-opt no-new-privileges \
		--env VERISTORE_ACCESS_KEY=app --env "VERISTORE_SECRET_KEY=$1" --env "VERISTORE_BUCKETS=$2" \
		--env VERISTORE_OPTIONS=s3-insecure-plaintext "${@:3}" "$image"
}

stop() # SIGNAL STATUS
{
	vs_expect 0 '' podman kill --signal "$1" s3
	[ "$(podman wait s3)" = "$2" ] || fail "wrong status after SIG$1: $(podman logs s3 2>&1)"
	vs_expect 0 '' podman rm s3
}

vs_expect 0 '' podman load --input "$SRC/build/image/veristore.tar"
mkdir readme
sed -n '/^    services:/,/^$/s/^    //p' "$SRC/README.md" >readme/compose.yaml
image=$(sed -n 's/^ *image: //p' readme/compose.yaml)
vs_expect 0 '' podman image exists "$image"
vs_expect 0 '' podman-compose --file readme/compose.yaml up --detach
answers 200 change-me-please PUT exports/a
vs_expect 0 '' podman healthcheck run readme_s3_1
vs_expect 0 '' podman-compose --file readme/compose.yaml down

for _ in $(seq "${STARTS:-50}"); do
	answers 200 first-secret PUT exports/a &
	start first-secret 'uploads exports'
	wait $! || exit
	stop KILL 137
done

mkdir data && chown 1000:1000 data
start first-secret 'uploads exports' --volume "$T/data:/data" --read-only --user 1000:1000
answers 200 first-secret PUT exports/dir/a
vs_expect 1 '' podman exec s3 test -e /dev/fuse
stop KILL 137

start second-secret more --volume "$T/data:/data" --read-only --user 1000:1000
answers 403 first-secret GET exports/dir/a
answers 200 second-secret GET exports/dir/a
answers 200 second-secret PUT more/a
stop TERM 0

# Another user follows the advice of the message, and can still change what is there.
start second-secret more --volume "$T/data:/data"
[ "$(podman wait s3)" = 1 ] || fail "it starts on another user's directory"
vs_expect 0 'chown -R 7000:7000' podman logs s3
vs_expect 0 '' podman rm s3
chown -R 7000:7000 data
start second-secret later --volume "$T/data:/data"
for path in exports/dir/b later/a; do
	answers 200 second-secret PUT $path
done
stop TERM 0
