# For the tests that run podman, in their own mount namespace.
# shellcheck shell=bash

# podman then neither sees nor leaves anything of this machine's containers.
isolate_podman()
{
	local dir
	for dir in /run /var/lib /var/log /var/cache /dev/shm; do
		mount -t tmpfs tmpfs $dir || fail "cannot hide $dir"
	done
	export CONTAINERS_CONF=$T/containers.conf STORAGE_DRIVER=vfs
	cat >"$CONTAINERS_CONF" <<-END
		[containers]
		cgroups = "enabled"
		default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
		[network]
		network_config_dir = "$T/networks"
		[engine]
		runtime = "runc"
		cgroup_manager = "cgroupfs"
		events_logger = "none"
	END
}
