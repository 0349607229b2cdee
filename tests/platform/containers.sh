#!/bin/bash
# docs/containers.md: podman, Samba and Ganesha on a supervised client whose worker is killed.
# shellcheck source=tests/mount/lib.sh
. "$(dirname "$0")/../mount/lib.sh"
. "$SRC/tests/mount/lib_cluster.sh"
. "$SRC/tests/mount/lib_client.sh"
. "$SRC/tests/platform/podman.sh"
need podman runc busybox smbd smbclient ganesha.nfsd nfs-cp ip
vs_unshare --net
isolate_podman
mkdir -p /var/lib/{samba/private,nfs/ganesha} /{run,var/log,var/cache}/samba

block() # NAME
{
	awk -v mark="<!-- $1 -->" '$0 == mark {on = 1; next} on && /^    / {print; seen = 1; next} on && seen {exit}' \
		"$SRC/docs/containers.md" | sed "s|/mnt/files|$T/c|; s|/srv/rootfs|$T/rootfs|"
}

crash()
{
	local count
	count=$(client_field c worker_crashes)
	kill -KILL "$(client_field c pid)"
	vs_wait 60 client_is c worker_crashes $((count + 1)) 2>/dev/null || fail "no worker follows"
}

restart()
{
	vs_expect 0 restarted eval "$(block restart)"
}

cl_form 1
client_start c 1 supervise
client_field c supervisor_pid >"$T/c.pid"
chmod 755 "$T" && chmod 777 "$T/c"

mkdir -p "$T/rootfs/bin" "$T/c/job"
cp "$(command -v busybox)" "$T/rootfs/bin" && "$T/rootfs/bin/busybox" --install "$T/rootfs/bin"
seq 1000 >"$T/c/job/input"
: >"$T/c/job/log"
cat >"$T/c/job/run.sh" <<-'END'
	cd /data && exec 3<input
	until [ -e end ]; do
		n=$((n + 1))
		seq 1000 | cmp - input && ls >/dev/null || exit 1
		echo $n | dd of=log oflag=append conv=notrunc,fsync 2>/dev/null && echo $n >>/acknowledged
	done
	cmp - input <&3
END
vs_expect 0 '' eval "$(block podman)"
for n in $(seq 100); do
	touch "$T/before"
	vs_wait 60 test "$T/rootfs/acknowledged" -nt "$T/before" || fail "the container stops before kill $n: $(podman logs job 2>&1)"
	crash
done
touch "$T/c/job/end"
[ "$(podman wait job)" = 0 ] || fail "the container fails: $(podman logs job 2>&1)"
vs_expect 0 '' podman rm job
sort -cnu "$T/m1/job/log" || fail "a line was applied twice"
! grep -vxFf "$T/m1/job/log" "$T/rootfs/acknowledged" || fail "acknowledged lines are missing"

printf '%s\n' '[global]' 'map to guest = bad user' 'guest ok = yes' "$(block samba)" >"$T/smb.conf"
smbd --foreground --debug-stdout --configfile="$T/smb.conf" >"$T/samba.err" 2>&1 </dev/null &
samba=$!
printf '%s\n' 'NFS_CORE_PARAM { Protocols = 4; Enable_RQUOTA = false; }' 'NFSV4 { Graceless = true; }' "$(block ganesha)" >"$T/ganesha.conf"
ganesha.nfsd -F -f "$T/ganesha.conf" -L "$T/ganesha.err" -p /run/ganesha.pid &

smb()
{
	smbclient --configfile="$T/smb.conf" -N //127.0.0.1/files -c "$*"
}

url()
{
	echo "nfs://127.0.0.1/files/$1?version=4"
}

vs_wait 60 smb ls >"$T/out" 2>&1 || fail "Samba does not start: $(cat "$T/out")"
vs_wait 60 nfs-ls "$(url job)" >"$T/out" 2>&1 || fail "Ganesha does not start: $(cat "$T/out")"
for event in true crash restart; do
	$event
	echo "after $event" | tee -a "$T/m1/shared" >>"$T/expected"
	vs_expect 0 '' smb "get shared $T/smb.$event; put $T/smb.$event smb.$event"
	vs_expect 0 '' nfs-cp "$(url shared)" "$T/nfs.$event"
	vs_expect 0 '' nfs-cp "$T/nfs.$event" "$(url nfs.$event)"
	vs_expect 0 "smb.$event" nfs-ls "$(url '')"
	cmp "$T/expected" "$T/m1/smb.$event" && cmp "$T/expected" "$T/m1/nfs.$event" || fail "wrong data after $event"
done
kill $samba $!
wait
client_stop c
