#!/bin/bash
# Helpers for the cases that follow docs/runbook.md; sourced after lib_cluster.sh.
#
#   run_table ID... <ROWS      play each row; these nodes are healthy before and after it
#   expect_healthy WHEN ID...  wait until these nodes are healthy, and write on each
#
# A row is: fault|nodes to ask|state|cause|in the reason|in the advice|cure
# A fault that would pass by itself sets SUSTAIN to a command, which runs before each health check.

prints() # TEXT COMMAND...
{
	"${@:2}" | grep -F -- "$1" >/dev/null
}

crash() # ID...
{
	local id
	for id; do cl_kill "$id"; done
}

replace_by_copy() # ID: of a stopped node
{
	cp -a "$T/d$1" "$T/copy" && rm -r "$T/d$1"/* && mv "$T"/copy/* "$T/d$1" && rmdir "$T/copy" ||
		fail "cannot copy node $1"
}

health_is() # STATE CAUSE REASON ADVICE: in $T/health
{
	jq -e --arg state "$1" --arg cause "$2" --arg reason "$3" --arg advice "$4" \
		'.state == $state and .cause == $cause and (.reason | contains($reason)) and (.advice | contains($advice))' \
		"$T/health" >/dev/null
}

reports() # ID STATE CAUSE REASON ADVICE
{
	$SUSTAIN </dev/null
	cl_admin "$1" health --json >"$T/health"
	[ $? = 3 ] && health_is "${@:2}"
}

expect_healthy()
{
	local id
	for id in "${@:2}"; do
		vs_wait 120 cl_admin "$id" health >"$T/health" || fail "$1, node $id: $(tail -n1 "$T/health")"
		echo "$1" >"$T/m$id/probe" || fail "$1, node $id is healthy but cannot write"
	done
}

run_table()
{
	local fault asked state cause reason advice cure id
	expect_healthy "at the start" "$@"
	while IFS='|' read -r fault asked state cause reason advice cure; do
		echo "[$SECONDS s] $cause: $fault"
		SUSTAIN=true
		$fault </dev/null
		for id in $asked; do
			vs_wait 60 reports "$id" "$state" "$cause" "$reason" "$advice" ||
				fail "after $fault, node $id: $(cat "$T/health")"
		done
		$cure </dev/null
		expect_healthy "after $cure" "$@"
	done
}
