#!/bin/bash
# Helpers for the cases about volumes; sourced after lib.sh.

volume_field() # NAME FIELD
{
	vs_admin volume list --json | jq -r ".volumes[] | select(.name == \"$1\") | .$2"
}

volume_overwrite() # FILE
{
	python3 - "$1" <<-'END' || fail "a database at 80 % cannot overwrite"
		import os, random, sys
		random.seed(1)
		data = bytearray(open(sys.argv[1], "rb").read())
		fd = os.open(sys.argv[1], os.O_RDWR)
		for n in range(1500):
		    off = random.randrange(len(data) // 4096) * 4096
		    data[off:off + 4096] = page = random.randbytes(4096)
		    assert os.pwrite(fd, page, off) == 4096
		    if n % 100 == 0:
		        os.fsync(fd)
		os.close(fd)
		assert open(sys.argv[1], "rb").read() == data
	END
}

# The limits of the empty volume `a`, which has 8M and 20 files, beside the empty volume `b`.
volume_check_limits()
{
	local used i
	[ "$(df --output=size -B1 "$MNT/a" | tail -n1)" -eq $((8 << 20)) ] || fail "df: $(df "$MNT/a")"
	vs_expect 1 "error writing '$MNT/a/full': Disk quota exceeded" dd if=/dev/urandom of="$MNT/a/full" bs=64k count=200
	used=$(volume_field a used_bytes)
	((used <= 8 << 20 && used > (8 << 20) - 70000)) || fail "a full volume uses $used bytes"
	(($(stat -c %s "$MNT/a/full") > (8 << 20) - 140000)) || fail "accepted bytes are missing"
	vs_expect 0 'a (' vs_admin health
	grep -qx healthy "$T/out" || fail "a full volume is no fault: $(cat "$T/out")"
	vs_expect 0 "veristore_volume_used_bytes{volume=\"a\"} $used" vs_admin metrics
	vs_expect 1 'Disk quota exceeded' fallocate -l 1M "$MNT/a/reserved"
	head -c 2M /dev/urandom >"$MNT/b/other" || fail "another volume is affected"
	vs_expect 1 'Disk quota exceeded' cp "$MNT/b/other" "$MNT/a/copy"
	vs_expect 3 'cannot be lower' vs_admin volume resize a --size 4M

	# The room of a removed file is there for the next write, and so is that of overwritten bytes.
	rm "$MNT"/a/* || fail "cannot delete from a full volume"
	head -c $((1640 * 4096)) /dev/urandom >"$MNT/a/db" || fail "the room of a removed file is missing"
	volume_overwrite "$MNT/a/db"

	for i in $(seq 18); do
		echo "$i" >"$MNT/a/$i" || fail "file $i is refused"
	done
	vs_expect 1 'Disk quota exceeded' touch "$MNT/a/19"
	vs_expect 0 '' dd if="$MNT/a/2" of="$MNT/a/1"
	rm "$MNT/a/18"
	vs_expect 0 '' touch "$MNT/a/19"
	[ "$(volume_field a files)" = 20 ] || fail "it counts $(volume_field a files) files"
}

volume_check_borders()
{
	local call
	echo x >"$MNT/b/x"
	for call in rename link; do
		vs_expect 1 'cross-device' python3 -c "import os; os.$call('$MNT/b/x', '$MNT/x')"
		vs_expect 1 'cross-device' python3 -c "import os; os.$call('$MNT/b/x', '$MNT/a/x')"
	done
	mkdir "$MNT/dir"
	vs_expect 1 'not permitted' mv "$MNT/b" "$MNT/dir/"
	vs_expect 1 'not permitted' mv -T "$MNT/dir" "$MNT/b"
	vs_expect 1 'not permitted' rmdir "$MNT/b"
	exec 7>>"$MNT/b/x"
	flock 7
	vs_expect 3 'is in use: a program has /b/x open' vs_admin volume delete b --yes
	exec 7>&-
	vs_expect 0 'deleted volume b' vs_admin volume delete b --yes
	[ ! -e "$MNT/b" ] || fail "a deleted volume is still there"
}
