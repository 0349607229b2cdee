#!/bin/bash
# The README's commands for three machines, and the manual's for remote administration.
# shellcheck disable=SC2029 # ssh is a function here
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
# shellcheck source=tests/mount/lib_cluster.sh
. "$SRC/tests/mount/lib_cluster.sh"
# shellcheck source=tests/mount/lib_manual.sh
. "$SRC/tests/mount/lib_manual.sh"

type_on() # HOST BLOCK: commands of the README that the reader types on that machine
{
	local commands
	commands=$(block ../README "$2") || fail "the README has no block $2"
	ssh "root@$1" "set -e; $commands" || fail "a command of $2 fails on $1"
}

mkdir "$T/pki" && cd "$T/pki" || exit 1
follow ../README certificates
follow ../README identities
for host in alpha beta gamma; do
	type_on $host machine
done
vs_expect 0 leader type_on alpha check
[ "$(cat "$T/m3/hello")" = hello ] || fail "no read with TLS"

vs_wait 60 cl_admin 1 health >"$T/out" || fail "$(tail -n1 "$T/out")"
follow tls admin
vs_expect 0 '' veristore-admin cert --client delta
follow tls revoke-file
vs_expect 3 revoked veristore-admin --identity admin-ann.identity cert --client delta
