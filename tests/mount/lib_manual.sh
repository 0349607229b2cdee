#!/bin/bash
# Runs the commands of the manual on this machine; sourced after lib_cluster.sh.
#
#   follow PAGE BLOCK   run the commands behind the comment <!-- BLOCK --> in docs/PAGE.md
#   block PAGE BLOCK    print them
#
# A host of the manual has the address, data directory and mount of the node in MACHINE, and the
# identity file $T/identityID.  A case may redefine ssh.

declare -A MACHINE=([root@alpha]=1 [root@beta]=2 [root@gamma]=3 [root@delta]=4 [root@omega]=5)

scp() # FILE HOST:PATH
{
	cp "$1" "$T/identity${MACHINE[${2%%:*}]}"
}

on_machine() # HOST COMMAND...: print the command with that machine's paths
{
	local id=${MACHINE[$1]} command=${*:2}
	command=${command//\/etc\/veristore\/identity/$T/identity$id}
	command=${command//\/mnt\/files/$T/m$id}
	echo "${command//\/srv\/veristore/$T/d$id}"
}

ssh() # [-t] HOST COMMAND...
{
	[ "$1" != -t ] || shift
	timeout 120 bash -c "$(on_machine "$@")"
}

block() # PAGE BLOCK
{
	awk -v mark="<!-- $2 -->" '$0 == mark {on = 1; next} on && /^    / {print; seen = 1; next}
		on && seen {exit} END {exit !seen}' "$SRC/docs/$1.md"
}

follow() # PAGE BLOCK
{
	local text host script=
	for host in "${!MACHINE[@]}"; do
		script+="s/${host#root@}:7000/$(cl_addr "${MACHINE[$host]}")/g;"
	done
	text=$(block "$1" "$2") || fail "$1.md has no block $2"
	eval "$(sed "$script /; do\$/!s/\$/ || fail 'a command of $2 fails'/" <<<"$text")"
}
