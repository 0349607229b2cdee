#!/bin/bash
# Right after a start, health is good only if the bucket can be restored with the node's options.
# test-suite: long
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need openssl

restores() # [OPTIONS]
{
	rm -rf "$T/restored"
	vs_expect 0 '' veristore-admin restore -o "tier-endpoint=http://$CL_IP:9000${1:+,$1}" s3://bucket/files "$T/restored"
}

bucket_start
bucket_proxy 9001
vs_mount "$(bucket_tier 9001),segment=1M,chunk=64K"
head -c 100K /dev/urandom >"$MNT/file"
vs_expect 0 '' vs_admin tier backup

# The tier is being encrypted, and its packs are not rewritten yet.
vs_unmount
(umask 077 && openssl rand -hex 32 >"$T/key")
KEY=tier-key=$T/key
rm "$DATA/lock" # health does not miss it, so no start may
bucket_rules 9001 'PUT /packs/ stall'
vs_mount "$KEY,timeout=600"
vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
restores "$KEY"
bucket_rules 9001
vs_wait 60 eval 'vs_admin tier status --json | grep -q "tier_rotating\": 0"' || fail "the packs stay plain"

# Objects were lost while the node was stopped, and the bucket is slow to show that.
for folder in backups metadata packs; do
	vs_unmount
	find "$BUCKET" -type f -path "*/$folder/*" -delete
	bucket_rules 9001 "GET $folder stall"
	vs_mount "$KEY,timeout=600"
	vs_expect 3 'not been checked' vs_admin health
	bucket_rules 9001
	vs_wait 60 vs_admin health >/dev/null || fail "$folder: $(vs_admin health)"
	restores "$KEY"
done

# The packs are listed, but cannot be read.
vs_unmount
bucket_rules 9001 'GET /packs/0 stall'
vs_mount "$KEY,timeout=600"
vs_expect 3 bucket vs_admin health
