#!/bin/bash
# The key-value shell reads scripts as people write them, and file names stay text in all output.
. "$(dirname "$0")/../lib.sh"

script() # INPUT OUTPUT, both with backslash escapes
{
	vs_expect 0 '' vs_admin kv < <(printf %b "$1")
	[ "$(cat "$T/out")" = "$(printf %b "$2")" ] || fail "$1 printed: $(cat "$T/out")"
}

cd "$T" || exit 1
vs_mount segment=4M
for end in '\n' '\r\n' '\r'; do
	script "# it's a comment${end}PUT a 1$end$end\t# another${end}GET a${end}quit${end}GET b" 'OK\n1'
	vs_expect 1 'line 3 ' vs_admin kv < <(printf %b "SIZE$end${end}PUT a$end")
done
script '\xef\xbb\xbfget a' 1
script "PUT #tag #fff # the user's first choice\nGET #tag #why" 'OK\n#fff'
script 'PUT b "x # y"\nGET b\nDEL b' 'OK\nx # y\nOK'
script 'SCAN #t\nSCAN # 5' '#tag #fff\n#tag #fff'
script 'SCAN # all keys' '#tag #fff\na 1'
vs_expect 1 'NUL byte' vs_admin kv < <(printf 'PUT a cut\0off\n')
vs_expect 1 'Is a directory' vs_admin kv <.
vs_expect 0 '{"key": "a", "value": "1"}' vs_admin kv GET a --json
vs_expect 1 'too long' vs_admin object head "$(printf %0100000d 0)"
vs_expect 1 'did you mean status?' vs_admin stauts
vs_expect 1 'did you mean --since?' vs_admin backup --snice=a b
vs_expect 0 '' vs_admin --timeout 2min kv SIZE

# An escape sequence, a newline, a C1 control, a right-to-left override and invalid UTF-8.
shown='größe\x1b[2J\x0a\xc2\x9b\xe2\x80\xae\xff'
name=$(printf %b "$shown")
yes 'easy to find' | head -c 100000 >contents
vs_expect 0 "$shown" vs_admin object put "$name" contents
vs_expect 0 "$shown" vs_admin object list
vs_expect 0 "$shown" vs_admin object head "$name"
vs_expect 4 "$shown" vs_admin object get "$name.missing"
vs_expect 0 "$shown" vs_admin backup "$name"
vs_expect 0 "$shown" vs_admin backup --list "$name"
vs_expect 0 "$shown" vs_admin restore "$name" "$name.restored"
vs_expect 0 "$shown" vs_admin fsck "$name.restored"
vs_expect 1 "$shown" vs_admin "$name"
vs_expect 1 "$shown" vs_admin "--$name"
[ "$(vs_admin object list --json | jq -r .name)" = "$shown" ] || fail "the name in JSON"
vs_unmount

IFS=: read -r segment offset _ < <(grep -Habo 'easy to find' data/log/* | sed -n 1000p)
printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc status=none
vs_expect 3 "$shown" vs_admin backup damaged
vs_expect 3 "$shown" vs_admin fsck data
vs_expect 3 "$shown" vs_admin repair data repaired
grep -qF "$shown" repaired/veristore.fsck || fail "the name in the repair report"
