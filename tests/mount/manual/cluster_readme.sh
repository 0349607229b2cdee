# "Three nodes" of the tutorial; then the README's commands for three machines, with local
# addresses and paths.
SECTION='Three nodes'
MIN_COMMANDS=10
# another test may be at the same ports
EDIT="s/@127.0.0.1/@127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).9/g"
. "$(dirname "$0")/readme.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# block NAME: the lines of the README behind the mark <!-- NAME -->
block()
{
	awk -v mark="<!-- $1 -->" '
	$0 == mark {on = 1; next}
	on && /^    / {print substr($0, 5); seen = 1; next}
	on && seen {exit}' "$SRC/README.md"
}

mkdir "$T/tls" && cd "$T/tls" || exit 1
block certificates |
	sed "s/alpha:7000/$(cl_addr 1)/; s/beta:7000/$(cl_addr 2)/; s/gamma:7000/$(cl_addr 3)/" >"$T/certificates.sh"
[ -s "$T/certificates.sh" ] || fail "no certificates in the README"
sh -e "$T/certificates.sh" >"$T/out" 2>&1 || fail "certificates: $(cat "$T/out")"
for n in 1 2 3; do
	block machine | sed "s|/etc/veristore/identity|$T/tls/node-$n.identity|
		s|/srv/veristore|$T/d$n|; s|/mnt/files|$T/t$n|" >"$T/start.sh"
	grep -q identity= "$T/start.sh" || fail "no command for machine $n"
	sh -e "$T/start.sh" >"$T/out" 2>&1 || fail "machine $n: $(cat "$T/out")"
done
block check | sed "s|/mnt/files|$T/t1|" >"$T/check.sh"
vs_expect 0 leader sh -e "$T/check.sh"
[ "$(cat "$T/t3/hello")" = hello ] || fail "no read with TLS"
exit 0
