#!/bin/bash
# Health warns before a certificate of the bucket's server expires, but not of a short-lived one.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need openssl faketime

make_certificate() # NAME AGE DAYS [OPTION...]
{
	vs_expect 0 '' env LD_PRELOAD="$(vs_libfaketime)" FAKETIME="-$2" openssl req -x509 -newkey ec \
		-pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$T/$1.key" -out "$T/$1.crt" -subj "/CN=$1" \
		-addext "subjectAltName=IP:$CL_IP" -days "$3" "${@:4}"
	cat "$T/$1.key" "$T/$1.crt" >"$T/$1.pem"
}

use() # NAME PORT
{
	bucket_proxy "$2" "$T/$1.pem"
	vs_mount "tier=s3://bucket/files,tier-endpoint=https://$CL_IP:$2,tier-backup=0,segment=1M,chunk=64K"
}

bucket_start
bucket_credentials_file
make_certificate ca 1d 3650
make_certificate old-ca 360d 365
make_certificate old 85d 90 -CA "$T/ca.crt" -CAkey "$T/ca.key"
make_certificate of-old-ca 1d 90 -CA "$T/old-ca.crt" -CAkey "$T/old-ca.key"
make_certificate short-lived 16h 1 -CA "$T/ca.crt" -CAkey "$T/ca.key"
cat "$T/ca.crt" "$T/old-ca.crt" >"$T/bundle"
export AWS_CA_BUNDLE=$T/bundle

use old 9001
cl_await_health "$DATA" "certificate of the tier's server"
vs_expect 3 '"tier-certificate"' vs_admin health --json
vs_unmount
use of-old-ca 9002
cl_await_health "$DATA" "certificate of the tier's server"
vs_unmount

# The other members report it too.
cp "$T/bundle" "$T/old-bundle"
vs_expect 0 '' openssl x509 -in "$T/old-ca.crt" -signkey "$T/old-ca.key" -days 3650 -out "$T/renewed.crt"
cat "$T/renewed.crt" >>"$T/bundle"
options=tier=s3://bucket/cluster,tier-endpoint=https://$CL_IP:9002,tier-backup=0
cl_form 2 "$options"
cl_await_health "$T/d1" healthy # although the bundle has the old root before the renewed one
cl_stop 2
AWS_CA_BUNDLE=$T/old-bundle cl_start 2 "$options"
cl_await_health "$T/d2" "certificate of the tier's server"
cl_await_health "$T/d1" 'node 2 need attention'
cl_stop 1 2

# The same check finds this rule, so its report shows that the check has run.
use short-lived 9003
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier flush
bucket_rules 9003 "HEAD /packs/ expire"
bucket_new_credentials
cl_await_health "$DATA" 'lifecycle rule'
bucket_rules 9003
bucket_new_credentials
cl_await_health "$DATA" healthy
