#!/bin/bash
# Outputs other than a plain path in a readable directory, and the time of an object.
. "$(dirname "$0")/lib.sh"
need setpriv

cd "$T" || exit 1
vs_mount segment=4M
echo content >mnt/file

(umask 077 && printf '%064d\n' 7 >key)
vs_expect 3 'key file' vs_admin --key key object get file ./key
grep -qx '0*7' key || fail "the key file was overwritten"

vs_expect 0 '' vs_admin object get file /dev/fd/3 3>copy
cmp copy mnt/file || fail "the descriptor did not get the object"

obeying_modes=()
[ "$(id -u)" != 0 ] || obeying_modes=(setpriv --bounding-set '-dac_override,-dac_read_search')
mkdir -m 300 inbox
vs_expect 0 '' "${obeying_modes[@]}" veristore-admin -s data backup inbox/backup
chmod 700 inbox
vs_expect 0 verified veristore-admin backup --verify inbox/backup

touch -d '1960-01-01 00:00:00.5' mnt/file
vs_expect 0 '1960-01-01 00:00:00' vs_admin object head file
vs_expect 0 '"modified_ns": -315619199500000000' vs_admin object head file --json
