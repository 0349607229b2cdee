#!/bin/sh
# The steps of veristore@.service that a unit file cannot express.
#
#   unit check CONF MARKER   refuse a start that could serve the wrong store
#   unit start COMMAND...    run the daemon
#   unit reload CONF         give the running daemon the options that CONF has now
#
# The unit creates MARKER after its first start.  The variables of CONF, and MAINPID, come from the
# environment of the unit.
set -eu
export LC_ALL=C
action=$1 conf=$2

refuse()
{
	printf '%s\n' "$*" >&2
	exit 1
}

# systemd drops a line that it does not understand, and takes the rest of a broken OPTIONS= for
# another variable.  The messages quote no value, because the file may hold credentials.
check_conf()
{
	awk '
		function refuse(why) {
			printf "%s, line %d: %s\n", FILENAME, FNR, why >"/dev/stderr"
			refused = 1
			exit 1
		}
		BEGIN { wrap = "; to continue OPTIONS= on another line, end the line with a backslash" }
		END { if (quote != "" && !refused) refuse("a quote is not closed") }
		# Before version 254, systemd continues a comment too.
		after_comment && !/^[ \t\r]*([#;]|$)/ {
			refuse("the comment above ends with a backslash, so this line is lost")
		}
		{ is_continued = /(^|[^\\])(\\\\)*\\$/; after_comment = 0 }
		(quote != "" || continues) && /^[ \t]*(DATA_DIR|MOUNTPOINT|OPTIONS|SUPERVISE|AWS_[A-Z_]*|[a-z]+_proxy)[ \t]*=/ {
			refuse("a backslash or an open quote above makes this setting part of another")
		}
		quote != "" { if (index($0, quote)) quote = ""; next }
		continues { continues = is_continued; next }
		FNR == 1 && sub(/^\357\273\277/, "") && /^[ \t]*[^ \t\r#;]/ {
			refuse("systemd ignores a setting after a byte order mark; save the file without it")
		}
		/\\[ \t\r]+$/ && !/^[ \t]*[#;]/ {
			refuse("a blank or a Windows line end follows the backslash, so the next line is lost")
		}
		/^[ \t\r]*([#;]|$)/ { after_comment = is_continued; next }
		!/^[ \t]*([A-Z][A-Z0-9_]*|[a-z]+_proxy)[ \t]*=/ { refuse("this is not a setting" wrap) }
		{
			name = value = $0
			sub(/^[ \t]*/, "", name)
			sub(/[ \t]*=.*/, "", name)
			sub(/^[^=]*=[ \t]*/, "", value)
			if (name ~ /^OPT|^(MOUNT|VERISTORE|EXTRA)_?OPT/ && name != "OPTIONS")
				refuse("unknown setting " name "; the name is OPTIONS")
			if (name ~ /^SUPERV/ && name != "SUPERVISE")
				refuse("unknown setting " name "; the name is SUPERVISE")
			if (name == "OPTIONS" && has_options++)
				refuse("a second OPTIONS= would replace the first" wrap)
			if (value ~ /^["\047]/ && !index(substr(value, 2), substr(value, 1, 1)))
				quote = substr(value, 1, 1)
			else
				continues = is_continued
		}' "$conf"
	[ -n "${DATA_DIR:-}" ] || refuse "$conf does not set DATA_DIR"
	[ -n "${MOUNTPOINT:-}" ] || refuse "$conf does not set MOUNTPOINT"
}

# The option create may have stayed in OPTIONS, so it counts only at the first start.
check_store() # MARKER
{
	case $DATA_DIR in veristore://*) return 0 ;; esac # a client has no store
	for part in super tree veristore.node; do
		[ ! -e "$DATA_DIR/$part" ] || return 0
	done
	[ ! -e "$1" ] ||
		refuse "the store in $DATA_DIR is missing; mount its disk, or remove $1 and add the option create to make a new store"
	[ -d "$DATA_DIR" ] || refuse "$DATA_DIR does not exist; mount its disk, or create the directory for a new store"
}

# A new worker inherits these from the start of the service.
fixed_settings() # PID
{
	tr '\0' '\n' <"/proc/$1/environ" | grep -iE '^(DATA_DIR|MOUNTPOINT|AWS_[^=]*|[a-z]+_proxy)=' || true
}

reload()
{
	changed=$({ fixed_settings "$MAINPID" && fixed_settings $$; } | sort | uniq -u | cut -d= -f1 | uniq | xargs)
	[ -z "$changed" ] || refuse "nothing was changed, because these settings need a restart of the service: $changed"
	path=$MOUNTPOINT
	[ "$path" != --no-mount ] || path=$DATA_DIR
	exec "@bindir@/veristore-admin" -s "$path" reload --reset -o "create=no${OPTIONS:+,$OPTIONS}${SUPERVISE:+,$SUPERVISE}"
}

# Logins wait for remote-fs.target, and so for this service; until then /run/nologin exists.  A
# service that may wait for other machines lets the boot go on.  Its mount unit still waits for it.
start() # COMMAND...
{
	case $DATA_DIR,${OPTIONS:-} in
	veristore://* | *identity=* | *join=*)
		[ ! -e /run/nologin ] || [ -z "${NOTIFY_SOCKET:-}" ] || (sleep 10 && systemd-notify --ready &)
		;;
	esac
	exec "$@"
}

case $action in
check)
	check_conf
	check_store "$3"
	;;
start)
	shift
	start "$@"
	;;
reload)
	check_conf
	reload
	;;
*) refuse "usage: unit check CONF MARKER | unit start COMMAND... | unit reload CONF" ;;
esac
