#!/bin/bash
# The pages, sections, source files and make targets that the documents name exist.  Needs no mount.
set -u -o pipefail
cd "$(dirname "$0")/../../.." || exit 1

# The anchors of a page's headings, as GitHub derives them.
anchors() # PAGE
{
	awk '/^```/ {fenced = !fenced} !fenced && sub(/^#+ /, "") {print tolower($0)}' "$1" |
		tr -cd 'a-z0-9_ \n-' | tr ' ' -
}

# shellcheck disable=SC2016
broken() # PAGE
{
	local file anchor path target
	grep -oP '\]\(\K[^):]+(?=\))' "$1" | while IFS='#' read -r file anchor; do
		path=$(dirname "$1")/${file:-$(basename "$1")}
		if [ ! -e "$path" ]; then
			echo "$1: no page $file"
		elif [ -n "$anchor" ] && ! grep -qxF -- "$anchor" <<<"$(anchors "$path")"; then
			echo "$1: no section $file#$anchor"
		fi
	done
	grep -oP '`(bash )?\K(engine|consensus|fs|tools|tests)/[\w/-]+\.(c|h|sh|py|md|txt)\b' "$1" | while read -r path; do
		[ -e "$path" ] || echo "$1: no file $path"
	done
	grep -oP '(`|^    )make \K[a-z][a-z0-9-]+' "$1" | while read -r target; do
		grep -q "^$target:" Makefile || echo "$1: no target $target"
	done
}

sample=$(mktemp) || exit 1
trap 'rm -f "$sample"' EXIT
cat >"$sample" <<'END'
# One, two
[a](#one-two) [b](#three) [c](absent.md) `fs/fs.h` `fs/absent.h` `make test` `make absent`
END
diff <(broken "$sample" | sed 's/.*: //') - <<'END' || exit 1
no section #three
no page absent.md
no file fs/absent.h
no target absent
END

found=$(find ./*.md docs engine consensus fs tools tests -name '*.md' | while read -r page; do broken "$page"; done)
[ -z "$found" ] || { echo "$found"; exit 1; }
