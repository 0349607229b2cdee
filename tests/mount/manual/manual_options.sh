#!/bin/bash
# veristore(8) and docs/options.md agree with the option table.  Needs no mount.
set -u -o pipefail
cd "$(dirname "$0")/../../.." || exit 1
write=${VS_BIN:-build/release}/write-manual

fail()
{
	echo "FAIL: $*"
	exit 1
}

for row in markdown:docs/options.md mdoc:tools/man/veristore.8; do
	format=${row%%:*} page=${row#*:}
	diff -u "$page" <("$write" "$format" <"$page") || fail "$page is out of date: run make manual"
	sed 's/128M/129M/' "$page" | "$write" "$format" | cmp - "$page" || fail "an edit of $page stays"
	! sed '/End of generated/d' "$page" | "$write" "$format" &>/dev/null ||
		fail "$page is accepted without its end marker"
done
