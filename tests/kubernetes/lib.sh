# Helpers for the cases of run.sh.  A case is a function that runs with `set -e`.
# shellcheck shell=bash

# With this namespace, the members' addresses have more than 63 bytes.
NS=storage-system-with-a-long-name
WAIT_S=${WAIT_S:-240}
NODES=(node-1 node-2 node-3)
NODE=${NODES[0]} # where a case's pods run, unless it says otherwise

fail()
{
	echo "failed: $*" >&2
	exit 1
}

same() # ACTUAL EXPECTED
{
	[ "$1" = "$2" ] || fail "got '$1', expected '$2'"
}

prints() # TEXT COMMAND...
{
	local output
	output=$("${@:2}" 2>&1) || true
	grep -E -- "$1" <<<"$output" || { echo "$output" && return 1; }
}

omits() # TEXT COMMAND...
{
	local output
	output=$("${@:2}") || fail "${*:2}"
	! grep -E -- "$1" <<<"$output" || fail "${*:2} printed '$1'"
}

refuses() # TEXT COMMAND...
{
	local output
	if output=$("${@:2}" 2>&1); then fail "succeeded: ${*:2}"; fi
	grep -qE -- "$1" <<<"$output" || fail "${*:2} said '$output', expected '$1'"
}

eventually() # COMMAND...
{
	local deadline=$((SECONDS + WAIT_S)) output
	until output=$("$@" 2>&1); do
		((SECONDS < deadline)) || fail "timed out: $*: $output"
		sleep 1
	done
}

# --- the nodes ---

on_node() # NODE COMMAND...
{
	nsenter --target "$(<"$KUBE_DIR/$1/pid")" --mount --net --uts --pid "${@:2}"
}

images() # ARGUMENT...: ctr images, on each node
{
	local node
	for node in "${NODES[@]}"; do
		on_node "$node" ctr -n k8s.io images "$@"
	done
}

# --- the release ---

k()
{
	kubectl -n $NS "$@"
}

describe_cluster()
{
	kubectl get pods -A -o wide
	kubectl get events -A --field-selector type=Warning --sort-by lastTimestamp | tail -n 8
	k logs -l 'app.kubernetes.io/component in (member, node, mounter, controller)' --all-containers --prefix --tail 5 | cut -c-240
}

upgrade() # HELM_ARGUMENT...
{
	helm upgrade veristore "$CHART" -n $NS --reset-then-reuse-values --timeout "${WAIT_S}s" "$@"
}

await_rollout() # KIND/NAME...
{
	local object
	for object; do
		k rollout status "$object" --timeout "${WAIT_S}s"
	done
}

has_no_old_mounter()
{
	same "$(pods_of mounter | wc -w)" ${#NODES[@]}
}

await_pods()
{
	await_rollout statefulset/veristore deployment/veristore-controller daemonset/veristore-{node,mounter}
	eventually has_no_old_mounter
}

await_release()
{
	await_pods
	eventually admin veristore-0 health
}

pods_of() # COMPONENT [KUBECTL_ARGUMENT...]
{
	k get pod -l "app.kubernetes.io/component=$1,app.kubernetes.io/instance=${RELEASE:-veristore}" "${@:2}" -o jsonpath='{.items[*].metadata.name}'
}

pod_of() # COMPONENT: on $NODE
{
	pods_of "$1" --field-selector "spec.nodeName=$NODE"
}

pod_field() # POD JSONPATH
{
	k get pod "$1" -o jsonpath="{$2}"
}

secret() # NAME KEY
{
	k get secret "$1" -o json | jq -er --arg key "$2" '.data[$key]' | base64 -d
}

admin() # POD ARGUMENT...
{
	k exec "$1" -c member -- veristore-admin -s /run/veristore/data "${@:2}"
}

container_of() # POD
{
	pod_field "$1" '.status.containerStatuses[0].containerID' | sed 's,.*/,,'
}

signal_container() # POD SIGNAL [--all]
{
	on_node "$(pod_field "$1" .spec.nodeName)" ctr -n k8s.io tasks kill "${@:3}" --signal "$2" "$(container_of "$1")"
}

# All of its processes at once, as the kernel does when a container is out of memory.
kill_container() # POD
{
	local before
	before=$(container_of "$1")
	signal_container "$1" KILL --all
	eventually has_restarted "$1" "$before"
}

has_restarted() # POD CONTAINER
{
	[ "$(container_of "$1")" != "$2" ] && [ "$(pod_field "$1" '.status.containerStatuses[0].ready')" = true ]
}

# --- volumes and their users ---

# What a sidecar would do.  The path of the socket is too long for an address.
controller() # METHOD JSON
{
	(cd "$KUBE_DIR"/node-*/root/var/lib/kubelet/pods/"$(pod_field "$(pods_of controller)" .metadata.uid)/volumes/kubernetes.io~empty-dir/socket" &&
		"$SRC/tests/mount/deployment/csi_client.py" csi.sock "$@")
}

create_volume() # NAME BYTES [MORE_FIELDS]
{
	controller CreateVolume "{\"name\": \"$1\", \"capacity_range\": {\"required_bytes\": $2},
		\"volume_capabilities\": [{\"mount\": {}, \"access_mode\": {\"mode\": \"MULTI_NODE_MULTI_WRITER\"}}]${3:+, $3}}"
}

claim() # NAME [VOLUME [DRIVER]]
{
	kubectl create -f - <<-END
		{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "$1"}, "spec": {
		 "storageClassName": "", "capacity": {"storage": "1Gi"}, "accessModes": ["${MODE:-ReadWriteMany}"],
		 "claimRef": {"namespace": "default", "name": "$1"},
		 "csi": {"driver": "${3:-csi.veristore}", "volumeHandle": "${2:-$1}"}}}
		{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "$1"}, "spec": {
		 "storageClassName": "", "volumeName": "$1", "accessModes": ["${MODE:-ReadWriteMany}"], "resources": {"requests": {"storage": "1Gi"}}}}
	END
}

