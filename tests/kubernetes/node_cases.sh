# The cases of whole nodes: their mounters are replaced, they are drained, and they die.
# shellcheck shell=bash

mounters_are_not() # POD...
{
	local pod
	for pod; do
		omits "$pod" pods_of mounter
	done
}

# The writers end at their first error, and are not restarted.
upgrades_the_mounters()
{
	local change old
	start_pod keeper shared '.containers[0].command = ["flock", "/data/kept", "sleep", "1000000"]'
	eventually refuses '^$' elsewhere shared flock -n kept true
	for change in 'upgrade --set node.mounterResources.requests.cpu=101m' "helm rollback veristore -n $NS"; do
		read -ra old <<<"$(pods_of mounter)"
		$change
		await_release
		mounters_are_not "${old[@]}"
		writers_go_on
		refuses '^$' elsewhere shared flock -n kept true
	done
	delete_pods keeper
	elsewhere shared flock -w "$WAIT_S" kept true
}

drain() # NODE SECONDS [KUBECTL_ARGUMENT...]
{
	kubectl drain "$1" --ignore-daemonsets --delete-emptydir-data --force --timeout "$2s" "${@:3}"
}

# Each drain evicts a member and one writer, which goes on elsewhere.  The member waits for its disk.
drains_each_node()
{
	local step host writer next
	for step in 'node-1 writer-wal node-3' 'node-2 writer-delete node-1' 'node-3 writer-wal node-2'; do
		read -r host writer next <<<"$step"
		drain "$host" "$WAIT_S"
		eventually has_no_mounts "$host"
		refuses 'disruption budget' drain "$next" 4 --pod-selector app.kubernetes.io/component=member
		kubectl uncordon "$next"
		start_writer "$writer" "$next"
		writers_go_on
		kubectl uncordon "$host"
		await_release
	done
}

databases() # [KUBECTL_ARGUMENT...]
{
	kubectl get pod -l app=database "$@" -o jsonpath='{.items[*].metadata.name}'
}

rows_of() # POD acknowledged|refused
{
	if [ -e "$T/outside/$1.$2" ]; then wc -l <"$T/outside/$1.$2"; else echo 0; fi
}

has_rows() # POD acknowledged|refused MORE_THAN
{
	(($(rows_of "$1" "$2") > $3))
}

# In a mount of the volume.  A row that was under way when its node died may be there or not.
verify_database() # OLD_POD NEW_POD
{
	local file
	same "$(sqlite3 database 'PRAGMA integrity_check')" ok
	sqlite3 database 'SELECT text FROM rows ORDER BY rowid' >"$T/rows"
	for file in "$T/rows" log; do
		same "$(cut -d' ' -f1 "$file" | uniq | xargs)" "$1 $2"
		same "$(cat "$T/outside"/{"$1","$2"}.acknowledged | grep -vxFf "$file")" ""
	done
}

# The node is only cut off, which looks the same to the others, and lets its database try again later.
# It also has a member.  The taint comes at once, while the cluster still waits for the old mount.
moves_a_database_off_a_dead_node()
{
	local old new host died rows
	cp "$SRC/tests/kubernetes/database.sh" "$T/outside/"
	create_volume rows $((64 << 20))
	MODE=ReadWriteOnce claim rows
	pod_spec rows 'del(.nodeSelector, .restartPolicy) | .terminationGracePeriodSeconds = 3600 |
		.containers[0].command = ["sh", "/outside/database.sh"]' |
		jq '{app: "database"} as $labels | {apiVersion: "apps/v1", kind: "Deployment", metadata: {name: "database"},
			spec: {selector: {matchLabels: $labels}, template: {metadata: {$labels}, spec: .}}}' | kubectl create -f -
	kubectl rollout status deployment/database --timeout "${WAIT_S}s"
	old=$(databases)
	host=$(kubectl get pod "$old" -o jsonpath='{.spec.nodeName}')
	eventually has_rows "$old" acknowledged 5

	ip link set "$host" down
	died=$SECONDS
	kubectl taint node "$host" node.kubernetes.io/out-of-service=nodeshutdown:NoExecute
	eventually prints . databases --field-selector "spec.nodeName!=$host"
	new=$(databases --field-selector "spec.nodeName!=$host")
	eventually has_rows "$new" acknowledged 0
	died=$((SECONDS - died)) rows=$(rows_of "$old" acknowledged)
	echo "the new pod has committed after $died s"

	ip link set "$host" up
	kubectl taint node "$host" node.kubernetes.io/out-of-service-
	await_release
	eventually has_rows "$old" refused $(($(rows_of "$old" refused) + 5))
	eventually has_rows "$new" acknowledged $(($(rows_of "$new" acknowledged) + 5))
	same "$(rows_of "$old" acknowledged) $(rows_of "$new" refused)" "$rows 0"
	kubectl delete deployment database
	eventually prints . kubectl get pod "$new" -o jsonpath='{.metadata.deletionTimestamp}'
	touch "$T/outside"/{"$old","$new"}.stop
	eventually omits . databases
	elsewhere rows verify_database "$old" "$new"
	((died <= 60)) || fail "the new pod has committed only after $died s"
}

# The state directory of the driver outlasts the node's mounts and processes.
survives_a_power_loss()
{
	create_volume powered $((64 << 20))
	MODE=ReadWriteOnce claim powered
	start_pod powered powered '.restartPolicy = "Always"'
	in_pod powered 'echo before | dd of=/data/file conv=fsync'
	touch "$KUBE_DIR/$NODE/powered-off"
	kill -KILL "$(<"$KUBE_DIR/$NODE/pid")"
	eventually test ! -e "$KUBE_DIR/$NODE/powered-off"
	eventually prints '^before$' in_pod powered 'cat /data/file'
	in_pod powered 'echo after >>/data/file'
	await_release
	same "$(elsewhere powered xargs -a file)" 'before after'
	delete_pods powered
}
