#!/bin/bash
# Helpers for the snapshot cases; sourced after lib.sh.

# A tree with every kind of file and attribute.
snap_populate() # DIR
{
	(
		set -e
		mkdir -p "$1/sub/deep" "$1/empty" "$1/many"
		cd "$1"
		echo small >small
		head -c 3000001 /dev/urandom >sub/large
		echo end | dd of=sparse bs=1M seek=5 status=none
		echo odd >$'new\nline'
		ln sub/large sub/deep/link
		ln -s ../small sub/symlink
		touch many/{1..300}
		chmod 700 sub/deep
		setfattr -n user.short -v value small
		setfattr -n user.long -v "$(head -c 9000 /dev/zero | tr '\0' x)" sub
		setfacl -m u:4242:r small
		mkfifo fifo
		touch -d 2001-02-03 small sub
	)
	[ -p "$1/fifo" ] || fail "cannot populate $1"
}

snap_describe() # DIR
{
	(
		cd "$1" || exit
		find . -printf '%p %M %n %U %s %b %T@ %l\n' | sort
		find . -type f -exec md5sum {} + | sort
		find . -print0 | sort -z | xargs -0 getfattr -h -d -m - -e hex
	)
}

snap_matches() # DIR DESCRIPTION
{
	snap_describe "$1" 2>&1 | diff "$2" - >"$T/difference"
}

snap_same() # DIR DESCRIPTION
{
	snap_matches "$@" || fail "$1 differs: $(cut -c-200 "$T/difference" | head)"
}
