#!/bin/bash
# archive.sh NAME:TAG DIRECTORY [ENTRYPOINT...]: write an image of one layer to standard output.
#
# The archive follows the OCI image layout, and also has the manifest.json that Docker before
# version 25 needs.  The same files give the same archive.  CONFIG, from the environment, is a JSON
# object with further fields of the configuration, and ARCH another architecture than this
# machine's.  A directory /data belongs to user 7000.
set -euo pipefail
name=$1 root=$2
shift 2
TYPE=application/vnd.docker # with OCI's media types, podman ignores the health check

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/blobs/sha256"

pack() # DIRECTORY FILE...
{
	tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -C "$1" -c "${@:2}"
}

# Store standard input, and print its descriptor.
blob() # MEDIA_TYPE
{
	local digest
	digest=$(tee "$work/blob" | sha256sum | cut -c-64)
	jq -n --arg mediaType "$1" --arg digest "sha256:$digest" --argjson size "$(stat -c %s "$work/blob")" '$ARGS.named'
	mv "$work/blob" "$work/blobs/sha256/$digest"
}

pack "$root" --anchored --exclude=./data . >"$work/layer"
[ ! -d "$root/data" ] || tar --mtime=@0 --owner=7000 --group=7000 --numeric-owner -C "$root" -rf "$work/layer" ./data
layer=$(gzip -n <"$work/layer" | blob $TYPE.image.rootfs.diff.tar.gzip)
config=$(jq -cn --arg architecture "${ARCH:-$(dpkg --print-architecture | sed 's/^ppc64el$/ppc64le/')}" \
	--argjson more "${CONFIG:-null}" --arg layer "sha256:$(sha256sum <"$work/layer" | cut -c-64)" --args '{
		$architecture, os: "linux", rootfs: {type: "layers", diff_ids: [$layer]},
		config: ({Env: ["PATH=/usr/bin"], Entrypoint: $ARGS.positional} + $more)
	}' -- "$@" | blob $TYPE.container.image.v1+json)
manifest=$(jq -cn --arg mediaType $TYPE.distribution.manifest.v2+json --argjson config "$config" --argjson layer "$layer" \
	'{schemaVersion: 2, $mediaType, $config, layers: [$layer]}' | blob $TYPE.distribution.manifest.v2+json)

echo '{"imageLayoutVersion": "1.0.0"}' >"$work/oci-layout"
jq --arg name "$name" '.annotations = {"io.containerd.image.name": $name, "org.opencontainers.image.ref.name": $name} |
	{schemaVersion: 2, manifests: [.]}' <<<"$manifest" >"$work/index.json"
jq -n --arg name "$name" --argjson config "$config" --argjson layer "$layer" 'def file: "blobs/" + (.digest | sub(":"; "/"));
	[{Config: ($config | file), RepoTags: [$name], Layers: [$layer | file]}]' >"$work/manifest.json"
pack "$work" oci-layout index.json manifest.json blobs
