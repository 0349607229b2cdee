#!/bin/bash
# Helpers for cases with network clients; sourced after lib_cluster.sh.  Client NAME is mounted on
# $T/NAME and logs to $T/NAME.err.
#
#   client_start NAME ID[/PATH] [OPTIONS]   mount, with node ID as the only seed
#   client_start_unseen NAME ID OPTIONS     the same in a PID namespace, where it sees no caller
#   client_stop NAME                        unmount and wait until it is gone
#   client_signal NAME SIGNAL
#   client_field NAME FIELD                 a field of `status --json`
#   client_is NAME FIELD VALUE
#   client_reports NAME CAUSE               wait until its health has that cause
#   client_holds NAME FILE TEXT             FILE holds TEXT now
#   holder_start NAME                       hold files there: one locked, one unsaved, one only read
#   holder_finish NAME                      use and close them; the outcomes are in $T/NAME.held
#   holder_saved NAME HOLDER                NAME finds all that was written to the unsaved file
#   is_locked NAME HOLDER                   whether NAME finds both of that holder's locks taken

need jq python3

client_start()
{
	local id=${2%%/*}
	mkdir -p "$T/$1" 2>/dev/null
	vs_mount_client "veristore://$(cl_addr "$id")${2#"$id"}" "$T/$1" "${3:-}" cl_on_host "$1"
}

# As in a container.  It stays in the foreground, because the namespace ends with its first process.
client_start_unseen()
{
	mkdir "$T/$1"
	cl_on_host "$1" unshare --pid --fork --kill-child setpriv --bounding-set -dac_read_search \
		veristore "veristore://$(cl_addr "$2")" "$T/$1" -f -o "$3" >"$T/$1.err" 2>&1 </dev/null &
	echo $! >"$T/$1.pid"
	vs_wait 120 mountpoint -q "$T/$1" || fail "client $1 does not start"
}

client_signal()
{
	kill "-$2" "$(cat "$T/$1.pid")" || fail "client $1 is not running"
}

client_await_end()
{
	vs_wait 60 vs_gone "$(cat "$T/$1.pid")" || fail "client $1 does not end"
}

client_stop()
{
	vs_wait 60 fusermount3 -u "$T/$1" 2>"$T/umount.err" || fail "cannot unmount client $1"
	client_await_end "$1"
}

client_admin()
{
	cl_on_host "$1" veristore-admin -s "$T/$1" --timeout 60 "${@:2}"
}

client_field()
{
	client_admin "$1" status --json | jq -r ".$2"
}

client_is()
{
	[ "$(client_field "$1" "$2")" = "$3" ]
}

client_reports()
{
	vs_wait 60 client_is "$1" cause "$2" || fail "client $1 does not report $2: $(client_admin "$1" health)"
}

client_holds()
{
	[ "$(cat "$T/$1/$2" 2>&1)" = "$3" ] || fail "client $1: $2 holds '$(head -c 200 "$T/$1/$2" 2>&1)', not '$3'"
}

# Not the shell's own descriptors: each child that closes one would commit the file.
holder_start()
{
	rm -f "$T/$1".{ready,go,held}
	python3 "$SRC/tests/mount/client/client_holder.py" hold "$T/$1/$1" "$T/$1" >"$T/$1.held" 2>"$T/$1.holder.err" &
	vs_wait 60 test -e "$T/$1.ready" || fail "the holder on $1 does not start"
}

holder_finish()
{
	touch "$T/$1.go"
	vs_wait 120 test -s "$T/$1.held" || fail "the holder on $1 does not finish"
}

holder_saved()
{
	python3 -c 'print("x" * 3000000, "first", "second", sep="\n")' | cmp - "$T/$1/$2.unsaved" ||
		fail "unsaved data of $2 was lost"
}

is_locked()
{
	python3 "$SRC/tests/mount/client/client_holder.py" probe "$T/$1/$2"
}
