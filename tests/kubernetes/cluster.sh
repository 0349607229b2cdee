#!/bin/bash
# cluster.sh COMMAND [ARG...]: run a command beside a real Kubernetes of three nodes, as root.
#
# The cluster has its own mount, PID and network namespaces, no route to the outside, and ends with
# the command.  So has each of node-1, node-2 and node-3 (node.sh), behind a link of its name.  Pods have
# their own addresses, and headless Services have names in DNS.  No other Service works, except that
# of the API.  The default StorageClass has eight local volumes on each node.
#
# The command gets KUBECONFIG, and KUBE_DIR, which holds the logs, the volumes, and each node's
# process 1 in NODE/pid.  There is no registry: `ctr -n k8s.io images import` on a node loads an image,
# and localhost/busybox:1 exists.
set -euo pipefail
SRC=$(cd "$(dirname "$0")/../.." && pwd)
PATH=$SRC/build/kubernetes/bin:$PATH:/usr/sbin
ROUTER_IP=192.0.2.1 SERVICES=198.51.100.0/24 API_IP=198.51.100.1
export DNS_IP=198.51.100.10

if [ -z "${KUBE_DIR:-}" ]; then
	if [ "$(id -u)" != 0 ]; then
		echo "cannot start Kubernetes: this needs root" >&2
		exit 1
	fi
	KUBE_DIR=$(mktemp -d "${TMPDIR:-/var/tmp}/kube.XXXXXX")
	export KUBE_DIR
	clean_up()
	{
		find /sys/fs/cgroup -depth -type d -path "*/${KUBE_DIR##*/}*" -exec rmdir {} + || true
		rm -rf --one-file-system "$KUBE_DIR"
	}
	trap clean_up EXIT
	unshare --mount --propagation private --pid --net --uts --ipc --fork --kill-child --mount-proc bash "$0" "$@"
	exit
fi

servers=()
start() # PROGRAM ARG...
{
	"$@" >"$KUBE_DIR/${LOG:-$1}.log" 2>&1 </dev/null &
	servers+=($!)
}

all_run()
{
	local pid
	for pid in "${servers[@]}"; do
		kill -0 "$pid" || return
	done
}

