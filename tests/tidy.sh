#!/bin/sh
# Check the house rules that a script can check.
#
#   tidy.sh                 the source tree, and its object files in TIDY_OBJECTS (build/release/obj)
#   tidy.sh faults [FILE]   every fault `- Fnn` of FILE (tests/FAULTS.md) is named by a test
#   tidy.sh cycles          only the call cycles
#   tidy.sh selftest        a tree with one breach of each rule is reported
#
# Prints one line per breach ("file:line: text"); exit 1 when there is one.
set -u
export LC_ALL=C
self=$(cd "$(dirname "$0")" && pwd)/$(basename "$0")
cd "${TIDY_ROOT:-$(dirname "$self")/..}" || exit 2

# A folder includes only folders listed before it.  A comma joins folders of equal rank.
# A plus joins the folders of one component, which include and call each other freely.
FOLDERS='engine/base engine/crypt engine/log engine/tree engine/store
	engine/store/state engine/store/read engine/store/chunk engine/store/view
	engine/store/space engine/store/write engine/store/replog engine/store/manage
	engine/object engine/snapshot engine/volume engine/transfer engine/manifest engine/repair
	engine/tier/pack engine/repository engine/tier engine/tier/bucket engine/tier/cache
	engine/tier/backup engine/tier/upload engine/tier/check engine/tier/manage
	consensus/raft consensus/net consensus/node consensus/lease consensus/wire consensus/service
	consensus/cluster consensus/replica consensus/client
	fs/api fs/state fs/record+fs/draft+fs/coherence fs/ops fs/background fs/resume fs fs/snapshot fs/fuse
	tools/common tools/config tools/control/wire tools/s3/common tools/s3/client,tools/s3/wire tools/s3/server
	tools/supervise tools/health tools/control tools/csi/grpc tools/daemon,tools/admin,tools/csi,tools/manual
	tests'
# All that the file system may include from below.  These headers include only each other.
FS_API='^(consensus/(replica/(replica|outcome)|wire/replica_mount)|engine/base/[a-z_]*|engine/tree/tree_limits|engine/store/(chunk_status|keyspace|txn|keys|versioning_record|volume_record)|'
FS_API=$FS_API'engine/object/object(_absence|_acl|_api|_compact|_date|_delegation|_lifetime|_lock|_owner|_recover|_removed|_reserve|_session|_versions)?|engine/object/stored_digest|engine/snapshot/(snapshot_file|staging(_delta)?))[.]h$'
# All that the gateway may use of the file system and the tier: one header, and the functions that it declares.
GATEWAY_HEADER=fs/api/files.h
# A *_int.h header is private to its folder, except that the subfolders of the store and of the tier share those of their parent.
SHARED_PRIVATE='^(engine/store/[a-z]+ engine/store/(store|replog)|engine/tier/[a-z]+ engine/tier/[a-z_]+)_int[.]h$'
# The headers of the store's parts are private to it, except that these folders work on its tree.
STORE_FRIENDS='^engine/(store/[a-z]+|transfer|repair|tier|tier/(bucket|cache|backup|upload|check|manage))$'
# Modules that touch nothing outside: no OS header, lock, clock or errno.
PURE='engine/base/bytes engine/base/checksum engine/log/record engine/transfer/transfer_format engine/store/keys engine/store/txn engine/store/txn_value
	engine/store/chunk_record engine/store/snapshot_record engine/tree/tree_page consensus/raft/*
	consensus/net/frame fs/state/spans fs/state/pace'
PURE_HEADERS='^(stdbool|stddef|stdint|inttypes|limits|string|stdlib|stdalign|isa-l/crc|xxhash)[.]h$'
# Where the errno of the system comes in or goes out.
ERRNO='^((engine/base/(err|env_posix)|consensus/net/(transport|tls|socket)[a-z_]*|fs/fuse/[a-z_]*|tools/[a-z0-9_/]*)[.]c|tests/.*)$'
FUNCTION_LINES=100
C_LINES=900
# The most files that may call each other in a cycle, in fs/ and elsewhere.
FS_CYCLE_FILES=3
CYCLE_FILES=7
# That does not limit a cycle which stays within these.
COMPONENT='^fs/(record|draft|coherence)/'

sources()
{
	find engine consensus fs tools tests -name '*.[ch]' -type f 2>/dev/null | sort
}

# Each source with comments and string contents blanked, as "file:line:code".
code()
{
	sources | xargs -r awk '
	FNR == 1 {inside = 0}
	{
		s = $0; out = ""
		include = s ~ /^[ \t]*#[ \t]*include/
		while (s != "") {
			if (inside) {
				i = index(s, "*/")
				if (!i) break
				s = substr(s, i + 2); inside = 0
			} else if (substr(s, 1, 2) == "/*") {
				inside = 1; s = substr(s, 3)
			} else if (substr(s, 1, 2) == "//") {
				break
			} else if (!include && match(s, /^"([^"\\]|\\.)*"/)) {
				out = out "\"\""; s = substr(s, RLENGTH + 1)
			} else if (match(s, /^\047([^\047\\]|\\.)*\047/)) {
				out = out "0"; s = substr(s, RLENGTH + 1)
			} else {
				match(s, /^.[^\/"\047]*/)
				out = out substr(s, 1, RLENGTH); s = substr(s, RLENGTH + 1)
			}
		}
		print FILENAME ":" FNR ":" out
	}'
}

