# The cases that need no cluster.
# shellcheck shell=bash

render() # HELM_ARGUMENT...
{
	helm template "${RELEASE:-veristore}" "$CHART" --set sidecars.registry=localhost "$@"
}

# Apply a jq filter to the list of all objects.
rendered() # FILTER HELM_ARGUMENT...
{
	render "${@:2}" | kubectl patch --local -f - --type merge -p '{}' -o json | jq -src "$1"
}

lints()
{
	local version
	helm lint --strict "$CHART" --set sidecars.registry=localhost
	version=$(sed -n 's/^#define VS_VERSION "\(.*\)"$/\1/p' "$SRC/tools/common/version.h")
	same "$(sed -n 's/^\(appV\|v\)ersion: //p' "$CHART/Chart.yaml" | uniq)" "$version"
	same "$(grep -ho 'veristore:[0-9][0-9.]*[0-9]' "$SRC"/tools/packaging/image/* "$SRC/docs/kubernetes.md" | uniq)" "veristore:$version"
}

refuses_bad_values()
{
	refuses 'set sidecars.registry' render --set sidecars.registry=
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
		'["veristore-certificates","veristore-controller"]'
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
