#!/bin/bash
# Outputs other than a plain path in a readable directory, and the time of an object.
. "$(dirname "$0")/../lib.sh"
need python3 setpriv strace

cd "$T" || exit 1
vs_mount segment=4M
echo content >mnt/file

(umask 077 && printf '%064d\n' 7 >key)
vs_expect 3 'key file' vs_admin --key key object get file ./key
grep -qx '0*7' key || fail "the key file was overwritten"

vs_expect 0 '' vs_admin object get file /dev/fd/3 3>copy
cmp copy mnt/file || fail "the descriptor did not get the object"

obeying_modes=()
[ "$(id -u)" != 0 ] || obeying_modes=(setpriv --bounding-set '-dac_override,-dac_read_search')
mkdir -m 300 inbox
vs_expect 0 '' "${obeying_modes[@]}" veristore-admin -s data backup inbox/backup
chmod 700 inbox
vs_expect 0 verified veristore-admin backup --verify inbox/backup

touch -d '1960-01-01 00:00:00.5' mnt/file
vs_expect 0 '1960-01-01 00:00:00' vs_admin object head file
vs_expect 0 '"modified_ns": -315619199500000000' vs_admin object head file --json

# The name of a descriptor means that descriptor, with its offset and its access mode.
{ vs_admin object get file /dev/stdout && echo tail; } >copy
[ "$(cat copy)" = $'content\ntail' ] || fail "the offset has not moved: $(cat copy)"
ln -s /proc/self/fd/5 link
for name in /dev/fd/5 link; do
	vs_expect 3 'Bad file descriptor' vs_admin object get file $name 5<key
	vs_expect 3 'Bad file descriptor' vs_admin backup $name 5<copy
	[ -L link ] && [ "$(cat copy)" = $'content\ntail' ] || fail "$name has changed an input"
done
for number in {3..8}; do # the program's own
	vs_expect 3 'cannot be written' vs_admin backup "/dev/fd/$number" 3>&- 4>&- 5>&- 6>&- 7>&- 8>&-
done

# A network file system can report a failed write as late as the close.
failing_close=(strace -o /dev/null -P "$T/late" -e trace=close -e inject=close:error=EIO veristore-admin -s data)
for command in 'backup -' 'object get file'; do
	# shellcheck disable=SC2086
	"${failing_close[@]}" $command >late 2>said && fail "$command ignores the result of close"
	grep -q 'cannot write to standard output' said || fail "$command: $(cat said)"
done

# The report does not go into the backup.
for name in - /dev/stdout /dev/stderr; do
	for format in '' --json; do
		vs_admin backup $name $format >both 2>&1 || fail "the backup to $name fails"
		vs_expect 0 verified veristore-admin backup --verify both
	done
done

head -c 1M /dev/urandom >longer
vs_expect 0 '' vs_admin backup /proc/thread-self/fd/5 5<>longer
vs_expect 0 verified veristore-admin backup --verify longer

head -c 1M /dev/urandom >mnt/large
python3 -c 'import os, sys
os.set_blocking(1, False)
os.execvp(sys.argv[1], sys.argv[1:])' veristore-admin -s data object get large /dev/stdout | { sleep 1 && cat; } >copy
cmp copy mnt/large || fail "a non-blocking pipe has lost a part"
