#!/bin/bash
# cluster.sh COMMAND [ARG...]: run a command beside a real Kubernetes of one node, as root.
#
# The cluster has its own mount, PID and network namespaces, no route to the outside, and ends with
# the command.  Pods have their own addresses, and headless Services have names in DNS.  No other
# Service works, except that of the API.  The default StorageClass has sixteen local volumes.
#
# The command gets KUBECONFIG, and KUBE_DIR, which holds the logs and volumes.  There is no registry:
# `ctr -n k8s.io images import` loads an image, and localhost/busybox:1 exists.
set -euo pipefail
SRC=$(cd "$(dirname "$0")/../.." && pwd)
PATH=$SRC/build/kubernetes/bin:$PATH:/usr/sbin
NODE_IP=192.0.2.1 PODS=203.0.113.0/24 SERVICES=198.51.100.0/24 API_IP=198.51.100.1 DNS_IP=198.51.100.10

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
	"$@" >"$KUBE_DIR/$1.log" 2>&1 </dev/null &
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
	local setting dir
	# A copy of another test's mount would keep its daemon running.
	awk '$3 ~ /^fuse(\.|$)/ {print $2}' /proc/self/mounts | tac | xargs -r -n1 umount -ilc 2>/dev/null || true
	mount --make-rshared /
	# Only the network's sysctls belong to a namespace.  kubelet insists on three of the others.
	mount --bind -o ro /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,rw /proc/sys/net
	for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
		echo "${setting#*=}" >"sysctl.${setting##*/}"
		mount --bind "sysctl.${setting##*/}" "/proc/sys/${setting%=*}"
	done
	echo "nameserver $DNS_IP" >resolv.conf
	mount --bind resolv.conf /etc/resolv.conf
	for dir in /run /var/log /var/lib/kubelet /var/lib/cni; do
		mkdir -p $dir "root$dir"
		mount --bind "root$dir" $dir
	done
	hostname node
	ip link set lo up
	ip link add eth0 type veth peer name eth1
	ip link set eth0 up
	ip link set eth1 up
	ip address add $NODE_IP/24 dev eth0
	ip address add $API_IP/32 dev eth0
	ip address add $DNS_IP/32 dev eth0
}

# host-local hands out its addresses in turn, so a new pod gets a new one.
start_containerd()
{
	mkdir cni
	cat >cni/pods.conflist <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true,
		 "ipam": {"type": "host-local", "subnet": "$PODS"}}]}
	END
	cat >containerd.toml <<-END
		version = 2
		root = "$PWD/containerd"
		disabled_plugins = ["io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/busybox:1"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
	END
	start containerd -c containerd.toml
	await ctr version
	bash "$SRC/tools/packaging/image/root.sh" busybox
	bash "$SRC/tools/packaging/image/archive.sh" localhost/busybox:1 busybox sh -c 'trap exit TERM; sleep 1000000 & wait' |
		ctr -n k8s.io images import - >/dev/null
}

start_api()
{
	local token
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >tokens
	openssl genrsa -out accounts.key 2048 2>/dev/null
	start etcd --data-dir etcd --unsafe-no-fsync
	start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --token-auth-file tokens \
		--authorization-mode RBAC --secure-port 443 --advertise-address $NODE_IP --service-cluster-ip-range $SERVICES \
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

start_node()
{
	local group=${KUBE_DIR##*/} hierarchy file
	for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
		[ ! -e "$hierarchy/cgroup.procs" ] || mkdir -p "$hierarchy/$group"
	done
	for file in /sys/fs/cgroup/cpuset/cpuset.{cpus,mems}; do
		[ ! -e "$file" ] || cat "$file" >"/sys/fs/cgroup/cpuset/$group/${file##*/}"
	done
	cat >kubelet.json <<-END
		{"kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1",
		 "protectKernelDefaults": true, "oomScoreAdj": 0, "failSwapOn": false, "failCgroupV1": false,
		 "cgroupRoot": "/$group", "enforceNodeAllocatable": [], "makeIPTablesUtilChains": false,
		 "resolvConf": "", "clusterDNS": ["$DNS_IP"], "clusterDomain": "cluster.local",
		 "evictionHard": {"nodefs.available": "0%"}, "imageGCHighThresholdPercent": 100,
		 "authentication": {"anonymous": {"enabled": true}, "webhook": {"enabled": false}}, "authorization": {"mode": "AlwaysAllow"}}
	END
	start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
		--service-account-private-key-file accounts.key --root-ca-file certs/apiserver.crt \
		--node-monitor-grace-period 10m --attach-detach-reconcile-sync-period 10m
	start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
	start kubelet --kubeconfig kubeconfig --config kubelet.json --node-ip $NODE_IP --housekeeping-interval 1m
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
	local n
	echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
		"metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
	for n in {1..16}; do
		mkdir -p "volumes/local-$n"
		cat <<-END
			{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "local-$n"}, "spec": {
			 "storageClassName": "local", "capacity": {"storage": "1Ti"}, "accessModes": ["ReadWriteOnce"],
			 "local": {"path": "$PWD/volumes/local-$n"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
			  {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]}}}}
		END
	done
}

cd "$KUBE_DIR"
isolate
start_api
start_containerd
await kubectl get --raw /readyz
start_node
start_dns
create_local_volumes | kubectl create -f - >/dev/null
await kubectl wait --for condition=Ready --timeout 60s node/node
await kubectl get serviceaccount default
cd "$OLDPWD"
"$@"
