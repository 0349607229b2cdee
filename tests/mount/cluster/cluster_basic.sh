# Three nodes: what is written through one mount is there on all, a killed
# leader is replaced and comes back, a minority accepts nothing, status says so.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"

# sees ID FILE TEXT: file has that text on node ID's mount
sees()
{
	[ "$(timeout 60 cat "$T/m$1/$2" 2>/dev/null)" = "$3" ]
}

all_see()
{
	local i
	for i in 1 2 3; do
		vs_wait 60 sees "$i" "$1" "$2" || fail "node $i does not show $1"
	done
}

cl_form 3
leader=$(cl_leader)
for i in 1 2 3; do
	echo "from $i" >"$T/m$i/file$i" || fail "node $i does not write"
	all_see "file$i" "from $i"
done
mkdir "$T/m1/dir" && cp "$SRC/README.md" "$T/m2/dir/" || fail "a directory made elsewhere"
vs_wait 60 cmp -s "$SRC/README.md" "$T/m3/dir/README.md" || fail "the copy differs on node 3"
cl_admin "$leader" status >"$T/out" || fail "not healthy: $(cat "$T/out")"
grep -q "^  $leader  *leader " "$T/out" || fail "status does not show who leads: $(cat "$T/out")"

# --- a scrub verifies every node; what one disk damaged comes from another
seq -f "line %.0f of a file" 20000 >"$T/m$leader/lines"
vs_wait 60 cmp -s "$T/m$leader/lines" "$T/m2/lines" || fail "the file differs on node 2"
place=$(grep -abo 'line 10000 of' "$T"/d2/log/* | head -n1)
file=${place%%:*} place=${place#*:}
printf X | dd of="$file" bs=1 seek="${place%%:*}" conv=notrunc 2>/dev/null
cl_admin "$leader" --timeout 100 scrub >"$T/out" || fail "scrub: $(cat "$T/out")"
grep -q '^node 2: 0 errors, 1 replaced' "$T/out" || fail "node 2 did not repair it: $(cat "$T/out")"
grep -q '^node 3: 0 errors, 0 replaced' "$T/out" || fail "node 3 was not verified: $(cat "$T/out")"

# --- the leader dies: the others go on, under another one
cl_kill "$leader"
other=$((leader % 3 + 1))
third=$((other % 3 + 1))
echo after >"$T/m$other/after" || fail "no write after the leader died"
vs_wait 60 sees "$third" after after || fail "node $third does not show what came after"
new=$(cl_leader)
[ "$new" != "$leader" ] || fail "the dead node still leads"
degraded()
{
	cl_admin "$other" status 2>&1 | grep -q "node $leader .* is unreachable"
}
vs_wait 60 degraded || fail "status does not miss node $leader"

# --- it comes back and catches up
cl_start "$leader"
all_see after after
cl_same 1 2 3

# --- leadership is handed over on request
cl_admin "$leader" transfer-leader "$leader" >/dev/null || fail "transfer-leader"
[ "$(cl_leader)" = "$leader" ] || fail "node $leader does not lead"

# --- alone a node accepts nothing
cl_kill "$other"
cl_kill "$third"
cl_kill "$leader"
cl_start "$leader" timeout=2
if (echo lost >"$T/m$leader/minority") 2>/dev/null; then
	fail "a node alone accepts a write"
fi
cl_start "$other"
cl_start "$third"
all_see after after
exit 0
