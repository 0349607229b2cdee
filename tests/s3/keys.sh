#!/bin/bash
# An encrypted tier against a real S3 server: wrong keys, repair, and a cluster that gets a key.
. "$(dirname "$0")/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
s3_start
TIER=$(tier_options single)
cd "$T" || exit 1
openssl rand -hex 32 >old.key
openssl rand -hex 32 >new.key
cat new.key old.key >both.key
{ stream noise 1 && echo the-secret-content && stream noise 1; } >secret
seq -f 'line %g of some text' 200000 >text

fetch() # PREFIX DIR; a pack may be deleted between the listing and its download
{
	vs_wait 120 s3 sync "s3:bucket/$1" "$2" || fail "cannot download the bucket"
}
hides_all() # PREFIX
{
	fetch "$1" objects
	! grep -rqa -e the-secret -e 'of some text' objects
}
put_files() # DIR
{
	{ cp secret "$1/the-secret-name" && cp text "$1/text"; } || fail "cannot write to $1"
}
holds_files() # DIR
{
	{ cmp secret "$1/the-secret-name" && cmp text "$1/text"; } || fail "the files in $1 differ"
}
field() # NODE NAME
{
	cl_admin "$1" tier status --json | jq -r ".tier_$2"
}
has_new_key() # NODE OLD_ID
{
	cl_admin "$1" tier status --json |
		jq -e --arg old "$2" '(.tier_key_id // $old) != $old and .tier_stale_packs == 0' >/dev/null
}
waits_for_keys() # NODE
{
	field "$1" error | grep -q 'same tier-key='
}

step one node
vs_mount "$TIER,tier-key=old.key"
put_files "$MNT"
vs_expect 0 evicted vs_admin tier evict /
[ "$(tier_number stored_bytes)" -lt $(($(tier_number data_bytes) / 2)) ] || fail "not compressed"
key_id=$(tier_number key_id)
vs_admin status --json >report
vs_unmount
hides_all single || fail "the bucket is readable"

step a wrong or missing key
cp -r objects before
vs_expect 1 "key $key_id, but no key file" veristore "$DATA" "$MNT" -o "$TIER"
vs_expect 1 "key $key_id, which is not in" veristore "$DATA" "$MNT" -o tier-key=new.key
for key in '' --key=new.key; do
	vs_expect 3 "encrypted with key $key_id" veristore-admin $key fsck --repair "$DATA"
	vs_expect 3 "encrypted with key $key_id" veristore-admin $key repair "$DATA" repaired
	vs_expect 3 "encrypted with key $key_id" vs_admin $key backup backup
	vs_expect 3 'key is missing or wrong' vs_admin $key object get text copy
done
if [ -e repaired ] || [ -e backup ] || [ -e copy ]; then
	fail "a refused command left a file"
fi
vs_mount ro
! cat "$MNT/text" >/dev/null 2>&1 || fail "evicted data was read without the key"
vs_expect 3 'no key file was given' vs_admin scrub
[ "$(tier_number damaged_chunks)" = 0 ] || fail "a missing key counts as damage"
vs_unmount
fetch single objects
diff -r before objects || fail "the bucket was changed"

step the right key
vs_expect 0 clean veristore-admin fsck --key old.key "$DATA"
vs_expect 0 '' vs_admin backup --key both.key backup
vs_expect 0 'can be restored' veristore-admin backup --verify --key new.key backup
vs_expect 0 take-over veristore-admin repair --key old.key "$DATA" repaired
vs_mount tier-key=old.key
holds_files "$MNT"
vs_scrub_clean
vs_unmount

step a cluster gets a key
CL_OPTIONS+=,$(tier_options cluster),tier-backup=0 # a metadata backup would keep the plain packs
cl_form 3
put_files m1
for node in 1 2 3; do
	vs_wait 120 cmp -s secret "m$node/the-secret-name" || fail "node $node lacks the file"
	vs_expect 0 evicted cl_admin $node tier evict /
done
! hides_all cluster || fail "the search does not find plain content"
for node in 1 2 3; do
	cl_stop $node
	cl_start $node tier-key=old.key
	[ $node != 1 ] || vs_wait 120 waits_for_keys 2 || fail "node 2: $(field 2 error)"
done
vs_wait 120 has_new_key 1 none || fail "the packs are not encrypted: $(field 1 error)"
vs_wait 120 hides_all cluster || fail "plain packs remain"

step rotation
for node in 1 2 3; do
	cl_stop $node
	cl_start $node tier-key=both.key
done
vs_wait 120 has_new_key 3 "$key_id" || fail "the key does not change: $(field 3 error)"
cl_stop 3
cl_refused 3 "node=3,cluster=$CL_MEMBERS,tier-key=old.key" 'not in the key file'
cl_start 3 tier-key=new.key
holds_files m3

step a leader without the key hands over
cl_join 4 timeout=8
cl_voters 1 4
vs_wait 120 cl_admin 1 transfer-leader 4 >/dev/null || fail "node 4 does not become the leader"
vs_wait 120 grep -q 'now leads' d4/veristore.log || fail "node 4 does not hand over"
field 4 error | grep -q 'no key file was given' || fail "node 4: $(field 4 error)"
vs_wait 120 cp secret m4/late || fail "cannot write on node 4"
vs_wait 120 cl_admin 1 tier flush >/dev/null || fail "no upload: $(field 1 error)"
hides_all cluster || fail "the node without a key uploaded plaintext"
cl_stop 1 2 3 4
! grep -rqaf both.key "$DATA" d? report objects || fail "a key was written out"
step passed
