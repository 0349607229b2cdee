#!/bin/bash
# A restore takes the bucket's newest backup, whoever has made it.  So health is good only if that
# is the store's own, also where the store can record nothing.
# test-suite: long, ci
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

restore() # STATUS
{
	rm -rf "$T/restored"
	vs_expect "$1" '' veristore-admin restore -o "tier-endpoint=http://$CL_IP:9000" s3://bucket/files "$T/restored"
}

manifests()
{
	find "$BUCKET/files/backups" -type f | sort
}

has_manifests() # COUNT
{
	[ "$(manifests | wc -l)" = "$1" ]
}

read_only_health() # STATUS TEXT
{
	vs_mount ro
	vs_expect "$1" "$2" vs_admin health
	vs_unmount
}

new_store() # NAME
{
	rm -rf "$BUCKET/files"
	DATA=$T/$1
	vs_mount "$TIER"
	head -c 100K /dev/urandom >"$MNT/file"
	vs_expect 0 '' vs_admin tier backup
}

stopped_member()
{
	cl_form 2 "$TIER"
	head -c 100K /dev/urandom >"$T/m1/file"
	vs_wait 60 cl_admin 1 tier backup >"$T/out" 2>&1 || fail "no tier: $(cat "$T/out")"
	cl_same 1 2
	cl_stop 1 2
	DATA=$T/d1
	read_only_health 0 read-only
	find "$BUCKET" -type f -path '*/metadata/*' -delete
	restore 3
	read_only_health 3 'metadata backups in the bucket'
	find "$BUCKET" -type f -path '*/packs/*' -delete
	read_only_health 3 'packs in the tier'
}

taken_over()
{
	new_store original
	vs_unmount
	restore 0
	DATA=$T/restored
	vs_mount
	vs_expect 0 '' vs_admin tier take-over
	vs_expect 0 '' vs_admin tier backup
	vs_unmount
	find "$BUCKET" -type f -path '*/metadata/*' -delete
	restore 3
	DATA=$T/original
	read_only_health 3 'uses them too'
}

# The manifest arrives after the crash, and is damaged later.
unrecorded()
{
	new_store crashed
	bucket_rules 9001 'PUT /backups/ hold'
	vs_admin tier backup >/dev/null 2>&1 &
	vs_wait 60 has_manifests 2 || fail "no second manifest"
	vs_kill
	printf XXXX | dd of="$(manifests | tail -n1)" bs=1 seek=20 conv=notrunc,fsync status=none
	restore 3
	bucket_rules 9001
	read_only_health 3 'has not recorded'
	bucket_rules 9001 'PUT /backups/ stall' 'DELETE /backups/ stall'
	vs_mount timeout=600
	vs_expect 3 '' vs_admin health
	vs_wait 60 eval 'vs_admin health | grep -q "has not recorded"' || fail "$(vs_admin health)"
	bucket_rules 9001
	vs_wait 60 vs_admin health >/dev/null || fail "$(vs_admin health)"
	restore 0
	vs_unmount
}

bucket_start
bucket_proxy 9001
TIER=$(bucket_tier 9001),segment=4M,chunk=64K,tier-backup=0
stopped_member
taken_over
unrecorded
