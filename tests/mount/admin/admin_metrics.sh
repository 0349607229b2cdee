# What an operator looks at: status, health, top, metrics (accepted by promtool),
# the slowest operations, the daemon's own scrub, and what systemd is told.
. "$(dirname "$0")/../lib.sh"
need promtool python3

json() # FIELD: of the status
{
	vs_admin status --json | sed -n "s/^ *\"$1\": \"\{0,1\}\([^\",]*\).*/\1/p"
}

health() # STATUS TEXT
{
	vs_admin health >"$T/health" 2>/dev/null
	[ $? = "$1" ] || fail "health: status instead of $1: $(cat "$T/health")"
	[ "$(cat "$T/health")" = "$2" ] || fail "health: $(cat "$T/health")"
}

scrubbed()
{
	[ "$(json scrub_finished_s)" -gt 0 ]
}

# --- it scrubs by itself, and operations are counted by kind
vs_mount scrub=1
for i in $(seq 20); do
	echo "$i" >"$MNT/f$i"
	cat "$MNT/f$i" >/dev/null
done
mkdir "$MNT/d" && rmdir "$MNT/d" && mv "$MNT/f1" "$MNT/g" && ls -l "$MNT" >/dev/null
vs_wait 60 scrubbed || fail "no scrub by the daemon"
vs_wait 60 grep -q ' info store VS2007 scrub found nothing wrong' "$DATA/veristore.log" ||
	fail "scrub is not in the log"
health 0 healthy
vs_admin status | grep -q '^  slowest      [a-z]* .*, inode [0-9]*, .* ago$' || fail "no slowest operation"

# --- metrics
vs_admin metrics >"$T/metrics" || fail "metrics"
promtool check metrics <"$T/metrics" >"$T/out" 2>&1 || fail "promtool: $(cat "$T/out")"
[ ! -s "$T/out" ] || fail "promtool: $(cat "$T/out")"
metric() # NAME
{
	grep -v '^#' "$T/metrics" | grep -F "veristore_$1 " | sed 's/.* //'
}
[ "$(metric 'state{state="healthy"}')" = 1 ] || fail "state"
[ "$(metric 'operation_duration_seconds_count{operation="create"}')" = 20 ] || fail "creates are not counted"
[ "$(metric 'operation_duration_seconds_count{operation="rename"}')" = 1 ] || fail "renames are not counted"
[ "$(metric 'operation_duration_seconds_count{operation="close"}')" -ge 20 ] || fail "closes are not counted"
[ "$(metric 'operation_duration_seconds_bucket{operation="create",le="+Inf"}')" = 20 ] || fail "buckets"
[ "$(metric inodes)" -ge 20 ] || fail "inodes"

# --- top: what happens now
(while [ ! -e "$T/enough" ]; do : >"$MNT/busy"; done) &
busy=$!
vs_admin top --count 2 >"$T/top" || fail "top"
: >"$T/enough"
wait "$busy"
[ "$(grep -c '^all ' "$T/top")" = 2 ] || fail "top --count: $(cat "$T/top")"
grep -q '^close  *[1-9]' "$T/top" || fail "top sees no closes: $(cat "$T/top")"
vs_admin top --count 1 --json | grep -q '^{.*"seconds": [0-9.]*}$' || fail "top --json"

# --- watch goes on until its reader leaves, or Ctrl-C
vs_admin status --watch 2>/dev/null | head -n 30 >"$T/out"
[ "$(grep -c '^healthy' "$T/out")" -ge 1 ] || fail "watch: $(cat "$T/out")"

# --- read-only as wanted is no alarm; no daemon is
vs_unmount
vs_mount ro
health 0 "read-only: it was mounted with -o ro"
vs_unmount
health 2 "unavailable  $DATA"
vs_admin status --json 2>/dev/null | grep -q '"state": "unavailable"' || fail "status without a daemon"

# --- systemd hears when it is ready and when it ends
python3 - "$T/notify" >"$T/said" <<'END' &
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
s.settimeout(100)
for i in range(2):
    print(s.recv(1000).decode(), flush=True)
END
manager=$!
vs_wait 60 test -S "$T/notify" || fail "no socket"
NOTIFY_SOCKET=$T/notify vs_mount_fg
vs_wait 60 grep -q '^READY=1$' "$T/said" || fail "systemd was not told that it is ready"
vs_unmount
wait "$manager" || fail "systemd was not told that it stops"
[ "$(tail -n 1 "$T/said")" = STOPPING=1 ] || fail "systemd: $(cat "$T/said")"
