# What every command of veristore-admin must stand: no daemon, a hung one, one of
# another version, a store in use, no permission, no room, a closed pipe, Ctrl-C,
# a thousand at once.
# test-suite: long
# test-schedule: alone (a thousand processes would starve the heartbeats of other tests)
. "$(dirname "$0")/../lib.sh"
need python3 setpriv

A=veristore-admin
echo text >"$T/file"

# Commands with their words; what only a daemon can answer, then what needs none.
about_daemon='status
health
top --count 1
metrics
snapshot
gc
scrub'
direct='kv put x 1
kv get x
kv scan
kv size
kv flush
bucket create b
bucket list
object put b/f FILE
object get b/f
object head b/f
object list b
object delete b/f
bucket delete b'

# each LIST STATUS TEXT OPTIONS...: every command of the list ends so and says that
each()
{
	local list=$1 want=$2 text=$3 words rc
	shift 3
	while read -r words; do
		# shellcheck disable=SC2086
		timeout 100 $A "$@" ${words/FILE/$T/file} >"$T/out" 2>&1 </dev/null
		rc=$?
		[ $rc = "$want" ] || fail "status $rc instead of $want: $words ($(cat "$T/out"))"
		[ -z "$text" ] || grep -qF -- "$text" "$T/out" || fail "\"$text\" is not in: $(cat "$T/out") ($words)"
	done <<<"$list"
}
both=$about_daemon$'\n'$direct
# of each way to ask one, where every command would only wait
few='status
kv get x
object put b/f FILE
object list'

# --- it works; then without a daemon what needs none does, too
vs_mount
each "$both" 0 '' -s "$DATA"
vs_unmount
each "$about_daemon" 2 "no daemon runs on $DATA" -s "$DATA"
each "$direct" 0 '' -s "$DATA"
each "$both" 2 'no such file' -s "$T/nowhere"

# --- somebody holds the store without being a daemon
exec 7<"$DATA/lock"
flock 7
each "${few#*$'\n'}" 2 "$DATA is in use by another process" --timeout 1 -s "$DATA"
exec 7<&-

# --- a daemon that hangs
vs_mount
kill -STOP "$(vs_pid)"
each "$few" 2 'does not answer within 1 s' --timeout 1 -s "$DATA"
kill -CONT "$(vs_pid)"

# --- not permitted
if [ "$(id -u)" = 0 ]; then
	chmod 755 "$T" "$DATA"
	mkdir "$T/bin" && cp "$VS_BIN/veristore-admin" "$T/bin/" && chmod 755 "$T/bin"
	A="setpriv --reuid 65534 --regid 65534 --clear-groups $T/bin/veristore-admin"
	each "$both" 2 'ermission denied' -s "$DATA"
	A=veristore-admin
fi

# --- a reader that goes away
while read -r words; do
	# shellcheck disable=SC2086
	timeout 100 $A -s "$DATA" ${words/FILE/$T/file} 2>/dev/null </dev/null | true
	rc=${PIPESTATUS[0]}
	[ "$rc" -lt 124 ] || [ "$rc" = 141 ] || fail "closed pipe: status $rc: $words"
done <<<"$both"

# --- a thousand at once
seq 1000 | xargs -P 1000 -I{} $A -s "$DATA" --timeout 200 kv put 'many{}' '{}' >"$T/out" 2>&1 ||
	fail "one of a thousand: $(grep -v '^OK$' "$T/out" | head -n 5)"
[ "$($A -s "$DATA" kv scan many | wc -l)" = 1000 ] || fail "not all of a thousand"

# --- Ctrl-C
started() # PID: it has connected, printed something or finished
{
	vs_gone "$1" || { [ "/proc/$1/exe" -ef "$VS_BIN/$A" ] &&
		{ [ -s "$T/out" ] || find "/proc/$1/fd" -lname 'socket:*' | grep -q .; }; }
}
for words in 'kv bench 1000000' scrub 'top --count 100000' 'status --watch'; do
	# shellcheck disable=SC2086
	$A -s "$DATA" $words >"$T/out" 2>&1 </dev/null &
	client=$!
	vs_wait 60 started "$client" || fail "$words does not start"
	kill -INT "$client" 2>/dev/null
	vs_wait 60 vs_gone "$client" || fail "Ctrl-C does not end $words"
	wait "$client"
done
vs_wait 60 sh -c "[ \"\$($A -s '$DATA' kv size)\" = 1001 ]" || fail "an interrupted BENCH leaves keys"
vs_scrub_clean
vs_unmount

# --- a daemon of another version
rm -f "$DATA/admin.sock"
python3 - "$DATA" <<'END' &
import os, socket, sys
os.chdir(sys.argv[1])
s = socket.socket(socket.AF_UNIX)
s.bind('admin.sock')
s.listen(100)
while True:
    c = s.accept()[0]
    c.recv(100000)
    c.sendall(b'VSAD\x09\0\3\0\0\0\0\0')
    c.close()
END
vs_wait 60 test -S "$DATA/admin.sock" || fail "no socket"
each "$both" 2 'speaks protocol version 9' -s "$DATA"
kill %%
wait
