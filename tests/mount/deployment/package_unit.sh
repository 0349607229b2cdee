#!/bin/bash
# The unit refuses a .conf file of which systemd would drop a part in silence.
. "$(dirname "$0")/../lib.sh"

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
check 1 'line 2: the comment above' '#OPTIONS=cache=1G,\\\nOPTIONS=ro\n'
check 1 'line 3: the comment above' '; a\\\n# b\\\nOPTIONS=ro\n'
check 0 '' '#OPTIONS=cache=1G,\\\n#  noatime\\\n\n# C:\\\\\nOPTIONS=ro\n'
check 1 'line 2: a backslash or an open quote' 'TZ=UTC\\\nOPTIONS=ro\n'
check 1 'line 2: a backslash or an open quote' 'TZ="UTC\nOPTIONS="ro"\n'
check 1 'not closed' 'OPTIONS="ro\nTZ=UTC\n'
check 1 'the name is SUPERVISE' 'SUPERVISED=defaults\n'
check 1 'byte order mark' '\xef\xbb\xbfOPTIONS=identity=/a\n'
check 1 'second OPTIONS' 'OPTIONS=identity=/a\nOPTIONS=noatime\n'
check 1 'the name is OPTIONS' 'OPTS=identity=/a\n'

# While logins wait, a service that may wait for other machines reports that it is ready.
mkdir "$T/bin"
printf '#!/bin/sh\n' >"$T/bin/sleep"
printf '#!/bin/sh\necho "notified $*"\n' >"$T/bin/systemd-notify"
chmod +x "$T"/bin/*
sed "s|/run/nologin|$T/nologin|" "$SRC/tools/packaging/unit.sh" >"$T/unit"
start() # DATA_DIR OPTIONS
{
	PATH=$T/bin:$PATH NOTIFY_SOCKET=$T/none DATA_DIR=$1 OPTIONS=$2 sh "$T/unit" start echo started | sort | xargs
}
[ "$(start veristore:// ro)" = started ] || fail "systemctl start does not wait for the mount"
touch "$T/nologin"
[ "$(start /a ro)" = started ] || fail "the boot does not wait for a single node"
for service in 'veristore:// ro' '/a node=4,join=a:7000' '/a identity=/b'; do
	# shellcheck disable=SC2086
	[ "$(start $service)" = 'notified --ready started' ] || fail "logins wait for $service"
done

touch "$T/started"
check 1 'is missing' 'OPTIONS=create\n'
