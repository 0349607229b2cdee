#!/bin/bash
# Run each command of docs/tutorial.md and compare its output with the page.
# "..." matches any text, or any lines if it stands alone.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../lib.sh"

# Commands and their output, one file each: 001.cmd 001.want 002.cmd ...
mkdir "$T/steps"
awk -v dir="$T/steps" '
!/^    / {next}
{line = substr($0, 5)}
line ~ /^\$ / {
	file = sprintf("%s/%03d", dir, ++n)
	print substr(line, 3) >(file ".cmd")
	printf "" >(file ".want")
	next
}
line ~ /^> / {print substr(line, 3) >(file ".cmd"); next}
{print line >(file ".want")}' "$SRC/docs/tutorial.md"
[ -e "$T/steps/030.cmd" ] || fail "the tutorial was not found"

# Whether the lines of file $1 are those of file $2 with its dots.
like()
{
	local want
	while IFS= read -r want; do
		[ "$want" != ... ] || continue
		printf '%s\n' "$want" | sed 's/[][\.*^$/]/\\&/g; s/\\\.\\\.\\\./.*/g; s/^/^/; s/$/$/'
	done <"$2" >"$T/patterns"
	if grep -qx '\.\.\.' "$2"; then
		# any lines: the others are there
		while IFS= read -r want; do
			grep -q -- "$want" "$1" || return 1
		done <"$T/patterns"
		return 0
	fi
	[ "$(wc -l <"$1")" = "$(wc -l <"$2")" ] || return 1
	local n=0
	while IFS= read -r want; do
		n=$((n + 1))
		sed -n "${n}p" "$1" | grep -q -- "$want" || return 1
	done <"$T/patterns"
}

# the programs are built already, and maybe by another variant
make()
{
	:
}

# another test may be at the same ports
address=127.$((RANDOM % 250 + 1)).$((RANDOM % 250 + 1)).9
export TMPDIR=$T
cd "$SRC" || exit 1
for step in "$T"/steps/*.cmd; do
	command=$(sed "s/127\.0\.0\.1/$address/g" "$step")
	eval "$command" >"$T/out" 2>&1 </dev/null || fail "\$ $command: $(cat "$T/out")"
	like "$T/out" "${step%.cmd}.want" ||
		fail "\$ $command
said: $(cat "$T/out")
instead of: $(cat "${step%.cmd}.want")"
	# the builds of a variant are asked, not those that a tutorial starts with
	PATH=$VS_BIN:$PATH
done
