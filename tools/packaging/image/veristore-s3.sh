#!/bin/sh
# veristore-s3 [DATA_DIR [SETUP_FILE]]: the image's default command (docs/containers.md).  It sets up
# the stopped store and then becomes the daemon, so the port opens only when key and buckets exist.
set -euf
data=${1:-/data} setup=${2:-/etc/veristore/setup}

refuse()
{
	echo "veristore-s3: $*" >&2
	exit 1
}

# Docker mounts an empty directory in the place of a file that does not exist.
need_file()
{
	[ -f "$1" ] && [ -r "$1" ] || refuse "user $(id -u) cannot read the file $1"
}

# Process 1 ignores signals for which it has no handler.
trap 'exit 143' TERM INT

secret=${VERISTORE_SECRET_KEY:-} secret_file=${VERISTORE_SECRET_KEY_FILE:-}
unset VERISTORE_SECRET_KEY
[ -z "$secret" ] || [ -z "$secret_file" ] || refuse "set only one of VERISTORE_SECRET_KEY and VERISTORE_SECRET_KEY_FILE"
[ -n "${VERISTORE_ACCESS_KEY:-}" ] && [ -n "$secret$secret_file" ] ||
	refuse "set VERISTORE_ACCESS_KEY, and VERISTORE_SECRET_KEY or VERISTORE_SECRET_KEY_FILE; there is no default key"
[ -z "$secret_file" ] || need_file "$secret_file"
[ ! -e "$setup" ] || need_file "$setup"

buckets=$(printf %s "${VERISTORE_BUCKETS:-}" | tr ',\r' '  ')
for bucket in $buckets; do
	case $bucket in
	[!a-z0-9]* | *[!a-z0-9.-]*) refuse "invalid name in VERISTORE_BUCKETS: expected lower-case letters, digits, '.' and '-'" ;;
	esac
done

[ ! -e "$data/.minio.sys" ] ||
	refuse "$data holds the data of MinIO, which must be copied over S3: use an empty volume, and see docs/moving-in.md"
[ ! -e "$data" ] || { [ -w "$data" ] && [ -r "$data" ]; } ||
	refuse "user $(id -u) cannot write to $data: run 'chown -R $(id -u):$(id -g)' on the directory that is mounted there"

veristore-admin init "$data"
cd "$data"
# The key keeps the user that owns its objects, even if the container now runs as another.
keys=$(veristore-admin key list --json)
user=$(echo "$keys" | sed -n 's/.*"uid": \([0-9]*\), "gid": \([0-9]*\),[^{]*"name": "container".*/\1:\2/p')
user=${user:-$(id -u):$(id -g)}
for bucket in $buckets; do
	veristore-admin bucket create "$bucket" --user "$user"
done
{ if [ -n "$secret_file" ]; then cat "$secret_file"; else printf %s "$secret"; fi; } |
	veristore-admin key import --replace --user "$user" -- container "$VERISTORE_ACCESS_KEY" ||
	refuse "cannot make a key of VERISTORE_ACCESS_KEY and VERISTORE_SECRET_KEY${secret_file:+_FILE}"
if [ -e "$setup" ]; then
	commands=$(sed "1s/^$(printf '\357\273\277')//; s/$(printf '\r')\$//" "$setup")
	sh -ec "$commands" </dev/null || refuse "a command in $setup has failed"
fi
exec veristore "$PWD" --no-mount -f -o "s3=0.0.0.0:9000${VERISTORE_OPTIONS:+,$VERISTORE_OPTIONS}"