# The claim is on /data, and $T/outside on /outside.
pod_spec() # CLAIM [JQ_FILTER]
{
	jq -n --arg claim "$1" --arg node "$NODE" --arg outside "$T/outside" '{
		nodeSelector: {"kubernetes.io/hostname": $node},
		restartPolicy: "Never", terminationGracePeriodSeconds: 1, automountServiceAccountToken: false,
		containers: [{name: "main", image: "localhost/workload:1", volumeMounts: [
			{name: "data", mountPath: "/data"}, {name: "outside", mountPath: "/outside"}]}],
		volumes: [{name: "data", persistentVolumeClaim: {claimName: $claim}}, {name: "outside", hostPath: {path: $outside}}]
	} | '"${2:-.}"
}

create_pod() # NAME CLAIM [JQ_FILTER FOR THE POD'S SPEC]
{
	pod_spec "${@:2}" | jq --arg name "$1" '{apiVersion: "v1", kind: "Pod", metadata: {$name}, spec: .}' | kubectl create -f -
}

start_pod() # NAME CLAIM [JQ_FILTER]
{
	create_pod "$@"
	kubectl wait "pod/$1" --for condition=Ready --timeout "${WAIT_S}s"
}

in_pod() # POD SCRIPT
{
	kubectl exec "$1" -- sh -ec "$2"
}

delete_pods() # NAME...
{
	kubectl delete pod "$@" --timeout "${WAIT_S}s"
}

# Where a pod has its volume, among the mounts of $NODE.
target_of() # POD
{
	echo "/proc/$(<"$KUBE_DIR/$NODE/pid")/root/var/lib/kubelet/pods/$(kubectl get pod "$1" -o jsonpath='{.metadata.uid}')"/volumes/kubernetes.io~csi/*/mount
}

# A field of the status of the client that serves a volume.  Its pids are those of the mounter's container.
client_field() # VOLUME FIELD
{
	k exec "$(pod_of mounter)" -- veristore-admin status --json \
		-s "/var/lib/kubelet/plugins/kubernetes.io/csi/csi.veristore/$(printf %s "$1" | sha256sum | cut -c-64)/globalmount" | jq -er ".$2"
}

# Run a command in a new mount of a volume, which shares no cache with the pods, as on another node.
elsewhere() # VOLUME COMMAND...
{
	local mount status=0
	mount=$(mktemp -d -p "$T")
	(umask 077 && secret veristore-client identity >"$T/client.identity")
	veristore "veristore:///$1" "$mount" -o "identity=$T/client.identity,log=$T/client.log${OPTIONS:+,$OPTIONS}" || return
	(cd "$mount" && "${@:2}") || status=$?
	umount "$mount"
	return $status
}

# --- the writers (writer.sh) ---

WRITERS=(writer-wal writer-delete)

start_writer() # WRITER NODE
{
	touch "$T/outside/$1.acknowledged"
	NODE=$2 start_pod "$1" shared ".terminationGracePeriodSeconds = $WAIT_S | .containers[0] += {
		command: [\"sh\", \"/outside/writer.sh\", \"$1\", \"${1#*-}\"], lifecycle: {preStop: {exec: {command: [\"touch\", \"/tmp/stop\"]}}}}"
}

rounds_of() # WRITER
{
	wc -l <"$T/outside/$1.acknowledged"
}

# Each writer finishes rounds that began after this call.  One that gets an error ends.
writers_go_on()
{
	local writer goal deadline=$((SECONDS + WAIT_S))
	for writer in "${WRITERS[@]}"; do
		goal=$(($(rounds_of "$writer") + 3))
		until (($(rounds_of "$writer") >= goal)); do
			[ ! -s "$T/outside/$writer.errors" ] && ((SECONDS < deadline)) ||
				fail "$writer has stopped: $(cat "$T/outside/$writer.errors")"
			sleep 0.5
		done
		same "$(cat "$T/outside/$writer.errors")" ""
	done
}
