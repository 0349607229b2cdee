#!/bin/bash
# backup.sh [FILES [BYTES]]: what one append among many small files costs in an incremental backup,
# in a scheduled backup and in `snapshot diff`, compared with the whole.  Each time is the best of three.
set -euo pipefail
files=${1:-100000} bytes=${2:-1000}
PATH=$(cd "$(dirname "$0")/../../build/bin" && pwd):$PATH
work=$(mktemp -d)
trap 'fusermount3 -u "$work/mnt"; flock "$work/data/lock" rm -rf "$work"' EXIT
cd "$work"
mkdir mnt
veristore data mnt -o durability=fsync

admin()
{
	veristore-admin -s data "$@" &>/dev/null
}

append()
{
	echo more >>mnt/0/500
}

best_us() # PREPARATION COMMAND...
{
	local start
	for _ in 1 2 3; do
		eval "$1"
		start=${EPOCHREALTIME/./}
		"${@:2}"
		echo $((${EPOCHREALTIME/./} - start))
	done | sort -n | sed -n 1p
}

row() # NAME WHOLE CHANGE
{
	awk -v name="$1" -v a="$2" -v b="$3" 'BEGIN {printf "%-30s %12d %10d %7.2f %%\n", name, a, b, 100 * b / a}'
}

time_rows() # NAME WHOLE CHANGE
{
	row "$1, microseconds" "$2" "$3"
	row "  without the program's start" $(($2 - start_up_us)) $(($3 - start_up_us))
}

stored_bytes()
{
	find vault -type f -printf '%s\n' | awk '{sum += $1} END {print sum}'
}

admin snapshot create empty
start_up_us=$(best_us : admin --version)
fixed_us=$(best_us 'rm -f full' admin backup full)
python3 - "$files" "$bytes" <<'P'
import os, sys
for n in range(int(sys.argv[1])):
    os.makedirs(f"mnt/{n // 1000}", exist_ok=True)
    with open(f"mnt/{n // 1000}/{n % 1000}", "wb") as out:
        out.write(os.urandom(int(sys.argv[2])))
P
printf '%-30s %12s %10s\n' '' whole 'one append'
time_rows 'backup file' "$(best_us 'rm -f full' admin backup full)" \
	"$(best_us 'rm -f next; append' admin backup --since full next)"
printf '%-30s %23d\n' '  of an empty store' "$fixed_us"
row 'backup file, bytes' "$(stat -c %s full)" "$(stat -c %s next)"

start_us=${EPOCHREALTIME/./}
admin backup schedule vault --every 366d --keep 1 --now
whole_us=$((${EPOCHREALTIME/./} - start_us)) whole=$(stored_bytes)
time_rows scheduled "$whole_us" "$(best_us append admin backup schedule --now)"
row 'scheduled, bytes' "$whole" "$(find vault -type f -newer mnt/0/500 -printf '%s\n' | awk '{sum += $1} END {print sum}')"

admin snapshot create filled
time_rows 'snapshot diff' "$(best_us : admin snapshot diff empty)" "$(best_us append admin snapshot diff filled)"
