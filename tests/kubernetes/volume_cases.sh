# The cases of the driver: what pods get, and what they notice of its failures.
# shellcheck shell=bash

shares_a_volume()
{
	create_volume shared $((1 << 30))
	claim shared
	create_pod first shared
	NODE=node-2 start_pod second shared
	kubectl wait pod/first --for condition=Ready --timeout "${WAIT_S}s"
	in_pod first 'echo hello >/data/greeting'
	same "$(in_pod second 'cat /data/greeting')" hello
	same "$(elsewhere shared cat greeting)" hello
	eventually prints '^1073741824$' kubelet_capacity shared
	delete_pods second
}

kubelet_capacity() # CLAIM
{
	kubectl get --raw "/api/v1/nodes/$NODE/proxy/stats/summary" |
		jq --arg claim "$1" '.pods[].volume[]? | select(.pvcRef.name == $claim) | .capacityBytes'
}

enforces_the_size()
{
	local fill='dd if=/dev/urandom of=/data/large bs=1M count=24 conv=fsync'
	create_volume small $((16 << 20))
	claim small
	start_pod small small
	refuses 'quota exceeded' in_pod small "$fill"
	controller ControllerExpandVolume "{\"volume_id\": \"small\", \"capacity_range\": {\"required_bytes\": $((64 << 20))}}"
	in_pod small "$fill"
	delete_pods small
}

restores_a_snapshot()
{
	controller CreateSnapshot '{"source_volume_id": "shared", "name": "monday"}'
	in_pod first 'echo later >/data/newer'
	create_volume restored $((1 << 30)) '"volume_content_source": {"snapshot": {"id": "shared@monday"}}'
	claim restored
	start_pod restored restored
	same "$(in_pod restored 'cat /data/*')" hello
	delete_pods restored
}

mounts_read_only()
{
	start_pod reader shared '.volumes[0].persistentVolumeClaim.readOnly = true'
	same "$(in_pod reader 'cat /data/greeting')" hello
	refuses 'Read-only file system' in_pod reader 'touch /data/forbidden'
	refuses 'Read-only file system' touch "$(target_of reader)/forbidden"
	in_pod first 'touch /data/allowed'
	delete_pods reader
}

applies_fs_group_and_sub_path()
{
	create_volume group $((64 << 20))
	claim group
	start_pod user group '.securityContext = {runAsUser: 1000, runAsGroup: 1000, fsGroup: 2000} |
		.containers[0].volumeMounts += [{name: "data", mountPath: "/part", subPath: "a/b"}]'
	in_pod user 'echo top >/data/file; echo part >/part/file'
	same "$(elsewhere group stat -c '%n %u:%g' file a/b/file | xargs)" 'file 1000:2000 a/b/file 1000:2000'
	same "$(in_pod user 'cat /data/a/b/file')" part
	delete_pods user
}

events_of() # POD
{
	kubectl get events --field-selector "involvedObject.name=$1"
}

refuses_a_missing_volume()
{
	claim missing
	create_pod homeless missing
	eventually prints "FailedMount.*'missing' does not exist" events_of homeless
	same "$(kubectl get pod homeless -o jsonpath='{.status.phase}')" Pending
	delete_pods homeless
}

writers_start()
{
	cp "$SRC/tests/kubernetes/writer.sh" "$T/outside/"
	start_writer writer-wal node-1
	start_writer writer-delete node-2
	writers_go_on
}

survives_deleted_plugin()
{
	k delete pod "$(pod_of node)" "$(pods_of controller)" --timeout "${WAIT_S}s"
	writers_go_on
	await_release
	# The new plugin can publish and unpublish what the old one has staged.
	start_pod later shared
	same "$(in_pod later 'cat /data/greeting')" hello
	delete_pods later first
	writers_go_on
}

# A crash of the worker can fail a create that is under way (docs/crashes.md), so the writers create nothing.
survives_killed_worker()
{
	local crashes
	writers_go_on
	for crashes in 1 2 3; do
		k exec "$(pod_of mounter)" -- kill -KILL "$(client_field shared pid)"
		eventually prints "^$crashes\$" client_field shared worker_crashes
		writers_go_on
	done
}

# In a mount of the volume.
verify_writer() # WRITER
{
	python3 - "$1" "$T/outside/$1.acknowledged" <<-'END'
		import hashlib, pathlib, sqlite3, sys
		top = pathlib.Path(sys.argv[1])
		rounds = [line.split() for line in open(sys.argv[2])]
		database = sqlite3.connect(top / "database")
		blocks = open(top / "blocks", "rb")
		def checksum(data): return hashlib.sha256(data).hexdigest()
		def block(n): return blocks.seek(int(n) * 16384) and blocks.read(16384)
		assert rounds
		assert [line.split() for line in open(top / "log")] == rounds, "the log differs"
		assert [n for n, c in rounds if checksum(block(n)) != c] == [], "blocks differ"
		assert {f.name: checksum(f.read_bytes()) for f in (top / "files").iterdir()} == dict(rounds)
		assert database.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
		assert database.execute("SELECT n, checksum FROM rounds ORDER BY n").fetchall() == [(int(n), c) for n, c in rounds]
	END
}

writers_lost_nothing()
{
	local writer
	writers_go_on
	touch "$T/outside/stop"
	for writer in "${WRITERS[@]}"; do
		kubectl wait "pod/$writer" --for 'jsonpath={.status.phase}=Succeeded' --timeout "${WAIT_S}s"
		same "$(cat "$T/outside/$writer.errors")" ""
		elsewhere shared verify_writer "$writer"
	done
	delete_pods "${WRITERS[@]}"
}

