#!/bin/bash
# A bucket for cases with a tier; sourced after lib_cluster.sh.
#
#   bucket_start             serve the bucket from a store of its own, with its files in $BUCKET.
#                            Afterwards DATA and MNT are those of a new store.
#   bucket_proxy PORT [PEM]  start a proxy for it
#   bucket_rules PORT RULE...  replace that proxy's rules (bucket_proxy.py)
#   bucket_tier PORT         print the options for a tier through it
#   bucket_credentials_file  use a file of credentials instead of the environment
#   bucket_new_credentials   put a new key into it, which makes a node check its rights at once

need python3

bucket_start()
{
	unset "${!AWS_@}"
	export HOME=$T no_proxy='*'
	VS_CLIENT='' vs_mount "s3=$CL_IP:9000,segment=8M"
	BUCKET=$MNT/bucket
	mkdir "$BUCKET"
	eval "$(vs_admin key create tier --user "$UID" --env 2>/dev/null)"
	# shellcheck disable=SC2034
	DATA=$T/tiered MNT=$T/tiered-mnt
	mkdir "$MNT"
}

bucket_rules()
{
	printf '%s\n' "${@:2}" | sed '/^$/d' >"$T/rules.new"
	mv "$T/rules.new" "$T/rules$1"
}

bucket_proxy()
{
	bucket_rules "$1"
	python3 "$SRC/tests/mount/bucket_proxy.py" "$CL_IP" "$1" 9000 "$T/rules$1" "${@:2}" 2>"$T/proxy$1.log" &
	vs_wait 60 bash -c ": </dev/tcp/$CL_IP/$1" 2>/dev/null || fail "the proxy does not start"
}

bucket_tier()
{
	echo "tier=s3://bucket/files,tier-endpoint=http://$CL_IP:$1"
}

bucket_new_credentials()
{
	(
		eval "$(veristore-admin -s "$BUCKET" key create "key$RANDOM$RANDOM" --user "$UID" --env 2>/dev/null)"
		printf '[default]\naws_access_key_id=%s\naws_secret_access_key=%s\n' \
			"$AWS_ACCESS_KEY_ID" "$AWS_SECRET_ACCESS_KEY" >"$T/credentials.new"
	)
	mv "$T/credentials.new" "$T/credentials"
}

bucket_credentials_file()
{
	unset "${!AWS_@}"
	export AWS_SHARED_CREDENTIALS_FILE=$T/credentials
	bucket_new_credentials
}