await() # COMMAND...
{
	local deadline=$((SECONDS + 300))
	until "$@" >/dev/null 2>&1; do
		if ((SECONDS > deadline)) || ! all_run; then
			tail -n 5 "$KUBE_DIR"/*.log >&2
			echo "cannot start Kubernetes: still waiting for: $*" >&2
			exit 1
		fi
		sleep 2
	done
}

isolate()
{
	# A copy of another test's mount would keep its daemon running.
	awk '$3 ~ /^fuse(\.|$)/ {print $2}' /proc/self/mounts | tac | xargs -r -n1 umount -ilc 2>/dev/null || true
	echo "nameserver $DNS_IP" >resolv.conf
	mount --bind resolv.conf /etc/resolv.conf
	mount -t tmpfs tmpfs /run
	ip link set lo up
	ip link add nodes up address 02:00:00:00:00:01 type bridge
	ip address add $ROUTER_IP/24 dev nodes
	ip address add $API_IP/32 dev nodes
	ip address add $DNS_IP/32 dev nodes
	echo 1 >/proc/sys/net/ipv4/ip_forward
}

start_api()
{
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >tokens
	openssl genrsa -out accounts.key 2048 2>/dev/null
	start etcd --data-dir etcd --unsafe-no-fsync
	start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens \
		--authorization-mode RBAC --secure-port 443 --advertise-address $ROUTER_IP --service-cluster-ip-range $SERVICES \
		--service-account-issuer node --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
		--allow-privileged --kubelet-preferred-address-types InternalIP --enable-priority-and-fairness=false \
		--feature-gates SizeBasedListCostEstimate=false # it needs a newer etcd
	export KUBECONFIG=$PWD/kubeconfig KUBECACHEDIR=$PWD/cache HELM_CACHE_HOME=$PWD/helm HELM_CONFIG_HOME=$PWD/helm
	install -m 600 /dev/stdin kubeconfig <<-END
		{"kind": "Config", "current-context": "c", "contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}],
		 "clusters": [{"name": "c", "cluster": {"server": "https://$API_IP", "certificate-authority": "$PWD/certs/apiserver.crt"}}],
		 "users": [{"name": "u", "user": {"token": "$token"}}]}
	END
}

# To cut a node's power, create NODE/powered-off and kill its process 1.  It then starts again.
run_node() # NAME ADDRESS PODS
{
	cd "$1"
	while nsenter --net="/run/netns/$1" unshare --mount --propagation private --pid --uts --ipc --fork \
		bash "$SRC/tests/kubernetes/node.sh" "$@" || [ -e powered-off ]; do
		rm powered-off
	done
}

start_node() # NUMBER
{
	local name=node-$1 address=192.0.2.1$1 pods=203.0.113.$((64 * $1))/26
	mkdir "$name"
	ip netns add "$name"
	ip link add "$name" up master nodes type veth peer name eth0 netns "$name"
	ip -n "$name" -batch - <<-END
		link set lo up
		link set eth0 up
		address add $address/24 dev eth0
		route add default via $ROUTER_IP
	END
	ip route add "$pods" via "$address"
	LOG=$name start run_node "$name" "$address" "$pods"
}

# On a busy machine, a node that is late with its report must not count as dead.
start_controllers()
{
	start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
		--service-account-private-key-file accounts.key --root-ca-file certs/apiserver.crt \
		--node-monitor-grace-period 10m --attach-detach-reconcile-sync-period 10m
	start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
}

# What a cluster's DNS server does for headless Services, without its cache.
publish_names() # DNSMASQ_PID
{
	local file records
	while :; do
		kubectl get endpointslices -A --watch --output-watch-events -o json | jq --unbuffered -r '
			.type as $event | .object | .metadata as $m | [$m.uid, ([
				select($event != "DELETED") | .endpoints[]? | select(.hostname and .conditions.ready) |
				"\(.addresses[0]) \(.hostname).\($m.labels["kubernetes.io/service-name"]).\($m.namespace).svc.cluster.local"
			] | join(","))] | join(" ")' | while read -r file records; do
			tr , '\n' <<<"$records" >"$KUBE_DIR/hosts/$file"
			kill -HUP "$1"
		done || sleep 1
	done
}

start_dns()
{
	mkdir hosts
	start dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --log-facility=- --no-resolv --no-hosts \
		--bind-interfaces --listen-address=$DNS_IP --local=/#/ --addn-hosts="$PWD/hosts"
	local pid=$!
	await grep -q started dnsmasq.log
	start publish_names $pid
}

create_local_volumes()
{
	local name
	echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
		"volumeBindingMode": "WaitForFirstConsumer",
		"metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
	for name in node-{1..3}.{1..8}; do
		mkdir -p "volumes/$name"
		cat <<-END
			{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "$name"}, "spec": {
			 "storageClassName": "local", "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
			 "local": {"path": "$PWD/volumes/$name"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
			  {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["${name%.*}"]}]}]}}}}
		END
	done
}

cd "$KUBE_DIR"
isolate
start_api
bash "$SRC/tools/packaging/image/root.sh" busybox
bash "$SRC/tools/packaging/image/archive.sh" localhost/busybox:1 busybox sh -c 'trap exit TERM; sleep 1000000 & wait' >busybox.tar
await kubectl get --raw /readyz
start_controllers
for number in 1 2 3; do start_node $number; done
start_dns
create_local_volumes | kubectl create -f - >/dev/null
await kubectl wait --for condition=Ready --timeout 60s node/node-{1..3}
await kubectl get serviceaccount default
cd "$OLDPWD"
"$@"