keeps_a_second_writer_out()
{
	create_volume once $((64 << 20))
	MODE=ReadWriteOnce claim once
	start_pod database once
	in_pod database 'echo row >/data/table && test ! -e /data/.snapshots'
	OPTIONS=exclusive refuses 'another client' elsewhere once true
	delete_pods database
	OPTIONS=exclusive eventually prints row elsewhere once cat table
}

# To the cluster, a stopped client is a dead node.
fences_a_lost_lock()
{
	local pids
	create_volume locked $((64 << 20))
	claim locked
	cat >"$T/outside/holder.sh" <<-'END'
		exec 3>>/data/lock && flock 3 && echo old >/data/owner && touch /outside/locked
		until [ -e /outside/taken ]; do sleep 0.2; done
		echo stale | dd of=/data/owner conv=notrunc,fsync 2>/outside/holder.errors
		echo $? >/outside/holder.status
	END
	start_pod holder locked '.containers[0].command = ["sh", "/outside/holder.sh"]'
	eventually test -e "$T/outside/locked"
	same "$(elsewhere locked sh -c 'flock -n -E 75 lock true; echo $?')" 75
	pids=("$(client_field locked supervisor_pid)" "$(client_field locked pid)")
	k exec "$(pod_of mounter)" -- kill -STOP "${pids[@]}"
	elsewhere locked timeout "$WAIT_S" flock lock sh -c 'echo new >owner'
	touch "$T/outside/taken"
	k exec "$(pod_of mounter)" -- kill -CONT "${pids[@]}"
	eventually prints . cat "$T/outside/holder.errors"
	eventually test -s "$T/outside/holder.status"
	prints 'Input/output error' cat "$T/outside/holder.errors"
	same "$(elsewhere locked cat owner)" new
	delete_pods holder
}

has_ended() # POD
{
	kubectl get pod "$1" -o jsonpath='{.status.phase}' | grep -E 'Succeeded|Failed'
}

nothing_hangs()
{
	! pgrep -a --runstates D 'dd|veristore'
}

# Everything that is written to a target must reach the volume, or fail.
probe_target() # DIRECTORY
{
	local n=0
	until [ -e "$T/probed" ]; do
		n=$((n + 1))
		if dd if=/dev/zero of="$1/probe-$n" count=1 conv=fsync 2>/dev/null; then echo "probe-$n"; fi
		sleep 0.05
	done
}

is_honest() # POD: it is not Ready, or its volume works
{
	prints '^false$' kubectl get pod "$1" -o jsonpath='{.status.containerStatuses[0].ready}' || in_pod "$1" 'touch /data/works'
}

recovers_from_killed_mounter()
{
	local busy='while dd if=/dev/zero of=/data/busy bs=64k count=16 conv=notrunc,fsync 2>/dev/null; do :; done' target prober plugin
	plugin=$(container_of "$(pod_of node)")
	start_pod busy shared ".containers[0].command = [\"sh\", \"-c\", \"$busy\"]"
	start_pod idle shared '.restartPolicy = "Always"'
	start_pod part shared '.restartPolicy = "Always" | .containers[0].volumeMounts[0].subPath = "part"'
	NODE=node-2 start_pod far shared ".containers[0].command = [\"sh\", \"-c\", \"${busy/busy/far}\"]"
	target=$(target_of idle)
	probe_target "$target" >"$T/probes" &
	prober=$!
	eventually test -s "$T/probes"

	kill_container "$(pod_of mounter)"
	eventually has_ended busy
	eventually prints '^hello$' in_pod idle 'cat /data/greeting'
	omits '^0$' kubectl get pod idle -o jsonpath='{.status.containerStatuses[0].restartCount}'
	same "$(container_of "$(pod_of node)")" "$plugin"
	start_pod next shared
	in_pod next 'cp /data/greeting /data/copy'
	same "$(elsewhere shared cat copy)" hello
	eventually test -e "$target/copy"
	touch "$T/probed"
	wait $prober
	elsewhere shared xargs -a "$T/probes" ls >/dev/null
	eventually nothing_hangs
	eventually is_honest part
	refuses '^$' has_ended far
	delete_pods busy idle part far next
}

# The members of the first release stand for a cluster that runs elsewhere.
serves_an_external_cluster()
{
	helm install driver "$CHART" -n "$NS" --set driverName=external.veristore,storageClass.name=external \
		--set external.provisionerSecret=veristore-provisioner,external.clientSecret=veristore-client
	await_rollout deployment/driver-veristore-controller daemonset/driver-veristore-node
	RELEASE=driver eventually create_volume copy $((1 << 30)) '"volume_content_source": {"volume": {"id": "restored"}}'
	claim copy copy external.veristore
	start_pod copy copy
	same "$(in_pod copy 'cat /data/greeting')" hello
	delete_pods copy
	eventually nothing_is_mounted
	helm uninstall driver -n "$NS"
}

has_no_mounts() # NODE
{
	omits 'kubernetes.io(~|/)csi/' on_node "$1" cat /proc/self/mounts
}

nothing_is_mounted()
{
	local name
	for name in "${NODES[@]}"; do
		has_no_mounts "$name"
	done
}

deletes_a_volume()
{
	eventually nothing_is_mounted
	prints small admin veristore-0 volume list
	controller DeleteVolume '{"id": "small"}'
	omits small admin veristore-0 volume list
}
