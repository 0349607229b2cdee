#!/bin/bash
# A detach outlasts the tier options of a running mount: in a new worker, and after a rebuild.
# test-schedule: slow
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_bucket.sh"

has_no_tier() # ADMIN...
{
	"$@" tier status | grep -q 'no tier'
}

detach() # ADMIN...
{
	vs_wait 60 "$@" tier backup >/dev/null 2>&1 || fail "no tier is attached"
	vs_expect 0 detached "$@" tier detach
}

# The backup keeps a detached tier from ending by itself.
release() # ADMIN...
{
	vs_expect 0 detached "$@" tier status
	vs_expect 0 '' "$@" tier drop-backups
	vs_wait 120 has_no_tier "$@" || fail "the tier stays"
}

bucket_start
TIER=$(bucket_tier 9000),tier-grace=1,tier-backup=0,segment=4M
vs_mount "$TIER,supervise"
detach vs_admin
vs_expect 0 '' vs_admin restart
release vs_admin
vs_expect 0 '' vs_admin restart
vs_expect 0 'no tier' vs_admin tier status
vs_expect 0 healthy vs_admin health
vs_unmount

# A new start attaches.  The key of a detached tier does not keep a new worker waiting.
(umask 077 && printf '%064d\n' 7 >"$T/key")
vs_mount "$TIER,tier-key=$T/key"
vs_expect 0 active vs_admin tier status
vs_unmount
vs_mount "tier-key=$T/key,supervise"
detach vs_admin
vs_expect 0 '' vs_admin restart --timeout 60
rm "$T/key"
vs_expect 0 '' vs_admin restart --timeout 60
release vs_admin
vs_expect 0 '' vs_admin restart --timeout 60
vs_expect 0 'no tier' vs_admin tier status
vs_unmount

cl_form 3 "$TIER"
detach cl_admin 1
release cl_admin 1
vs_expect 0 '' cl_admin 3 rebuild
vs_expect 0 '' cl_admin 3 --timeout 120 kv put name value
vs_wait 60 cl_admin 3 health >/dev/null || fail "$(cl_admin 3 health)"
vs_expect 0 'no tier' cl_admin 3 tier status
