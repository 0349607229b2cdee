# git and sqlite work from the mounts of three nodes, in turn and at once.
. "$(dirname "$0")/../lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
command -v git >/dev/null && command -v sqlite3 >/dev/null || skip "git or sqlite3 is missing"

cl_form 3

# --- sqlite, one database from all nodes in turn and at once
sqlite3 "$T/m1/db" 'create table t(n integer primary key, who text);' || fail "create table"
insert()
{
	local n
	for n in 1 2 3; do
		sqlite3 -cmd '.timeout 60000' "$T/m$1/db" "insert into t(who) values('$1.$n');" || return 1
	done
}
insert 1 && insert 2 && insert 3 || fail "insert in turn"
insert 1 & a=$!
insert 2 & b=$!
wait "$a" && wait "$b" || fail "insert from two nodes at once"
[ "$(sqlite3 "$T/m3/db" 'select count(*), count(distinct who) from t; pragma integrity_check;' |
	tr '\n' ' ')" = '15|9 ok ' ] || fail "the database lost something"

# --- git, one repository from all nodes in turn
export GIT_AUTHOR_NAME=t GIT_AUTHOR_EMAIL=t@t GIT_COMMITTER_NAME=t GIT_COMMITTER_EMAIL=t@t \
	HOME=$T GIT_CONFIG_GLOBAL=/dev/null
git init -q -b main "$T/m1/repo" || fail "git init"
for n in 1 2 3 1; do
	cd "$T/m$n/repo" || fail "no repository on node $n"
	echo "$n" >>file
	git add file && git commit -q -m "from $n" || fail "git commit on node $n"
done
cd /
[ "$(git -C "$T/m2/repo" log --oneline | wc -l)" = 4 ] || fail "commits are missing"
git -C "$T/m3/repo" fsck --strict >/dev/null 2>"$T/fsck.err" || fail "git fsck: $(cat "$T/fsck.err")"
[ -z "$(git -C "$T/m1/repo" status --porcelain)" ] || fail "the work tree is not clean"
exit 0
