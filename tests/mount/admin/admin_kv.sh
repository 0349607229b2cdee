# veristore-admin kv: by arguments, by pipe, on a running daemon and on a store
# that none holds; binary values; batches of fsyncs; what was flushed is there
# after kill -9.
. "$(dirname "$0")/../lib.sh"

# says STATUS OUTPUT ARGS...: the shell's whole output on stdout
says()
{
	local want=$1 text=$2 rc got
	shift 2
	got=$(timeout 100 veristore-admin -s "$DATA" kv "$@" 2>"$T/kv.err" </dev/null)
	rc=$?
	[ $rc = "$want" ] || fail "status $rc instead of $want: kv $* ($got $(cat "$T/kv.err"))"
	[ "$got" = "$text" ] || fail "kv $*: \"$got\" instead of \"$text\""
}

# number NAME FILE: of a JSON object
number()
{
	sed -n "s/^ *\"$1\": \([0-9]*\).*/\1/p" "$2"
}

session()
{
	says 0 OK put x 100
	says 0 100 get x
	says 0 OK PUT y '200 and more'
	says 0 '200 and more' GET y
	says 0 OK put 'k\x00\xff' 'a\x00\n\\b'
	says 0 'a\x00\x0a\\b' get 'k\x00\xff'
	says 0 OK put empty ''
	says 0 '' get empty
	says 0 '{"key": "x", "value": "100"}' --json get x
	says 0 4 size
	says 0 'empty ""
k\x00\xff a\x00\x0a\\b
x 100
y "200 and more"' scan
	says 0 'x 100' scan x
	says 0 'empty ""' scan '' 1
	says 0 OK del empty
	says 4 '' del empty
	says 4 '' get empty
	grep -q 'no such key: empty' "$T/kv.err" || fail "no reason: $(cat "$T/kv.err")"
	says 1 '' put x
	says 1 '' frob
	says 1 '' put x 'bad\escape'
	says 0 OK flush
	says 0 OK del 'k\x00\xff'
}

# --- on a store that nobody holds, then on a daemon: the same
vs_mount
vs_unmount
session
says 0 2 size
vs_mount
says 0 100 get x
says 0 OK del x
says 0 OK del y
session
[ -z "$(ls -A "$MNT")" ] || fail "keys touch files"

# --- a pipe: exit status of the first failure, lines go on behind it
printf 'PUT a 1\nget nothing\n\n  GET a  \nSIZE\nEXIT\nput never 1\n' |
	vs_admin kv >"$T/out" 2>/dev/null
[ "${PIPESTATUS[1]}" = 4 ] || fail "status of a pipe"
[ "$(cat "$T/out")" = "OK
1
3" ] || fail "a pipe says: $(cat "$T/out")"

# --- large values, more keys than one answer holds
head -c 60000 /dev/zero | tr '\0' v >"$T/big"
{ printf 'put big '; cat "$T/big"; echo; for i in $(seq 1000 1349); do echo "put many$i $i"; done; } |
	vs_admin kv >"$T/out" || fail "many puts: $(tail -n 3 "$T/out")"
[ "$(vs_admin kv get big)" = "$(cat "$T/big")" ] || fail "a large value"
[ "$(vs_admin kv scan many | wc -l)" = 350 ] || fail "scan of many"
[ "$(vs_admin kv scan many 250 | tail -n 1)" = "many1249 1249" ] || fail "scan with a limit"
vs_admin gc >/dev/null || fail gc
[ "$(vs_admin kv get big)" = "$(cat "$T/big")" ] || fail "gc took a value"
vs_admin kv put big "$(head -c 70000 "$T/big" "$T/big" 2>/dev/null | head -c 70000 | tr -cd v)" \
	2>/dev/null && fail "too large a value"

# --- BENCH: batches share fsyncs, and nothing stays behind
keys=$(vs_admin kv size)
printf 'SETBATCH 1\nBENCH 2000\n' | vs_admin kv --json >"$T/one" || fail "BENCH"
printf 'SETBATCH 10\nBENCH 2000 5000 4\n' | vs_admin kv --json >"$T/ten" || fail "BENCH"
[ "$(number fsyncs "$T/one")" -gt 1000 ] || fail "puts are not durable: $(cat "$T/one")"
[ "$(number fsyncs "$T/ten")" -lt "$(number fsyncs "$T/one")" ] || fail "SETBATCH has no effect"
[ "$(number p99_ns "$T/ten")" -ge "$(number p50_ns "$T/ten")" ] || fail "quantiles"
[ "$(vs_admin kv size)" = "$keys" ] || fail "BENCH left keys"

# --- the worst moment
printf 'SETBATCH 5\nPUT x 100\nPUT y 200\nFLUSH\n' | vs_admin kv >/dev/null || fail "puts"
vs_kill
says 0 100 get x
vs_mount
says 0 100 get x
says 0 200 get y

# --- nobody there, in use, not permitted
vs_scrub_clean
vs_unmount
says 2 '' -s "$T" get x
