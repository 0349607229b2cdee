# The cases that need no cluster.
# shellcheck shell=bash

render() # HELM_ARGUMENT...
{
	helm template "${RELEASE:-veristore}" "$CHART" "$@"
}

# Apply a jq filter to the list of all objects.
rendered() # FILTER HELM_ARGUMENT...
{
	render "${@:2}" | kubectl patch --local -f - --type merge -p '{}' -o json | jq -src "$1"
}

lints()
{
	local version
	helm lint --strict "$CHART"
	version=$(sed -n 's/^#define VS_VERSION "\(.*\)"$/\1/p' "$SRC/tools/common/version.h")
	same "$(sed -n 's/^\(appV\|v\)ersion: //p' "$CHART/Chart.yaml" | uniq)" "$version"
	same "$(grep -ho 'veristore:[0-9][0-9.]*[0-9]' "$SRC"/tools/packaging/image/* "$SRC/docs/kubernetes.md" "$SRC/README.md" | uniq)" "veristore:$version"
}

refuses_bad_values()
{
	refuses 'sidecars.registry' render --set sidecars.registry=
	refuses 'sidecars.registry' render --set sidecars.registry=https://localhost
	refuses 'image.registry' render --set image.registry=
	refuses 'replicas' render --set members.replicas=5
	refuses 'members.ids' render --set 'members.ids={1,2}'
	refuses 'members.ids' render --set 'members.ids={1,2,2}'
	refuses 'members.size' render --set members.size=20GB
	refuses 'members.options' render --set 'members.options={-o cache=1G}'
	refuses 'needs both' render --set external.clientSecret=client
	refuses 'their own volumes' render --set storageClass.isDefault=true
	refuses 'their own volumes' render --set members.storageClass=veristore
	refuses 'either s3.tlsSecret' render --set s3.enabled=true
	refuses 'either s3.tlsSecret' render --set s3.enabled=true,s3.tlsSecret=tls,s3.insecurePlaintext=true
	refuses 'needs s3.enabled' render --set 's3.keys[0].name=app,s3.keys[0].buckets={a}'
	refuses 'buckets' render --set 's3.keys[0].name=app'
	refuses 'buckets' render --set 's3.keys[0].name=app,s3.keys[0].buckets={a;b}'
	refuses 'need credentialsSecret' render --set backup.url=s3://safe/files
	refuses 'backup.url' render --set 'credentialsSecret=aws,backup.url=s3://a b'
	refuses 'only the driver' render --set external.clientSecret=a,external.provisionerSecret=b,snapshotSchedule.daily=7
	RELEASE=1st refuses 'beginning with a letter' render
}

confines_secrets_and_privileges()
{
	local pods='.[] | select(.spec.template) | {name: .metadata.name} + .spec.template.spec'
	same "$(rendered "[$pods"' | {(.name): [.volumes[].secret.secretName | values]}] | add | del(."veristore-certificates")
		| to_entries | sort_by(.key) | from_entries')" \
		'{"veristore":["veristore-members"],"veristore-controller":["veristore-provisioner"],"veristore-mounter":["veristore-client"],"veristore-node":[]}'
	same "$(rendered "[$pods"' | select(.securityContext.runAsNonRoot | not) | .name] | sort')" '["veristore-mounter","veristore-node"]'
	same "$(rendered "[$pods"' | select(.automountServiceAccountToken != false) | .name] | sort')" \
		'["veristore","veristore-certificates","veristore-controller"]'
	same "$(rendered '[.[] | select(.metadata.name == "veristore-member") | .rules[]? | .verbs + .resources]')" '[["get","namespaces"]]'
	same "$(rendered '[.. | objects | select(.privileged or .hostPath or .kind == "ClusterRole")]' --set csi.enabled=false)" '[]'
	same "$(rendered '[.[].rules[]? | select(.resources | index("secrets")) | [.verbs, (.resourceNames | length)]]')" '[[["create","patch"],4]]'
}

adapts_to_the_cluster()
{
	local snapshots='[.[] | select(.kind == "VolumeSnapshotClass"), (.spec.template.spec.containers[]? | select(.name == "snapshotter"))] | length'
	same "$(rendered "$snapshots")" 0
	same "$(rendered "$snapshots" --api-versions snapshot.storage.k8s.io/v1)" 2
	same "$(rendered "$snapshots" --api-versions snapshot.storage.k8s.io/v1 --set snapshots=false)" 0
	same "$(rendered "$snapshots" --set snapshots=true)" 2
	same "$(rendered '[.[].kind] | unique | join(" ")' --set external.clientSecret=a,external.provisionerSecret=b)" \
		'CSIDriver ClusterRole ClusterRoleBinding DaemonSet Deployment ResourceQuota ServiceAccount StorageClass'
	same "$(rendered '[.. | .image? | values | split("/")[0]] | unique' --set image.registry=one:5000,sidecars.registry=two)" '["one:5000","two"]'
	same "$(rendered '.[].parameters | values' --set-json 'storageClass.parameters={"maxFiles": 2000000}')" '{"maxFiles":"2000000"}'
}

restarts_no_member_for_a_key_or_a_schedule()
{
	local pod='.[] | select(.kind == "StatefulSet") | .spec.template'
	local base=s3.enabled=true,s3.tlsSecret=tls,s3.keysSecret=keys,credentialsSecret=aws
	same "$(rendered "$pod" --set $base)" \
		"$(rendered "$pod" --set "$base,s3.keys[0].name=app,s3.keys[0].buckets={a},snapshotSchedule.daily=7,backup.url=s3://safe/files")"
}

# The dashboard's queries, as recording rules, are valid.
monitors()
{
	local all=monitoring.serviceMonitor=true,monitoring.rules=true,monitoring.dashboard=true,monitoring.labels.release=mine
	same "$(rendered '[.[] | select(.metadata.labels.release == "mine") | .kind] | sort' --set $all)" '["ConfigMap","PrometheusRule","ServiceMonitor"]'
	same "$(rendered '[.[] | select(.kind == "Service") | .metadata.labels] == [.[] | select(.kind == "ServiceMonitor") | .spec.selector.matchLabels]' --set $all)" true
	rendered '.[] | select(.kind == "PrometheusRule") | .spec' --set $all >"$T/rules.json"
	prints "SUCCESS: $(grep -c -- '- alert:' "$CHART/monitoring/veristore.rules.yml") rules" promtool check rules "$T/rules.json"
	rendered '.[].data["veristore.json"] | values | fromjson | {groups: [{name: "panels", rules: [.panels[] | {record: "p\(.id)", expr: .targets[].expr}]}]}' \
		--set $all >"$T/panels.json"
	prints 'SUCCESS: [1-9]' promtool check rules "$T/panels.json"
}
