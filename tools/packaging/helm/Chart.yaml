apiVersion: v2
name: veristore
description: Replicated ReadWriteMany volumes with quotas, snapshots and clones
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.29.0-0"
keywords: [storage, csi, ReadWriteMany]
