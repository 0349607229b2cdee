#!/bin/bash
# The image's default command: when the port opens, key and buckets are there, and follow the environment.
. "$(dirname "$0")/../lib.sh"
need curl
vs_unshare --net

S3=(sh "$SRC/tools/packaging/image/veristore-s3.sh" "$DATA" "$T/setup")
export VERISTORE_OPTIONS=s3-insecure-plaintext VERISTORE_ACCESS_KEY=app

start() # VARIABLE=VALUE...
{
	env "$@" "${S3[@]}" >"$T/daemon.err" 2>&1 &
	server=$!
	vs_wait 60 curl -s --noproxy '*' -o /dev/null http://127.0.0.1:9000/ || fail "the port does not open"
}

stop() # SIGNAL
{
	kill "-$1" $server
	wait $server 2>/dev/null
}

answers() # CODE KEY:SECRET METHOD PATH
{
	vs_expect 0 "$1" curl -s --noproxy '*' -o "$T/body" -w '%{http_code}' --aws-sigv4 aws:amz:us-east-1:s3 -u "$2" \
		-H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -H 'Content-Length: 0' -X "$3" "http://127.0.0.1:9000/$4"
}

vs_expect 1 'no default key' "${S3[@]}"
vs_expect 1 'cannot read the file' env VERISTORE_SECRET_KEY_FILE="$T/none" "${S3[@]}"
vs_expect 1 'invalid name' env VERISTORE_SECRET_KEY=first-secret VERISTORE_BUCKETS='a/b' "${S3[@]}"
mkdir -p "$DATA/.minio.sys"
vs_expect 1 'moving-in' env VERISTORE_SECRET_KEY=first-secret "${S3[@]}"
mv "$DATA"/{.minio.sys,other}
vs_expect 3 'not empty' env VERISTORE_SECRET_KEY=first-secret "${S3[@]}"
mv "$DATA"/{other,lost+found}

start VERISTORE_SECRET_KEY=first-secret VERISTORE_BUCKETS='uploads exports'
answers 200 app:first-secret PUT uploads/a
answers 200 app:first-secret PUT exports/a
! grep -q first-secret "/proc/$server/environ" || fail "the daemon has the secret in its environment"
vs_expect 3 'in use' veristore-admin init "$DATA"
stop KILL

printf '\xef\xbb\xbfsecond-secret\r\n' >"$T/secret"
printf '\xef\xbb\xbf' >"$T/setup"
printf '%s\r\n' 'veristore-admin bucket create theirs --user 1000:2000' 'veristore-admin volume create limited --size 1M --user 1000' \
	'echo their-secret | veristore-admin key import --replace their --user 1000' >>"$T/setup"
start VERISTORE_SECRET_KEY_FILE="$T/secret" VERISTORE_BUCKETS=uploads,more
answers 403 app:first-secret GET uploads/a
answers 200 app:second-secret GET exports/a
answers 200 app:second-secret PUT more/a
answers 200 their:their-secret PUT theirs/a
answers 200 their:their-secret PUT limited/a
answers 403 their:their-secret PUT uploads/b
vs_expect 3 'another owner' vs_admin bucket create theirs --user 1001
vs_expect 3 'another owner' vs_admin volume create limited --size 1M --user 1001
vs_expect 3 'key their already exists with this access key' vs_admin key import --replace container their --user 0 <"$T/secret"
vs_expect 0 'access_key' vs_admin key import --replace their --user 1000 --read-only <"$T/secret"
answers 403 their:their-secret GET theirs/a
answers 200 their:second-secret GET theirs/a
answers 403 their:second-secret PUT theirs/b
stop TERM || fail "the daemon does not stop in order"

start VERISTORE_ACCESS_KEY=renamed VERISTORE_SECRET_KEY=third-secret
answers 403 app:second-secret GET uploads/a
answers 200 renamed:third-secret GET uploads/a
stop TERM

vs_expect 3 'another owner' env VERISTORE_SECRET_KEY=third-secret VERISTORE_BUCKETS=theirs timeout 20 "${S3[@]}"
vs_expect 1 'VERISTORE_SECRET_KEY' env VERISTORE_SECRET_KEY=short "${S3[@]}"
rm "$T/setup" && mkdir "$T/setup" # what Docker mounts for a file that does not exist
vs_expect 1 'cannot read the file' env VERISTORE_SECRET_KEY=third-secret timeout 20 "${S3[@]}"
rmdir "$T/setup"
echo 'veristore-admin bucket create missing/below' >"$T/setup"
vs_expect 1 'no such bucket' env VERISTORE_SECRET_KEY=third-secret "${S3[@]}"
vs_expect 0 '' veristore-admin fsck "$DATA"
