#!/bin/bash
# The unit refuses a .conf file of which systemd would drop a part in silence.
. "$(dirname "$0")/lib.sh"

check() # STATUS TEXT CONTENT
{
	printf %b "$3" >"$T/conf"
	vs_expect "$1" "$2" env DATA_DIR="$T" MOUNTPOINT="$MNT" sh "$SRC/tools/packaging/unit.sh" check "$T/conf" "$T/started"
}

check 0 '' 'DATA_DIR=/a\nOPTIONS=cache=8M'
check 0 '' '\xef\xbb\xbf# comment \\ \r\n\r\n DATA_DIR = "/a b" \r\n; more\r\nhttp_proxy=x\r\nAWS_REGION=y\r\n'
check 0 '' 'OPTIONS=cache=8M,\\\n  noatime,\\\n  identity=/a\nTZ=UTC\n'
check 0 '' "OPTIONS='cache=8M,\n  identity=/a'\nTZ=UTC\n"
check 1 'line 2: this is not a setting' 'OPTIONS=cache=8M,\n  identity=/a\n'
check 1 'line 2: this is not a setting' 'OPTIONS=cache=8M\n,noatime\n'
check 1 'line 3: this is not a setting' 'OPTIONS="cache=8M,\n  noatime"\nidentity=/a\n'
check 1 'line 1: this is not a setting' 'export OPTIONS=identity=/a\n'
check 1 'follows the backslash' 'OPTIONS=cache=8M,\\ \nidentity=/a\n'
check 1 'follows the backslash' 'OPTIONS=cache=8M,\\\r\nidentity=/a\r\n'
check 1 'byte order mark' '\xef\xbb\xbfOPTIONS=identity=/a\n'
check 1 'second OPTIONS' 'OPTIONS=identity=/a\nOPTIONS=noatime\n'
check 1 'the name is OPTIONS' 'OPTS=identity=/a\n'

touch "$T/started"
check 1 'is missing' 'OPTIONS=create\n'
