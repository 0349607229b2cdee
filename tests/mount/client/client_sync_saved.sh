#!/bin/bash
# P1: what one mount has read and synced stays, although another mount was still writing it.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"

cl_form 1
client_start c 1 commit=1
echo old >"$T/c/replaced"
python3 - "$T"/c/{new,replaced} <<'END' &
import os, signal, sys
for path in sys.argv[1:]:
    os.write(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC), b"saved\n")
signal.pause()
END
writer=$!
for file in new replaced; do
	vs_wait 60 grep -qs saved "$T/m1/$file" || fail "$file is not saved"
	vs_expect 0 '' sync "$T/m1/$file"
done
kill -KILL "$(client_field c pid)" $writer
wait $writer
fusermount3 -uz "$T/c"
client_start c 1
for file in new replaced; do
	vs_expect 0 saved cat "$T/c/$file"
done
client_stop c
cl_stop 1
