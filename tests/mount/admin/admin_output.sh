#!/bin/bash
# No command overwrites its input or a store, however the path is spelled, and copies of
# private data are private.
. "$(dirname "$0")/../lib.sh"

expect_mode() # MODE FILE
{
	[ "$(stat -c %a "$2")" = "$1" ] || fail "$2 has mode $(stat -c %a "$2"), not $1"
}

next_backup() # ARGUMENTS...
{
	seq 5000 >>mnt/file
	vs_expect 0 '' vs_admin backup "$@"
}

append_to() # FILE COMMAND...
{
	"${@:2}" >>"$1"
}

checksums()
{
	find data full first second -type f -print0 | sort -z | xargs -0 md5sum
}

cd "$T" || exit 1
vs_mount segment=4M
next_backup retired
next_backup full
next_backup --since full first
next_backup --since first second
next_backup --force --since second retired # a rotation may reuse the names of an older chain

# Backups of named snapshots form chains too.
for name in a b c; do vs_expect 0 '' vs_admin snapshot create $name; done
vs_expect 0 '' vs_admin backup --snapshot a snap-a
vs_expect 0 '' vs_admin backup --snapshot b --since snap-a snap-b
vs_expect 3 'would overwrite' vs_admin backup --snapshot c --since snap-b snap-a

# Modes
expect_mode 600 full
vs_expect 0 '' append_to redirected vs_admin backup -
expect_mode 600 redirected
(umask 077 && echo secret >private)
vs_expect 0 '' vs_admin object put private private
expect_mode 600 mnt/private
vs_expect 0 '' vs_admin object get private copy
expect_mode 600 copy
vs_expect 0 '' vs_admin object get file copy
expect_mode 600 copy
vs_expect 0 '' vs_admin object get file public
expect_mode 644 public
vs_expect 0 '' vs_admin restore full restored
vs_expect 0 '' vs_admin repair restored repaired
[ -z "$(find restored repaired -perm /077)" ] || fail "not private: $(find re*ed -perm /077)"

# An object and its own file in the mount
ln mnt/file mnt/link
vs_expect 3 'same file' vs_admin object get file mnt/link
vs_expect 3 'same file' append_to mnt/file vs_admin object get file
vs_expect 3 'same file' vs_admin object put file mnt/file

# A link like /dev/stdout is written through.
ln -s /proc/self/fd/1 stdout
vs_expect 0 secret vs_admin object get private stdout
[ -L stdout ] || fail "the link to standard output was replaced"
vs_unmount

vs_expect 0 '' vs_admin fsck --repair data
echo finding >>data/veristore.fsck
checksums >before
ln full hard && ln -s full soft && ln -s . here && ln -s data/tree tree-link
for name in full ./full "$T/full" mnt/../full hard soft here/full; do
	vs_expect 3 'would overwrite' vs_admin backup --force --since full "$name"
	vs_expect 3 'would overwrite' vs_admin backup --force --since "$name" full
done
vs_expect 3 'would overwrite' vs_admin backup --force --since - full < <(cat full)
vs_expect 3 'would overwrite' append_to full vs_admin backup --since full -
vs_expect 3 'would overwrite' vs_admin backup --force --since second first
vs_expect 3 'would overwrite' vs_admin backup --force --since second full

for name in data/* data/log/00000000 data/log/new data/building here/data/super tree-link; do
	vs_expect 3 'part of the store' vs_admin backup "$name"
	vs_expect 3 'part of the store' vs_admin object get file "$name"
done
vs_expect 3 'part of the store' append_to data/tree vs_admin backup -
vs_expect 3 'part of the store' vs_admin restore full data/log/new
vs_expect 3 'part of the store' vs_admin repair data data/log
vs_expect 3 'would overwrite' vs_admin repair data here/data/
vs_expect 3 'holds a store' vs_admin repair restored data
vs_expect 3 'would overwrite' vs_admin restore full full
mkdir unfinished && touch unfinished/building && cp full unfinished/tree
vs_expect 3 'would overwrite' vs_admin restore unfinished/tree unfinished
checksums | diff before - || fail "a refused command changed a file"

vs_expect 0 '' vs_admin restore retired second first full whole
vs_admin -s whole object get file | cmp - public || fail "the chain restores other contents"
