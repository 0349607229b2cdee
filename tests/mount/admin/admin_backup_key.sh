#!/bin/bash
# Encrypted backups, and key files that are wrong, missing or about to be overwritten.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
need openssl zstd

admin()
{
	veristore-admin "$@"
}

cd "$T" || exit 1
openssl rand -hex 32 >old.key
openssl rand -hex 32 >new.key
cat new.key old.key >both.key
cut -c-40 old.key >short.key
cp old.key old.copy

vs_expect 1 'line 1 is too short' admin --key short.key backup --list none
grep -qf short.key "$T/out" && fail "the message quotes the key"
vs_expect 1 'cannot read the key file' admin --key missing.key backup --list none
vs_expect 1 'line 1 is too short' veristore "$DATA" "$MNT" -o tier-key=short.key
vs_expect 1 'is the key file' veristore "$DATA" "$MNT" -o tier-key=old.key,log=old.key
[ ! -e "$DATA" ] || fail "a refused start made a store"
vs_expect 1 'needs tier=' veristore "$DATA" "$MNT" -o tier-key=old.key
vs_expect 1 'needs tier=' veristore "$T/missing" "$MNT" -o tier-key=old.key
[ ! -e "$T/missing" ] || fail "a refused start has made a store"

vs_mount segment=4M
head -c 300K /dev/urandom >"$MNT/secret-name"
vs_expect 3 'is a key file' vs_admin backup --key both.key old.key
cmp old.key old.copy || fail "the key file was changed"
vs_expect 0 '' veristore-admin cert --dir certs --cluster 1@localhost:7000
cp -a certs certs.copy
for file in ca.key node-1.identity; do
	vs_expect 3 'is a key file' vs_admin backup "certs/$file"
done
diff -r certs certs.copy || fail "a private key was changed"
vs_expect 0 '' vs_admin backup plain
vs_expect 0 '' vs_admin backup --key old.key full
seq 50000 >"$MNT/later"
vs_expect 3 'full is encrypted' vs_admin backup --since full second
[ ! -e second ] || fail "a refused backup left a file"
vs_admin backup --key both.key --since full - >second || fail "no incremental backup"
vs_expect 3 'would overwrite' vs_admin backup --key new.key --since second full
vs_expect 0 '' vs_admin backup --key new.key --since plain mixed
zstd -dc plain | grep -qa secret-name || fail "the name is not found in a plain backup"
{ cat full && zstd -dc full; } 2>/dev/null | grep -qa secret-name && fail "the name is readable"

for key in '' --key=new.key; do
	vs_expect 3 'full is encrypted' admin $key backup --list full
	vs_expect 3 'full is encrypted' admin $key backup --verify full second
	vs_expect 3 'full is encrypted' admin $key restore full second restored
	[ ! -e restored ] || fail "a refused restore made a directory"
done
vs_expect 0 secret-name admin backup --list --key old.key full
vs_expect 0 'can be restored' admin backup --verify --key both.key second full
vs_expect 0 'plain is not encrypted' admin backup --verify --key new.key plain mixed
admin restore --key both.key - full restored < <(cat second) >/dev/null || fail "no restore"
for file in secret-name later; do
	admin -s restored object get $file - | cmp - "$MNT/$file" || fail "$file differs"
done

head -c $((48 + 2 * 65552)) full >shorter
{ cat full && echo; } >longer
{ head -c 48 full && tail -c +$((48 + 65552 + 1)) full; } >gap
for file in shorter longer gap; do
	vs_expect 3 damaged admin backup --verify --key old.key $file
	vs_expect 3 damaged admin restore --key old.key $file "from-$file"
done

fixture=$SRC/tests/fixtures/encrypted
vs_expect 0 '' admin restore --key "$fixture/test.key" "$fixture/backup-1" from-fixture
admin -s from-fixture object get numbers - | cmp - <(seq 3000) || fail "the fixture differs"
