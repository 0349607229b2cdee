# docs/kubernetes.md is the manual.

# The image of `make image`: REGISTRY/REPOSITORY:TAG.
image:
  registry: localhost # as in the archive, for nodes that have loaded it
  repository: veristore
  tag: "" # default: the chart's version
  pullPolicy: IfNotPresent
imagePullSecrets: [] # such as [{name: my-registry}]

# The helper containers of the Kubernetes CSI project.
sidecars:
  registry: registry.k8s.io # or your mirror of it
  provisioner: {repository: sig-storage/csi-provisioner, tag: v6.3.0}
  resizer: {repository: sig-storage/csi-resizer, tag: v2.2.1}
  snapshotter: {repository: sig-storage/csi-snapshotter, tag: v8.6.0}
  resources:
    requests: {cpu: 10m, memory: 32Mi}

# Each release in one Kubernetes cluster needs its own driverName and storageClass.name.
driverName: csi.veristore
clusterDomain: cluster.local
kubeletDir: /var/lib/kubelet

members:
  # The node id of each pod, in order. Change it only to replace, add or remove a member.
  ids: [1, 2, 3]
  # Each member stores all data. A new size applies to the claims that are created from then on.
  size: 20Gi
  storageClass: "" # default: the cluster's default class; it cannot be changed later
  # false: members share a node if there are too few. true: they stay Pending instead.
  onePerNode: false
  options: [] # of veristore(8), such as [cache=1G]
  # An upgrade waits this long after each member, so that DNS caches forget its old address.
  minReadySeconds: 30
  resources:
    requests: {cpu: 100m, memory: 1152Mi} # the bound of the default options, without S3 and a tier
  nodeSelector: {}
  tolerations: []
  affinity: {}

# false: no driver, and so nothing privileged. That leaves a replicated S3 server.
csi:
  enabled: true

s3:
  enabled: false
  tlsSecret: "" # of the type kubernetes.io/tls; required, unless insecurePlaintext is true
  insecurePlaintext: false
  keysSecret: "" # has the secret of each key, under the key's name
  keys: [] # such as [{name: app, buckets: [uploads]}], optionally with accessKey and readOnly

# Counts such as {hourly: 24, daily: 7}, for the store and each volume. Empty: not set by the chart.
snapshotSchedule: {}

# For backup, tier and restore. It holds an AWS credentials file under the key "credentials".
credentialsSecret: ""

# Each keySecret holds an encryption key file under the key "key".
backup:
  url: "" # such as s3://safe/files
  endpoint: "" # such as https://s3.example.com
  region: ""
  keySecret: ""
  hourly: 24
  daily: 7
  weekly: 4
tier:
  url: ""
  endpoint: ""
  region: ""
  keySecret: ""
# A new installation begins with this backup. An existing one ignores it.
restore:
  url: ""
  endpoint: ""
  region: ""
  keySecret: ""
  from: "" # default: the newest

monitoring:
  serviceMonitor: false # these two need the Prometheus Operator
  rules: false
  dashboard: false # a ConfigMap with the label grafana_dashboard
  labels: {} # for all three, such as {release: prometheus}

# Only the release's own pods and these peers reach the metrics and the status page.
networkPolicy:
  enabled: false
  monitoring:
    - namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

# Name both Secrets to install only the driver, for a cluster that runs elsewhere.
# Each holds an identity file under the key "identity".
external:
  provisionerSecret: ""
  clientSecret: ""

storageClass:
  create: true
  name: veristore # also of the VolumeSnapshotClass
  isDefault: false
  reclaimPolicy: Delete # also the deletionPolicy of snapshots
  mountOptions: [] # such as [durability=fsync]
  parameters: {} # such as {maxFiles: "1M"}

# auto: if the cluster has the VolumeSnapshot API.
snapshots: auto

controller:
  resources:
    requests: {cpu: 10m, memory: 16Mi}
  nodeSelector: {}
  # Leave a dead node after 30 seconds instead of five minutes.
  tolerations:
    - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
    - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}

# The node plugin and the mounter, on each node that may run pods with volumes.
node:
  resources:
    requests: {cpu: 10m, memory: 16Mi}
  # Set no memory limit: it would kill the mounts of the whole node.
  mounterResources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations:
    - operator: Exists
