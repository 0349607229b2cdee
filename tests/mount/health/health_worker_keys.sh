#!/bin/bash
# With unusable keys a restart is refused, and the worker that follows a crash waits for good ones.
# test-suite: long, ci
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need openssl

crash() # MOUNT
{
	kill -9 "$(veristore-admin -s "$1" status --json | jq .pid)"
}

survives() # MOUNT LOG FILE BAD_FILE
{
	cp "$3" good
	cp "$4" "$3"
	vs_wait 60 eval "veristore-admin -s $1 health | grep 'certificate files\|tier-key\|identity='" || fail "$4 is not reported"
	vs_expect 3 'would fail' veristore-admin -s "$1" restart
	: >"$2"
	crash "$1"
	vs_wait 60 grep -q 'VS101[34]' "$2" || fail "$4: no message"
	if [ "$1" = m1 ]; then
		vs_expect 3 'waits for usable keys' veristore-admin -s d1 health
		vs_expect 3 'waits for usable keys' veristore-admin -s d1 restart --timeout 1
	else
		vs_expect 2 waits veristore-admin -s "$1" health
	fi
	cp good "$3"
	vs_expect 0 '' cp "$SELF" "$1/file"
}

bucket_start
cd "$T" || exit 1
vs_expect 0 '' veristore-admin cert --cluster "1@$(cl_addr 1)" --client app
vs_expect 0 '' veristore-admin cert --dir other --cluster "1@$(cl_addr 1)" --client app
(umask 077 && openssl rand -hex 32 >key && openssl rand -hex 32 >other/key)
cl_form 1 "supervise,tls-ca=ca.crt,tls-cert=node-1.crt,tls-key=node-1.key,$(bucket_tier 9000),tier-key=key"
vs_wait 60 cl_admin 1 tier backup >out 2>&1 || fail "no tier: $(cat out)"
mkdir c reader
vs_mount_client veristore:// "$T/c" supervise,identity=client-app.identity
survives c c.err client-app.identity other/client-app.identity
: >empty
survives c c.err client-app.identity empty

# A restart does not rely on the worker having noticed the new file.
vs_expect 0 '' veristore-admin cert --client renamed
for wrong in client-renamed.identity other/client-app.identity; do
	vs_wait 60 veristore-admin -s c health >out || fail "the client does not recover: $(cat out)"
	cp "$wrong" client-app.identity
	vs_expect 3 'would fail' veristore-admin -s c restart --timeout 5
	cp good client-app.identity
done
survives m1 d1/veristore.log node-1.key other/node-1.key
survives m1 d1/veristore.log key other/key

# A forced restart ends with the cause, and the worker goes on once that is removed.
mv key good
vs_expect 3 'cannot read the key file' veristore-admin -s d1 restart --force --timeout 5
mv good key
vs_expect 0 '' cp "$SELF" m1/file

# A read-only certificate counts only while it is installed.
cp ca.* cluster.members reader
vs_expect 0 '' veristore-admin cert --dir reader --read-only --client app
mv client-app.identity good
cp reader/client-app.identity .
crash c
vs_expect 0 file ls c
mv good client-app.identity
vs_wait 60 mkdir c/writable || fail "the mount stays read-only"
fusermount3 -u c
cl_stop 1
