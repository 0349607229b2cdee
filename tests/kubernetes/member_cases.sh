# The cases of the release and its members.
# shellcheck shell=bash

import_image() # NAME ROOT
{
	bash "$SRC/tools/packaging/image/archive.sh" "$1" "$2" sh -c 'trap exit TERM; sleep 1000000 & wait' >"$2.tar"
	images import "$2.tar"
}

install_release() # HELM_ARGUMENT...
{
	helm install veristore "$CHART" -n "$NS" --create-namespace --timeout "${WAIT_S}s" \
		--set members.minReadySeconds=1 "$@"
	await_pods
}

# The sidecars only sleep.
installs()
{
	local image
	mkdir -m 1777 "$T/outside"
	images import "$SRC/build/image/veristore.tar"
	bash "$SRC/tools/packaging/image/root.sh" "$T/workload" /usr/bin/{sqlite3,flock}
	import_image localhost/workload:1 "$T/workload"
	for image in $(rendered '.. | .image? | values | select(contains("sig-storage"))'); do
		images tag localhost/busybox:1 "$image"
	done
	install_release
	eventually admin veristore-0 health
	eventually prints '^(csi.veristore ?){3}$' kubectl get csinode -o jsonpath='{..drivers[*].name}'
	same "$(k get pod -l app.kubernetes.io/component=member -o json | jq -r '[.items[].spec.nodeName] | sort | join(" ")')" "${NODES[*]}"
	eventually prints '^1$' k get poddisruptionbudget veristore -o jsonpath='{.status.disruptionsAllowed}'
	same "$(k get job,role,rolebinding -l app.kubernetes.io/component=certificates -o name)" ""
	secret veristore-ca ca.crt >"$T/ca.crt"
}

member_ids()
{
	admin veristore-0 member list --json | jq -r .node_ids
}

# First its container, and then its pod, which gives it another address.
survives_killed_members()
{
	local member address
	for member in veristore-{0,1,2}; do
		kill_container "$member"
		writers_go_on
		eventually admin "$member" health
		address=$(pod_field "$member" .status.podIP)
		k delete pod "$member" --timeout "${WAIT_S}s"
		writers_go_on
		eventually admin "$member" health
		[ "$(pod_field "$member" .status.podIP)" != "$address" ] || fail "$member has kept its address"
	done
	same "$(member_ids)" '1 2 3'
}

images_of() # COMPONENT
{
	k get pod -l "app.kubernetes.io/component=$1" -o json | jq -r '[.items[].spec.containers[0].image] | unique | join(" ")'
}

survives_upgrade()
{
	local image watcher
	image=$(images_of member)
	images tag "$image" localhost/veristore:next
	kubectl -n "$NS" get statefulset veristore --watch -o jsonpath='{.status.readyReplicas}{"\n"}' >"$T/ready" &
	watcher=$!
	eventually test -s "$T/ready"
	upgrade --set image.tag=next
	await_release
	kill $watcher
	writers_go_on
	same "$(sort -u "$T/ready" | xargs)" '2 3'
	same "$(images_of member) $(images_of node) $(images_of controller)" "$(printf 'localhost/veristore:next %.0s' 1 2 3 | xargs)"
	same "$(images_of mounter)" localhost/veristore:next
	secret veristore-ca ca.crt | cmp - "$T/ca.crt"
}

# Neither Helm nor the disruption budget has a say in this restart.
holds_a_needed_member()
{
	local needed
	needed=$(container_of veristore-2)
	signal_container veristore-0 STOP
	k rollout restart statefulset/veristore
	eventually prints 'not stopping until' k logs veristore-2
	eventually admin veristore-1 bucket create written-meanwhile
	same "$(container_of veristore-2)" "$needed"
	signal_container veristore-0 CONT
	await_release
	[ "$(container_of veristore-2)" != "$needed" ] || fail "veristore-2 has not restarted"
}

# The step of docs/kubernetes.md.  A shorter grace period would not end a hook that already runs.
stops_a_needed_member_on_demand()
{
	local needed
	needed=$(container_of veristore-2)
	signal_container veristore-0 STOP
	k delete pod veristore-2 --wait=false
	eventually prints 'not stopping until' k logs veristore-2
	k exec veristore-2 -- kill 1
	eventually omits "$needed" member_containers
	signal_container veristore-0 CONT
	await_release
}

