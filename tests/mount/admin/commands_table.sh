#!/bin/bash
# Every command that deletes, overwrites, revokes or grants, apart from those for the members,
# clients and certificates of a cluster.  Each row must hold in four situations:
#
#   repeated       the second run has the given status, and changes nothing more
#   interrupted    a crash at the first sync leaves the old state or the new one, and a repeat the new
#   near miss      with a slightly wrong name or option, it has the given status and changes nothing
#   wrong node     it fails and changes nothing on a read-only mount, a client and a stopped standby
#
# test-suite: long
# shellcheck disable=SC2317 # conditions are called by vs_wait
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/mount/lib_bucket.sh"
need jq strace
[ "$(id -u)" = 0 ] || skip "attaching to a daemon needs root"
cd "$T" || exit 1

# What it changes | command | status of the repeat | near misses, each with its status
# Commands that change `files` only read the store, so they may work on any node.
cat >rows <<END
store|snapshot create tuesday|3|3 snapshot create monday;4 snapshot create cj@tuesday;1 snapshot create @tuesday;1 snapshot tuesday
store|snapshot create ci@tuesday|3|1 snapshot create ci@;1 snapshot create ci@tuesday --volume web;3 snapshot create ci@x@y
store|snapshot delete monday|4|4 snapshot delete Monday;4 snapshot delete web@monday;1 snapshot delete monday --volume=
store|snapshot delete ci@friday|4|4 snapshot delete friday;4 snapshot delete ci@monday;1 snapshot delete friday --volume web --volume ci
store|snapshot restore monday docs|0|4 snapshot restore monday doc;3 snapshot restore monday docs/..;4 snapshot restore mon docs
store|snapshot restore monday /|0|3 snapshot restore monday '';1 snapshot restore @monday /;0 snapshot restore monday / --dry-run
store|snapshot restore ci@friday /|0|4 snapshot restore web@friday /;4 snapshot restore ci@friday /web;4 snapshot restore ci@monday /
store|snapshot schedule --volume web --none|0|4 snapshot schedule --volume we --none;1 snapshot schedule --none;1 snapshot schedule --daily 1M
store|volume create db --size 1G --from ci|0|4 volume create db --size 1G --from c;3 volume create docs --size 1G;3 volume create ci --size 2G
store|volume resize web --size 2G|0|4 volume resize we --size 2G;1 volume resize web --size 2;1 volume resize web --size 2G --size 3G
store|volume delete web --yes|4|4 volume delete Web --yes;4 volume delete docs --yes;1 volume delete web@monday --yes;1 volume delete web;3 volume delete ci --yes
store|object put docs/note $T/secret|0|4 object put doc/note $T/secret;3 object put docs $T/secret;3 object put docs/note $T/missing
store|object delete docs/note|4|4 object delete docs/not;3 object delete docs;1 object delete docs/note --prefix old
store|bucket create photos|0|3 bucket create docs/note;4 bucket create doc/photos
store|bucket delete empty|4|3 bucket delete docs;3 bucket delete web;3 bucket delete docs/note;4 bucket delete empt
store|key create new --user 1000 --volume ci|0|4 key create new --user 1000 --volume c;1 key create new --user 1000 --volume=;1 key create new --user 1000 --prefix=;3 key create app --user 0
store|key import new AKIANEW --user 1000|0|3 key import app AKIANEW --user 1000;3 key import new AKIAAPP --user 1000
store|key delete app|4|4 key delete App;1 key delete app --volume ci;3 key delete AKIATWO
store|key delete AKIAAPP|4|4 key delete AKIAAP
store|kv PUT colour blue|0|1 kv PUT colour light blue
store|kv DEL colour|4|4 kv DEL color;1 kv DEL colour red
store|gc|0|1 gc web
store|backup schedule --off|0|1 backup schedule --off --daily 1;1 backup schedule --every 1M --keep 12
store|restore $T/monday.vsb --path docs --force|0|4 restore $T/monday.vsb --path doc --force;3 restore $T/monday.vsb --path docs
files|object get docs/note target/note|0|4 object get docs/not target/kept;3 object get docs/note $T/data/super
files|backup target/new.vsb|3|3 backup target/kept;4 backup --force --snapshot ci@friday target/kept;3 backup --force $T/data/super
files|restore $T/monday.vsb target/store|3|3 restore $T/monday.vsb target;3 restore $T/monday.vsb $T/data
files|repair $T/template target/store|3|3 repair $T/template target;3 repair $T/template $T/template
END

