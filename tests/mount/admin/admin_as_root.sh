#!/bin/bash
# What root adds to a user's store belongs to that user, but a user's directory alone gives nothing away.
. "$(dirname "$0")/../lib.sh"
[ "$(id -u)" = 0 ] || skip "only root can give files away"

mkdir "$DATA" && chown 65534:65534 "$DATA"
vs_mount segment=1M,chunk=64K
mkdir "$MNT/bucket"
vs_unmount
[ -z "$(find "$DATA" -mindepth 1 ! -user root)" ] || fail "root's store was given away"

chown -R 65534:65534 "$DATA"
before=$(find "$DATA/log" | wc -l)
head -c 20M /dev/urandom >"$T/file"
vs_expect 0 '' vs_admin object put bucket/key "$T/file"
[ "$(find "$DATA/log" | wc -l)" -gt "$before" ] || fail "no file was added"
foreign=$(find "$DATA" ! -user 65534 -o ! -group 65534)
[ -z "$foreign" ] || fail "the owner cannot use $foreign"