grows_and_shrinks()
{
	local ids revision before
	ids=$(helm get values veristore -n "$NS" --all -o json | jq -r '.members.ids | join(",")')
	revision=$(helm status veristore -n "$NS" -o json | jq .version)
	before=$(container_of veristore-0 && container_of veristore-2)
	upgrade --set "members.size=100Gi,members.ids={$ids,9}"
	await_release
	same "$(k get persistentvolumeclaim data-veristore-3 -o jsonpath='{.spec.resources.requests.storage}')" 100Gi
	same "$(container_of veristore-0 && container_of veristore-2)" "$before"
	refuses 'first run veristore-admin member remove 9' upgrade --set "members.ids={$ids}"
	refuses 'pre-rollback|member remove 9' helm rollback veristore "$revision" -n "$NS"
	same "$(k get statefulset veristore -o jsonpath='{.spec.replicas}')" 4
	helm rollback veristore $((revision + 1)) -n "$NS" # Helm has left the refused one pending
	eventually admin veristore-0 member remove 9
	upgrade --set "members.ids={$ids}"
	k wait --for delete pod/veristore-3 --timeout "${WAIT_S}s"
	await_release
}

lose_volumes() # POD...
{
	k delete persistentvolumeclaim "${@/#/data-}" --wait=false
	k delete pod "$@" --grace-period 1 --timeout "${WAIT_S}s"
}

# The steps of docs/kubernetes.md.
replaces_a_lost_volume()
{
	local others
	others=$(container_of veristore-0 && container_of veristore-2)
	lose_volumes veristore-1
	eventually prints 'new id' k logs veristore-1
	writers_go_on
	eventually prints '^2$' k get statefulset veristore -o jsonpath='{.status.readyReplicas}'
	refuses 'only 2 of 3 members are ready' upgrade --set 'members.options={cache=64M}'
	refuses 'cannot move member' upgrade --set 'members.ids={1,3,4}'
	refuses 'must keep a majority' upgrade --set 'members.ids={1,4,5}'

	upgrade --set 'members.ids={1,4,3}'
	# The pod may have joined as node 4 already, and beside a dead voter the majority would need it.
	eventually admin veristore-0 member remove 2
	k delete pod veristore-1 --timeout "${WAIT_S}s"
	await_rollout statefulset/veristore
	eventually admin veristore-1 health
	same "$(member_ids)" '1 3 4'
	same "$(container_of veristore-0 && container_of veristore-2)" "$others"
	writers_go_on
}

has_no_pods()
{
	[ -z "$(k get pod -o name)" ]
}

# One member is silent, so the majority needs the others when they are to stop.
uninstall_release()
{
	signal_container veristore-2 STOP
	helm uninstall veristore -n "$NS"
	k wait --for delete pod/veristore-{0,1} --timeout "${WAIT_S}s"
	signal_container veristore-2 CONT
	eventually has_no_pods
}

reinstalls()
{
	uninstall_release
	refuses 'the members are 1 3 4' helm install veristore "$CHART" -n "$NS"
	helm uninstall veristore -n "$NS"
	install_release --set 'members.ids={1,4,3}'
	eventually admin veristore-0 health
	secret veristore-ca ca.crt | cmp - "$T/ca.crt"
	start_pod again shared
	same "$(in_pod again 'cat /data/greeting')" hello
	delete_pods again
}

health_code() # POD
{
	curl -s --noproxy '*' --max-time 5 -o /dev/null -w '%{http_code}' "http://$(pod_field "$1" .status.podIP):9470/health"
}

# Two of three members lose their volumes while the third does not answer, so they have a majority of their own.
never_founds_twice()
{
	local NS=second member
	helm install veristore "$CHART" -n "$NS" --create-namespace --timeout "${WAIT_S}s" \
		--set csi.enabled=false
	await_rollout statefulset/veristore
	admin veristore-0 volume create precious --size 1G
	eventually admin veristore-2 health
	signal_container veristore-2 STOP
	lose_volumes veristore-0 veristore-1
	eventually prints 'node 2 .*: connected' k logs veristore-0
	eventually prints 'node 1 .*: connected' k logs veristore-1
	sleep 10 # many election timeouts
	for member in veristore-0 veristore-1; do
		same "$(health_code $member)" 503
		omits 'leads in term' k logs $member
	done
	signal_container veristore-2 CONT
	for member in veristore-0 veristore-1; do
		eventually prints 'new id' k logs $member
	done
}
