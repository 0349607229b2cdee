#!/bin/bash
# node.sh NAME ADDRESS PODS: process 1 of a node of cluster.sh, in the node's directory and its new namespaces.
set -euo pipefail
name=$1 address=$2 pods=$3 group=${KUBE_DIR##*/}/$1

isolate()
{
	local pid setting dir
	read -r pid _ </proc/self/stat # still the cluster's /proc
	echo "$pid" >pid
	mount -t proc proc /proc
	mount -t tmpfs tmpfs /run
	mount --make-rshared /
	# Only the network's sysctls belong to a namespace.  kubelet insists on three of the others.
	mount --bind -o ro /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,rw /proc/sys/net
	for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
		echo "${setting#*=}" >"sysctl.${setting##*/}"
		mount --bind "sysctl.${setting##*/}" "/proc/sys/${setting%=*}"
	done
	for dir in /var/log /var/lib/kubelet /var/lib/cni; do
		mkdir -p $dir "root$dir"
		mount --bind "root$dir" $dir
	done
	hostname "$name"
}

# host-local hands out its addresses in turn, so a new pod gets a new one.
start_containerd()
{
	mkdir -p cni
	cat >cni/pods.conflist <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true,
		 "ipam": {"type": "host-local", "subnet": "$pods"}}]}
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
	containerd -c containerd.toml >"$KUBE_DIR/$name.containerd.log" 2>&1 &
	until ctr version >/dev/null 2>&1; do kill -0 $! && sleep 1 || exit; done
	ctr -n k8s.io images import "$KUBE_DIR/busybox.tar"
}

start_kubelet()
{
	local hierarchy dir file
	for hierarchy in /sys/fs/cgroup /sys/fs/cgroup/*; do
		[ ! -e "$hierarchy/cgroup.procs" ] || mkdir -p "$hierarchy/$group"
	done
	for dir in "${group%/*}" "$group"; do
		for file in /sys/fs/cgroup/cpuset/cpuset.{cpus,mems}; do
			[ ! -e "$file" ] || cat "$file" >"/sys/fs/cgroup/cpuset/$dir/${file##*/}"
		done
	done
	cat >kubelet.json <<-END
		{"kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1",
		 "protectKernelDefaults": true, "oomScoreAdj": 0, "failSwapOn": false, "failCgroupV1": false,
		 "cgroupRoot": "/$group", "enforceNodeAllocatable": [], "makeIPTablesUtilChains": false,
		 "resolvConf": "", "clusterDNS": ["$DNS_IP"], "clusterDomain": "cluster.local",
		 "evictionHard": {"nodefs.available": "0%"}, "imageGCHighThresholdPercent": 100,
		 "authentication": {"anonymous": {"enabled": true}, "webhook": {"enabled": false}}, "authorization": {"mode": "AlwaysAllow"}}
	END
	kubelet --kubeconfig "$KUBECONFIG" --config kubelet.json --node-ip "$address" --housekeeping-interval 1m &
}

isolate
start_containerd
start_kubelet
wait -n
