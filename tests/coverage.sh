#!/bin/sh
# What the last run of the coverage variant reached: a line for each file, sums for engine,
# consensus and the critical files (recovery, replication, checkpoint, cleaning).  Lines of
# those with a branch that was never taken go to build/coverage/missed.txt.  Branches within
# an assertion do not count: no test may take them.
set -e
critical='engine/[a-z]*/(log_(open|scan)|store_(open|ckpt|clean)|tree_ckpt|superblock|segtable|replog|install)|consensus/[a-z]*/(raft|node_(proposal|snapshot|log|repair|space|step|work))'

find build/coverage/obj -name '*.gcda' ! -path '*/tests/*' | sort | xargs gcov -b -c -t 2>/dev/null |
	awk -v critical="$critical" -v missed=build/coverage/missed.txt '
	function count(what, hit,    part) {
		part = file
		sub(/\/.*/, "", part)
		add(file, what, hit)
		add("sum: " part, what, hit)
		if (file ~ critical)
			add("sum: critical", what, hit)
	}
	function add(name, what, hit) { names[name]; all[name, what]++; hits[name, what] += hit }
	function share(name, what) { return all[name, what] ? int(1000 * hits[name, what] / all[name, what]) / 10 : 100 }
	/^ *-: *0:Source:/ { file = $0; sub(/.*Source:/, "", file); next }
	file !~ /\.c$/ { next }
	/^ *[-#=0-9*]+: *[0-9]+:/ {
		line = $0
		sub(/^[^:]*: */, "", line)
		asserts = open || line ~ /vs_assert\(/
		open = asserts && line !~ /;/
		if ($1 != "-:")
			count("line", $1 !~ /[#=]/)
	}
	/^branch/ && !asserts {
		taken = $3 == "taken" && $4 > 0
		count("branch", taken)
		if (!taken && file ~ critical)
			print file ":" line " [" $2 "]" >missed
	}
	END {
		for (name in names)
			printf "%-30s %5.1f %% of %5d lines %5.1f %% of %5d branches\n", name,
				share(name, "line"), all[name, "line"], share(name, "branch"), all[name, "branch"]
	}' | sort
