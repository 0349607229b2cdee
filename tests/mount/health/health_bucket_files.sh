#!/bin/bash
# Health follows the local files that access to the bucket depends on.
# test-suite: long
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
cd "$T" || exit 1
need openssl
unset "${!AWS_@}"
export HOME=$T no_proxy='*'

for usage in serverAuth clientAuth; do
	vs_expect 0 '' openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 900 \
		-subj /CN=$usage -keyout $usage.key -out $usage.crt \
		-addext "subjectAltName=IP:$CL_IP" -addext extendedKeyUsage=$usage
done
cl_launch 9 "s3=$(cl_addr 9),s3-tls-cert=serverAuth.crt,s3-tls-key=serverAuth.key"
mkdir m9/bucket
write_credentials() # NAME [OPTION]
(
	eval "$(cl_admin 9 key create "$@" --user "$UID" --env)"
	printf '[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n' \
		"${AWS_ACCESS_KEY_ID:?}" "${AWS_SECRET_ACCESS_KEY:?}" >next
	mv next credentials
)
write_credentials tier
cp serverAuth.crt bundle
export AWS_SHARED_CREDENTIALS_FILE=$T/credentials AWS_CA_BUNDLE=$T/bundle
tier=tier=s3://bucket/files,tier-endpoint=https://$(cl_addr 9)

back_up()
{
	vs_wait 60 cl_admin 1 tier backup >out 2>&1 || fail "no backup: $(tail -n1 out)"
	cl_await_health d1 healthy
}

cl_launch 1 "$tier"
back_up
chmod -R g+r d1
back_up
cl_stop 1
echo role_arn=other >>credentials
cl_launch 1 "$tier"
cl_logged 1 'role_arn in the AWS profile'
back_up

for file in credentials bundle; do
	mv $file m1/
	cl_await_health d1 'next start would fail'
	ln -s m1/$file $file
	cl_await_health d1 'inside this mount'
	cp --remove-destination m1/$file $file
	back_up
done

write_credentials reader --read-only
cl_await_health d1 bucket
write_credentials writer
cl_await_health d1 healthy

cp clientAuth.crt bundle
cl_await_health d1 'cannot be verified'
echo text >bundle
cl_await_health d1 'holds no certificate'

cp clientAuth.crt serverAuth.crt
cp clientAuth.key serverAuth.key
cl_await_health d9 'lacks serverAuth'
