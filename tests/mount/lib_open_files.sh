# shellcheck shell=bash
# Running open_files.py.  NAME tells several such services apart.

service_start() # NAME DIRECTORY
{
	local file
	mkdir -p "$2"
	for file in replaced updated log mapped; do
		printf old >"$2/$file"
	done
	rm -f "$T/$1".{ready,go}
	python3 "$SRC/tests/mount/snapshots/open_files.py" "$2" "$T/$1" >"$T/$1.outcomes" 2>&1 &
	echo $! >"$T/$1.service"
	vs_wait 60 test -e "$T/$1.ready" || fail "service $1 does not start: $(cat "$T/$1.outcomes")"
}

service_end() # NAME
{
	touch "$T/$1.go"
	wait "$(cat "$T/$1.service")"
}

service_succeeds() # NAME DIRECTORY
{
	service_end "$1"
	[ "$(grep -o =ok "$T/$1.outcomes" | wc -l)" = 9 ] || fail "service $1: $(xargs <"$T/$1.outcomes")"
	service_wrote "$2" 'new+ new+ new+ new+ new+ oldnew+ end 3000001'
}

# By default, what the service has written before its signal.
service_wrote() # DIRECTORY [CONTENTS]
{
	local file got
	got=$(
		for file in created exclusive database replaced updated log mapped; do
			printf '%s ' "$(cat "$1/$file" 2>&1)"
		done
		tr -cd n+ <"$1/large" | wc -c
	)
	[ "$got" = "${2:-new new new new new oldnew new 3000000}" ] || fail "$1 has: $got"
}
