#!/bin/sh
# Draws the "x best peer" column of the performance page as a bar chart on a logarithmic scale.
# Usage: sh tests/bench/chart.sh docs/performance.md >docs/performance.svg
set -eu

LC_ALL=C awk -F ' *[|] *' '
function position(ratio) { return 400 + 100 * log(ratio) / log(4) }
function text(x, y, anchor, content) {
	gsub(/&/, "\\&amp;", content)
	gsub(/</, "\\&lt;", content)
	gsub(/`/, "", content)
	printf "<text x=\"%d\" y=\"%d\" text-anchor=\"%s\">%s</text>\n", x, y, anchor, content
}
!/^[|]/ { in_table = 0; next }
$(NF - 1) ~ /x best peer$/ { in_table = 1 }
in_table && $(NF - 1) + 0 > 0 { labels[++rows] = $2; ratios[rows] = $(NF - 1) }
END {
	if (!rows) {
		print "chart.sh: no table ends with the column \"x best peer\"" >"/dev/stderr"
		exit 1
	}
	bottom = 40 + 22 * rows
	printf "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"760\" height=\"%d\"", bottom + 28
	print " font-family=\"sans-serif\" font-size=\"13\">"
	print "<rect width=\"100%\" height=\"100%\" fill=\"white\"/>"
	text(380, 20, "middle", "Three nodes, through a client: speed relative to the best peer")
	for (tick = 0.25; tick <= 64; tick *= 4) {
		printf "<path d=\"M%d 34V%d\" stroke=\"%s\"/>\n", position(tick), bottom,
			tick == 1 ? "black" : "#ddd"
		text(position(tick), bottom + 17, "middle", tick "x")
	}
	for (row = 1; row <= rows; row++) {
		y = 27 + 22 * row
		slower = ratios[row] < 1
		printf "<path d=\"M%d %dH%d\" stroke-width=\"14\" stroke=\"%s\"/>\n", position(1), y,
			position(ratios[row]), slower ? "#d9822b" : "#2b6cb0"
		text(260, y + 4, "end", labels[row])
		text(position(slower ? 1 : ratios[row]) + 5, y + 4, "start", ratios[row])
	}
	print "</svg>"
}' "$@"
