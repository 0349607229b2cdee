#!/bin/sh
# writer.sh NAME JOURNAL_MODE: in a pod, write to /data/NAME until /outside/stop or /tmp/stop exists, or a call fails.
#
# Round N overwrites block N of `blocks` with random bytes, appends "N CHECKSUM" to `log`, commits
# a row to SQLite, and renames a new copy of the block to `files/N`.  It then records the round
# outside the volume.  `log` and the database stay open throughout.  A later pod goes on from there.
set -eu
name=$1
exec 2>>"/outside/$name.errors" 5>>"/outside/$name.acknowledged"
mkdir -p "/data/$name/files"
cd "/data/$name"
truncate -s 512M blocks
exec 6>>log

mkfifo /tmp/statements /tmp/results
sqlite3 -bail -cmd '.timeout 600000' database </tmp/statements >/tmp/results &
exec 3>/tmp/statements 4</tmp/results

sql() # STATEMENTS RESULT
{
	echo "$1" >&3
	read -r result <&4 && [ "$result" = "$2" ] || { echo "SQLite did not answer '$2' to: $1" >&2 && exit 1; }
}

sql "PRAGMA journal_mode = $2;" "$2"
sql 'PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS rounds(n INTEGER PRIMARY KEY, checksum, padding); SELECT 0;' 0
n=$(wc -l <log)
until [ -e /outside/stop ] || [ -e /tmp/stop ]; do
	n=$((n + 1))
	head -c 16384 /dev/urandom >/tmp/block
	checksum=$(sha256sum </tmp/block | cut -c-64)
	dd if=/tmp/block of=blocks bs=16384 seek="$n" conv=notrunc,fsync status=none
	echo "$n $checksum" >&6
	sql "INSERT INTO rounds VALUES($n, '$checksum', randomblob(3000)); SELECT count(*) FROM rounds;" "$n"
	dd if=/tmp/block of=new conv=fsync status=none
	mv new "files/$n"
	echo "$n $checksum" >&5
	sleep 0.1
done
exec 3>&- 6>&-
wait $!