check_includes()
{
	awk -F: -v folders="$(echo $FOLDERS)" -v gateway_header=$GATEWAY_HEADER -v fs_api="$FS_API" -v shared="$SHARED_PRIVATE" \
		-v friends="$STORE_FRIENDS" '
	function folder(path) {
		sub(/\/?[^\/]*$/, "", path)
		return path ~ /^tests\// ? "tests" : path
	}
	function report(text) {print $1 ":" $2 ": " text}
	BEGIN {
		for (level = split(folders, levels, " "); level; level--)
			for (i = split(levels[level], peers, /[,+]/); i; i--) {
				rank[peers[i]] = level
				joined[peers[i]] = levels[level] ~ /[+]/
			}
	}
	$2 == 1 {
		from = folder($1)
		if (!rank[from])
			report("folder is not in FOLDERS of tests/tidy.sh")
	}
	$3 ~ /^[ \t]*#[ \t]*include[ \t]*<fuse/ && from != "fs/fuse" && from != "tests" {
		report("includes libfuse outside fs/fuse")
	}
	$1 ~ /^fs\// && /struct (store|cluster|tier|lease) *[*{;]|struct store_[a-z]/ {
		report("names a part of the replica; use consensus/replica/replica.h")
	}
	$1 ~ /^fs\// && from !~ /^fs\/(coherence|fuse)$/ && /vfs_shared|replica_clustered|config[.]shared/ {
		report("asks whether there are other nodes; that belongs in fs/coherence")
	}
	$3 ~ /^[ \t]*#[ \t]*include[ \t]*"/ {
		split($3, q, "\"")
		to = folder(q[2])
		if (!rank[to])
			report("include \"" q[2] "\" is not a path from the top")
		else if ((from ~ /^fs\// || $1 ~ fs_api) && to ~ /^(engine|consensus)/ && q[2] !~ fs_api)
			report("includes " q[2] ", which is not in FS_API")
		else if (from ~ /^tools\/s3\/(server|wire)/ && q[2] ~ /^(fs|engine\/tier)\// && q[2] != gateway_header)
			report("includes " q[2] ", but may use only " gateway_header)
		else if (to == from || from == "tests" || (joined[to] && rank[to] == rank[from]))
			next
		else if (rank[to] >= rank[from])
			report("includes " q[2] ", which is not in a lower folder")
		else if (q[2] ~ /_int\.h$/ && (from " " q[2]) !~ shared)
			report("includes the private header " q[2])
		else if (to ~ /^engine\/store\// && from !~ friends)
			report("includes " q[2] ", which is a part of the store")
		else if (from == "consensus/raft" && to ~ /^engine\/(tree|store|object|snapshot|transfer|repair)$/)
			report("includes " q[2] ", but must not know the store")
	}' "$1"
}

# The global symbols of each source outside tests/, as "file symbol type".  Type U is a use.
symbols()
{
	sources | sed -n '/^tests\//d; s/\.c$//p' | while read -r f; do
		{ nm -gP "${TIDY_OBJECTS:-build/release/obj}/$f.o" 2>/dev/null || echo '- unreadable'; } |
			sed "s|^|$f.c |"
	done
}

# A file calls another if it uses a symbol of it.  A cycle is a strongly connected component.
check_cycles()
{
	symbols | awk -v fs_max="$FS_CYCLE_FILES" -v other_max="$CYCLE_FILES" -v component="$COMPONENT" '
	function visit(start, from,    count, i, used) {
		if ((start, from) in reaches)
			return
		reaches[start, from]
		count = split(uses[from], used, " ")
		for (i = 1; i <= count; i++)
			if (used[i] in owner)
				visit(start, owner[used[i]])
	}
	$1 != file[files] {file[++files] = $1}
	$3 == "unreadable" {print $1 ":1: has no object file; run make tidy"; next}
	$3 == "U" {uses[$1] = uses[$1] " " $2; next}
	{owner[$2] = $1}
	END {
		for (a = 1; a <= files; a++)
			visit(file[a], file[a])
		for (a = 1; a <= files; a++) {
			size = outside = 0; names = ""; max = other_max
			for (b = a; b <= files; b++) {
				if (b in placed || !((file[a], file[b]) in reaches && (file[b], file[a]) in reaches))
					continue
				placed[b]; size++; outside += file[b] !~ component; names = names " " file[b]
				if (file[b] ~ /^fs\//)
					max = fs_max
			}
			if (size > max && outside)
				print file[a] ":1: call cycle of " size " files, more than " max ":" names
		}
	}'
}

# A header of another folder could declare what the gateway must not include.
check_gateway_calls()
{
	symbols | awk -v header=$GATEWAY_HEADER -v declared=" $(grep -o '[a-z_]*(' $GATEWAY_HEADER 2>/dev/null | tr '(\n' '  ')" '
	$3 != "U" && $1 ~ /^(fs|engine\/tier)\// && !index(declared, " " $2 " ") {owner[$2] = $1}
	$3 == "U" && $1 ~ /^tools\/s3\/(server|wire)\// {user[$2] = $1}
	END {
		for (name in user)
			if (name in owner)
				print user[name] ":1: calls " name " of " owner[name] ", which is not in " header
	}'
}

check_pure()
{
	for p in $PURE; do
		for f in $p.c $p.h; do
			[ -f "$f" ] || continue
			awk -F: -v f="$f" -v ok="$PURE_HEADERS" '
			$1 != f || $3 !~ /^[ \t]*#[ \t]*include/ {next}
			match($3, /<[^>]*>/) {
				h = substr($3, RSTART + 1, RLENGTH - 2)
				if (h !~ ok)
					print f ":" $2 ": pure file includes <" h ">"
			}
			/engine\/base\/(thread|env_posix)\.h/ {
				print f ":" $2 ": pure file includes a lock or the OS"
			}' "$1"
		done
	done
	awk -F: -v ok="$ERRNO" '/#[ \t]*include[ \t]*<errno\.h>/ && $1 !~ ok {
		print $1 ":" $2 ": errno outside the edges"
	}' "$1"
}

check_calls()
{
	word='(^|[^_[:alnum:]>.])'
	grep -E "$word(strcpy|strcat|sprintf|vsprintf|gets|strtok|atoi|atol|alloca|rand|srand)[[:space:]]*\(" "$1" |
		sed -E 's/^([^:]*:[0-9]+):.*/\1: banned call/'
	grep -v '^tests/' "$1" | grep -E "$word(system|popen)[[:space:]]*\(" |
		sed -E 's/^([^:]*:[0-9]+):.*/\1: shell call outside tests/'
	grep -v '^tests/' "$1" | grep -E "$word(assert[[:space:]]*\()|<assert\.h>" |
		sed -E 's/^([^:]*:[0-9]+):.*/\1: libc assert, use vs_assert/'
	grep -E '^(engine|consensus)/' "$1" | grep -v '^engine/base/assert\.c:' |
		grep -E "$word(printf|fprintf|perror|syslog|puts)[[:space:]]*\(" |
		sed -E 's/^([^:]*:[0-9]+):.*/\1: a library logs/'
}

check_sizes()
{
	sources | xargs -r awk -v max="$FUNCTION_LINES" -v c="$C_LINES" '
	function finish() {
		if (file ~ /\.c$/ && lines > c)
			print file ":" lines ": file has more than " c " lines"
	}
	FNR == 1 {finish(); file = FILENAME; open = 0}
	{lines = FNR}
	/^\{$/ {open = FNR}
	/^\}/ && open {
		if (FNR - open - 1 > max)
			print FILENAME ":" open ": function has " FNR - open - 1 " lines, more than " max
		open = 0
	}
	END {finish()}'
}

check_text()
{
	{ sources; find . -maxdepth 2 \( -name '*.sh' -o -name '*.md' -o -name Makefile \) \
		-not -path './build/*' -not -path ./tests/tidy.sh; } |
		xargs -r grep -nHwE 'TODO|FIXME|XXX' | sed -E 's/^([^:]*:[0-9]+):.*/\1: unfinished mark/'
	sources | grep '\.h$' | while read -r f; do
		head -n1 "$f" | grep -q '^/\*' || echo "$f:1: header without a first comment"
		guard=$(sed -n 's/^#ifndef \([A-Z0-9_]*_H\)$/\1/p' "$f" | head -n1)
		[ -n "$guard" ] && grep -q "^#define $guard\$" "$f" || echo "$f:1: no include guard"
	done
}

# A number as a word or as a part of a test's name.
number()
{
	echo "(^|[^A-Za-z0-9])$1([^0-9]|\$)"
}

# Each invariant of a layer's README, "- E3 ..." or "| E3 | ...", is named by code and by a test.
check_invariants()
{
	for row in E:engine C:consensus V:fs; do
		dir=${row#*:}
		[ -f "$dir/README.md" ] || continue
		numbers=$(sed -nE "s/^[-*|] +\**(${row%%:*}[0-9]+)\b.*/\1/p" "$dir/README.md")
		[ -n "$numbers" ] || echo "$dir/README.md:1: lists no invariant"
		for n in $numbers; do
			grep -rqE --include='*.[ch]' "$(number "$n")" "$dir" ||
				echo "$dir/README.md:1: invariant $n has no assert or comment in code"
			grep -rqE "$(number "$n")" tests --include='*.[ch]' --include='*.sh' --include='*.txt' \
				--exclude=tidy.sh --exclude=mutants.txt ||
				echo "$dir/README.md:1: invariant $n has no test"
		done
	done
}

check_faults()
{
	[ -f "$1" ] || return 0
	sed -nE 's/^[-*] +(F[0-9]+)\b.*/\1/p' "$1" | while read -r n; do
		grep -rqE --include='*.[ch]' --include='*.sh' --exclude=tidy.sh "$(number "$n")" tests ||
			echo "$1:1: fault $n has no test"
	done
}

all()
{
	tmp=$(mktemp) || exit 2
	trap 'rm -f "$tmp"' EXIT
	code >"$tmp"
	check_includes "$tmp"
	check_pure "$tmp"
	check_calls "$tmp"
	check_sizes
	check_cycles
	check_gateway_calls
	check_text
	check_invariants
	check_faults tests/FAULTS.md
}

# expect TEXT: the last report has it
expect()
{
	grep -qF "$1" "$dir/report" || { echo "selftest: not reported: $1"; cat "$dir/report"; exit 1; }
}

# seed FILE LINE...: make a file of the tree under test
seed()
{
	mkdir -p "$dir/$(dirname "$1")"
	f=$dir/$1
	shift
	printf '%s\n' "$@" >"$f"
}

# ring FOLDER COUNT: make that many files, each of which calls the next, and their objects
ring()
{
	name=$(echo "$1" | tr / _)
	mkdir -p "$dir/build/release/obj/$1"
	for i in $(seq "$2"); do
		next=$name$((i % $2 + 1))
		seed "$1/$i.c" "void $next(void);" "void $name$i(void) { $next(); }"
		${CC:-cc} -c "$f" -o "$dir/build/release/obj/$1/$i.o" || exit 1
	done
}

selftest_cycles()
{
	rm -rf "${dir:?}"/*
	ring fs/allowed $FS_CYCLE_FILES
	ring fs/large $((FS_CYCLE_FILES + 1))
	ring fs/draft $((FS_CYCLE_FILES + 1))
	ring engine/allowed $CYCLE_FILES
	ring engine/large $((CYCLE_FILES + 1))
	ring engine/stale $((CYCLE_FILES + 1))
	rm "$dir/engine/stale/1.c"
	seed tools/unbuilt.c ''
	(cd "$dir" && TIDY_OBJECTS='' check_cycles) >"$dir/report"
	expect 'fs/large/1.c:1: call cycle of 4 files, more than 3: fs/large/1.c fs/large/2.c'
	expect 'engine/large/1.c:1: call cycle of 8 files, more than 7'
	expect 'tools/unbuilt.c:1: has no object file'
	[ "$(wc -l <"$dir/report")" = 3 ] || { echo 'selftest: cycles:'; cat "$dir/report"; exit 1; }
}

selftest_gateway()
{
	rm -rf "${dir:?}"/*
	seed fs/api/files.h '/* */' '#ifndef F_H' '#define F_H' 'void files_allowed(void);'
	seed fs/files.c 'void files_allowed(void) {}'
	seed fs/ops/a.c 'void hidden(void) {}'
	seed tools/s3/server/a.c 'void files_allowed(void), hidden(void);' 'void f(void) { files_allowed(); hidden(); }'
	for f in fs/files fs/ops/a tools/s3/server/a; do
		mkdir -p "$dir/build/release/obj/${f%/*}"
		${CC:-cc} -c "$dir/$f.c" -o "$dir/build/release/obj/$f.o" || exit 1
	done
	seed tools/s3/wire/b.c '#include "fs/api/files.h"' '#include "fs/fs.h"' '#include "engine/tier/tier.h"'
	TIDY_ROOT=$dir TIDY_OBJECTS='' sh "$self" | grep -v 'no object file' >"$dir/report"
	expect 'tools/s3/server/a.c:1: calls hidden of fs/ops/a.c'
	expect 'tools/s3/wire/b.c:2: includes fs/fs.h, but may use only'
	expect 'tools/s3/wire/b.c:3: includes engine/tier/tier.h, but may use only'
	[ "$(wc -l <"$dir/report")" = 3 ] || { echo 'selftest: gateway:'; cat "$dir/report"; exit 1; }
}

selftest()
{
	dir=$(mktemp -d) || exit 2
	trap 'rm -rf "$dir"' EXIT
	seed engine/log/a.c '#include "consensus/cluster/b.h"' '#include "a.h"' '#include <errno.h>' \
		'/* strcpy(1) */ char *s = "sprintf(";' '	strcpy(a, b);' '	system(a);' \
		'	assert(a);' '	printf(a);' '	x->system(a); vs_assert(a); snprintf(a);'
	seed engine/log/record.c '#include <unistd.h>' '/* TO''DO */'
	seed consensus/cluster/b.h 'int x;'
	{ echo 'int f(void)'; echo '{'; yes '	x();' | head -n $((FUNCTION_LINES + 1)); echo '}'; } \
		>"$dir/engine/log/long.c"
	yes '' | head -n $((C_LINES + 1)) >"$dir/engine/log/big.c"
	seed engine/README.md '- E1 has all' '- E2 has no test' '- E3 has no code'
	seed fs/README.md '| V1 | is named only by a mutation |'
	seed fs/ops/inv.c '/* V1 */'
	seed tests/mutants.txt 'V1'
	seed consensus/README.md '1. C1 is in an unknown form'
	seed engine/inv.c '/* E1 E2 */'
	seed tests/unit/t.c '/* E1 E3 F07 */'
	seed engine/store/a.c '#include "engine/object/a.h"' '#include "engine/log/log_int.h"'
	seed fs/ops/a.c '#include <fuse.h>' '#include "consensus/cluster/b.h"' '#include "consensus/replica/replica.h"'
	seed fs/ops/b.c '#include "consensus/replica/replica_host.h"' '#include "engine/store/store.h"' \
		'#include "engine/store/keyspace.h"' 'struct store *s;' 'struct keyspace *k; /* struct store *s */'
	seed consensus/replica/replica.h '/* */' '#ifndef R_H' '#define R_H' '#include "consensus/cluster/cluster.h"'
	seed fs/draft/a.c '	if (vfs_shared(fs))'
	seed consensus/raft/a.c '#include "engine/store/store.h"'
	seed tools/admin/a.c '#include "tools/daemon/a.h"' '#include "engine/store/state/pin.h"'
	seed faults.md '- F07 a' '- F08 b'

	TIDY_ROOT=$dir sh "$self" >"$dir/report" && { echo 'selftest: exit 0'; exit 1; }
	expect 'engine/log/a.c:1: includes consensus/cluster/b.h, which is not in a lower'
	expect 'engine/log/a.c:2: include "a.h" is not a path'
	expect 'engine/log/a.c:3: errno outside'
	expect 'engine/log/a.c:5: banned call'
	expect 'engine/log/a.c:6: shell call'
	expect 'engine/log/a.c:7: libc assert'
	expect 'engine/log/a.c:8: a library logs'
	expect 'engine/log/record.c:1: pure file'
	expect 'engine/log/record.c:2: unfinished'
	expect 'consensus/cluster/b.h:1: header without'
	expect 'consensus/cluster/b.h:1: no include guard'
	expect 'engine/log/long.c:2: function has 101'
	expect 'engine/log/big.c:901: file has more'
	expect 'engine/inv.c:1: folder is not in'
	expect 'engine/store/a.c:1: includes engine/object'
	expect 'engine/store/a.c:2: includes the private'
	expect 'fs/draft/a.c:1: asks whether there are other nodes'
	expect 'fs/ops/a.c:1: includes libfuse'
	expect 'fs/ops/a.c:2: includes consensus/cluster/b.h'
	expect 'fs/ops/b.c:1: includes consensus/replica/replica_host.h, which is not in FS_API'
	expect 'fs/ops/b.c:2: includes engine/store/store.h, which is not in FS_API'
	expect 'fs/ops/b.c:4: names a part of the replica'
	expect 'consensus/replica/replica.h:4: includes consensus/cluster/cluster.h, which is not in FS_API'
	expect 'consensus/raft/a.c:1: includes engine/store'
	expect 'tools/admin/a.c:1: includes tools/daemon'
	expect 'tools/admin/a.c:2: includes engine/store/state/pin.h, which is a part'
	expect 'invariant E2 has no test'
	expect 'invariant V1 has no test'
	expect 'consensus/README.md:1: lists no invariant'
	expect 'invariant E3 has no assert'
	expect 'engine/inv.c:1: has no object file'
	[ "$(grep -vc 'no object file' "$dir/report")" = 30 ] ||
		{ echo 'selftest: too much reported:'; cat "$dir/report"; exit 1; }
	TIDY_ROOT=$dir sh "$self" faults "$dir/faults.md" >"$dir/report"
	expect 'fault F08 has no test'
	[ "$(wc -l <"$dir/report")" = 1 ] || { echo 'selftest: faults'; exit 1; }
	selftest_cycles
	selftest_gateway
}

case ${1:-all} in
all) found=$(all) ;;
cycles) found=$(check_cycles) ;;
faults) found=$(check_faults "${2:-tests/FAULTS.md}") ;;
selftest)
	selftest
	exit
	;;
*)
	echo 'usage: tidy.sh [cycles | faults [FILE] | selftest]' >&2
	exit 2
	;;
esac
[ -z "$found" ] || { printf '%s\n' "$found"; exit 1; }
