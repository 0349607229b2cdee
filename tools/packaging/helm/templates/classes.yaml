{{- if .Values.csi.enabled }}
{{- $labels := include "veristore.labels" (list . "driver") }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ quote .Values.driverName }}
  labels: {{ $labels }}
spec:
  attachRequired: false
  podInfoOnMount: false
  fsGroupPolicy: File
  volumeLifecycleModes: [Persistent]
{{- with .Values.storageClass }}
{{- if .create }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .name }}
  labels: {{ $labels }}
  annotations:
    storageclass.kubernetes.io/is-default-class: {{ quote .isDefault }}
provisioner: {{ quote $.Values.driverName }}
allowVolumeExpansion: true
reclaimPolicy: {{ .reclaimPolicy }}
mountOptions: {{ toJson .mountOptions }}
{{- with .parameters.maxFiles }}
parameters:
  maxFiles: {{ kindIs "string" . | ternary . (int64 .) | quote }}
{{- end }}
{{- if include "veristore.hasSnapshots" $ }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ quote .name }}
  labels: {{ $labels }}
  annotations:
    snapshot.storage.kubernetes.io/is-default-class: "true" # among the classes of this driver
driver: {{ quote $.Values.driverName }}
deletionPolicy: {{ .reclaimPolicy }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