# Without the times and ids that differ between two runs, and without what a restore has replaced.
state()
{
	(cd "$MNT" && find . -name "${LEFTOVERS:-none}" -prune -o -printf '%p %y %m\n' -type f -exec cat {} \; | sort)
	{
		vs_admin snapshot list --json
		vs_admin snapshot list --volumes --json
		vs_admin snapshot schedule --volume web --json
		vs_admin volume list --json
		vs_admin key list --json
		vs_admin backup schedule --json
		vs_admin kv SCAN --json
	} 2>/dev/null | jq -c '.. | objects | select(.state == null or .state == "ready") |
		select((.name // "") | startswith(".clone-") | not) |
		[.name, .volume, .size_bytes, .uid, .inherited, .place, .value] | select(any)'
	cat target/kept target/note 2>/dev/null
	[ ! -e target/new.vsb ] || veristore-admin backup --verify target/new.vsb >/dev/null 2>&1 && ls target/*.vsb 2>/dev/null
	! veristore-admin fsck target/store >/dev/null 2>&1 || echo store
}

has_state() # STATE...
{
	local now expected
	now=$(state)
	for expected; do [ "$now" != "$expected" ] || return 0; done
	diff <(echo "$1") - <<<"$now" >difference
	return 1
}

run() # STORE COMMAND [PREFIX...]
{
	local -a words
	eval "words=($2)"
	"${@:3}" veristore-admin -s "$1" "${words[@]}" <secret
}

begin() # [OPTIONS]
{
	rm -rf "$DATA" target
	cp -a template "$DATA"
	mkdir target && echo kept >target/kept
	vs_mount "${1:-}"
}

# The daemon, or the command if it writes the files itself, is killed at its first sync or rename.
interrupt() # KIND COMMAND [OPTIONS]
{
	local calls='fsync,fdatasync,/^rename'
	local crash=(strace -f -o /dev/null -e "trace=$calls" -e "inject=$calls:signal=KILL") tracer
	if [ "$1" = files ]; then
		! run "$DATA" "$2" "${crash[@]}" >/dev/null 2>&1 || fail "$2 was not interrupted"
		return
	fi
	: >attached
	"${crash[@]}" -p "$(vs_pid)" 2>attached &
	tracer=$!
	vs_wait 60 grep -q attached attached || fail "strace: $(cat attached)"
	run "$DATA" "$2" >/dev/null 2>&1
	vs_kill
	wait $tracer
	vs_mount "${3:-}"
} 2>/dev/null

OPTIONS=segment=4M
echo 'some secret' >secret
vs_mount "$OPTIONS"
mkdir "$MNT"/{docs,empty} vault
while read -r step; do
	case $step in
	write*) echo "$step" | tee "$MNT"/{docs,ci}/note >"$MNT/web/note" ;;
	*) vs_expect 0 '' run "$DATA" "$step" ;;
	esac
done <<END
volume create ci --size 1G
volume create web --size 1G
write monday
snapshot create monday
backup monday.vsb
write friday
snapshot create ci@friday
write saturday
key import app AKIAAPP --user 1000
key import two AKIATWO --user 1000
key import AKIATWO AKIATHREE --user 1000
kv PUT colour red
backup schedule $T/vault --weekly 1 --now
END
vs_unmount
mv "$DATA" template

begin
before=$(state)
while IFS='|' read -r _ _ _ misses; do
	while read -r status miss; do
		vs_expect "$status" '' run "$DATA" "$miss"
	done < <(tr ';' '\n' <<<"$misses")
	has_state "$before" || fail "one of these has changed something: $misses: $(cat difference)"
done <rows
vs_unmount

while IFS='|' read -r kind command repeated _; do
	begin
	vs_expect 0 '' run "$DATA" "$command"
	after=$(state)
	[ "$after" != "$before" ] || [ "$command" = gc ] || fail "$command has no effect"
	# What does not name the volume web, or everything, leaves it alone.
	[[ $command =~ web|'monday /' ]] || vs_expect 0 saturday cat "$MNT/web/note"
	vs_expect "$repeated" '' run "$DATA" "$command"
	has_state "$after" || fail "repeating $command changes something: $(cat difference)"
	vs_unmount

	begin
	interrupt "$kind" "$command"
	# The private directory of restore --path stays until the repeat.
	LEFTOVERS='.veristore-restore-*' vs_wait 60 has_state "$before" "$after" || fail "$command is left half done: $(cat difference)"
	run "$DATA" "$command" >/dev/null 2>&1
	vs_wait 60 has_state "$after" || fail "$command cannot be repeated after a crash: $(cat difference)"
	vs_unmount
done <rows

refused_on() # STORE
{
	local kind command
	while IFS='|' read -r kind command _; do
		[ "$kind" = files ] || ! run "$1" "$command" >"$T/answer" 2>&1 || fail "$command succeeds on $1: $(cat "$T/answer")"
	done < <(cat rows && printf 'store|tier %s\n' drop-backups detach take-over)
	has_state "$before" || fail "a command on $1 has changed something: $(cat difference)"
}

begin ro
refused_on "$MNT"
vs_unmount
begin "node=1,cluster=1@$(cl_addr 1)"
client_start client 1
refused_on "$T/client"
client_stop client
vs_expect 0 '' veristore "$T/standby" --no-mount -o "$OPTIONS,standby,node=2@$(cl_addr 2),join=$(cl_addr 1)"
# A running standby passes a change to the cluster, so it never has one of its own.
vs_expect 0 '' run "$T/standby" 'snapshot create tuesday'
vs_expect 0 '' vs_admin snapshot delete tuesday
pid=$(cat standby/veristore.pid)
kill "$pid" && vs_wait 60 vs_gone "$pid" || fail "the standby does not stop"
refused_on "$T/standby"
vs_unmount

# The commands of a tier delete copies, so in each situation the files must stay readable.
DATA=$T/server
bucket_start
OPTIONS+=,$(bucket_tier 9000)
vs_mount "$OPTIONS"
head -c 1M /dev/urandom | tee file >"$MNT/file"
vs_wait 60 vs_admin tier backup >/dev/null 2>&1 || fail "no tier"
vs_expect 4 '' vs_admin tier evict fil
vs_expect 1 '' vs_admin tier drop-backup
vs_expect 1 '' vs_admin tier detach --force
for command in 'tier evict file' 'tier take-over' 'tier drop-backups' 'tier detach'; do
	interrupt store "$command" "$OPTIONS"
	vs_wait 60 run "$DATA" "$command" >/dev/null 2>&1 || fail "$command fails after a crash"
	vs_expect 0 '' run "$DATA" "$command"
	cmp file "$MNT/file" || fail "$command has lost data"
done
