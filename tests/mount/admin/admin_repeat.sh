#!/bin/bash
# Repeating a create or cert with the same arguments succeeds and changes nothing.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
cd "$T" || exit 1
need jq

files()
{
	find pki -type f -printf '%p %i %T@\n' | sort
}

cert()
{
	veristore-admin cert --dir pki "$@"
}

later() # DAYS ARGUMENT...
{
	LD_PRELOAD=$(vs_libfaketime) FAKETIME=+$1d cert "${@:2}"
}

for arguments in '--cluster 1@alpha:7000+2@beta:7000' 3@gamma:7000 '1 2' '--client app --days 100' \
	'--client kiosk --read-only' '--admin ann --provisioner csi' '--s3 alpha'; do
	# shellcheck disable=SC2086
	vs_expect 0 '' cert $arguments
	before=$(files)
	# shellcheck disable=SC2086
	cert $arguments --json | jq -e 'length > 0 and all(.action == "kept")' >/dev/null || fail "cert $arguments renews"
	[ "$(files)" = "$before" ] || fail "cert $arguments has changed files again"
done
grep -q 3@gamma pki/admin-ann.identity || fail "an admin's file lacks an address"
vs_expect 0 '' cert 4@delta:7000
grep -q 4@delta pki/admin-ann.identity || fail "an admin's file does not get a new address"
cp pki/admin-ann.identity kept
rm pki/admin-ann.identity
vs_expect 0 kept cert --admin ann
cmp kept pki/admin-ann.identity || fail "a missing file comes back with other contents"
vs_expect 3 'it is read-only' cert --client kiosk
vs_expect 1 'does not apply' cert --client x --admin y --read-only
vs_expect 1 'invalid admin name' cert --admin ../x
vs_expect 0 renewed cert --admin ann --renew
vs_expect 0 renewed cert --admin ann --days 5

# A job that renews at a fixed interval is in time, and so is whoever follows a warning.
vs_expect 0 kept later 49 --client app --days 100
vs_expect 0 renewed later 51 --client app --days 100
vs_expect 0 renewed cert --client app --days 100 # its dates were those of a wrong clock
vs_expect 0 created cert --client brief --days 40
vs_expect 0 renewed later 11 --client brief --days 40

vs_mount
twice() # ARGUMENT...
{
	local index
	vs_admin "$@" --json <secret | jq -e '.changed | . == 1 or . == true' >/dev/null || fail "$* fails"
	index=$(vs_admin key list --json; vs_admin snapshot list --json | jq '[.snapshots[].index]'; ls -i "$MNT")
	vs_admin "$@" --json <secret >again || fail "$* cannot be repeated"
	jq -e '(.changed | . == 0 or . == false) and (has("secret_key") | not)' again >/dev/null || fail "$*: $(cat again)"
	[ "$(vs_admin key list --json; vs_admin snapshot list --json | jq '[.snapshots[].index]'; ls -i "$MNT")" = "$index" ] ||
		fail "$* has changed something again"
}
echo 'some secret' >secret
twice volume create ci --size 1G
twice bucket create photos
twice key create app --user 1000 --prefix a/ --group 7
twice key import old AKIAEXAMPLE --user 1000
twice snapshot create monday --if-absent
twice snapshot create own --volume ci --if-absent

touch "$MNT/file"
vs_expect 3 'other limits' vs_admin volume create ci --size 2G
vs_expect 3 'is no directory' vs_admin bucket create file
for arguments in '--user 1001 --prefix a/ --group 7' '--user 1000 --group 7' '--user 1000 --prefix a/'; do
	# shellcheck disable=SC2086
	vs_expect 3 'with other arguments' vs_admin key create app $arguments
done
vs_expect 3 'not shown again' vs_admin key create app --user 1000 --prefix a/ --group 7 --env
vs_expect 3 'with other arguments' vs_admin key create old --user 1000
vs_expect 3 'with other arguments' vs_admin key import old AKIAEXAMPLE --user 1000 <<<'another secret'
vs_expect 3 'with this access key' vs_admin key import new AKIAEXAMPLE --user 1000 <secret
