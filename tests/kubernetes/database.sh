#!/bin/sh
# database.sh: in a pod, commit rows to /data/database until /outside/POD.stop exists, even after errors.
#
# Like PostgreSQL, it takes no lock, and keeps a log open.  Outside the volume, it records each row
# in POD.acknowledged or POD.refused.
set -u
pod=$(hostname) n=0
exec 2>>"/outside/$pod.errors" 6>>/data/log
until [ -e "/outside/$pod.stop" ]; do
	n=$((n + 1)) result=refused
	echo "$pod $n" | dd conv=fsync status=none >&6 &&
		sqlite3 -bail -vfs unix-none /data/database "CREATE TABLE IF NOT EXISTS rows(text); INSERT INTO rows VALUES('$pod $n')" &&
		result=acknowledged
	echo "$pod $n" >>"/outside/$pod.$result"
	sleep 0.2
done
