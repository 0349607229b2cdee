{{- define "veristore.memberPod" -}}
{{- $labels := include "veristore.labels" (list . "member") -}}
metadata:
  labels: {{ $labels }}
spec:
  automountServiceAccountToken: false
  priorityClassName: system-cluster-critical
  terminationGracePeriodSeconds: 60
  {{- include "veristore.placement" (list . .Values.members) | nindent 2 }}
  {{- include "veristore.unprivilegedPod" . | nindent 2 }}
  affinity: {{ toJson .Values.members.affinity }}
  # Members share a node only if there are too few.
  topologySpreadConstraints:
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: DoNotSchedule
      nodeTaintsPolicy: Honor
      labelSelector: {matchLabels: {{ $labels }}}
  # A member's name is complete, so the search domains would only delay each lookup.
  dnsConfig:
    options: [{name: ndots, value: "2"}]
  containers:
    - name: member
      {{- include "veristore.image" . | nindent 6 }}
      {{- include "veristore.unprivilegedContainer" . | nindent 6 }}
      resources: {{ toJson .Values.members.resources }}
      command:
        {{- include "veristore.script" (list . "member.sh") | nindent 8 }}
        - {{ join "," .Values.members.options | quote }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
      ports:
        - {name: cluster, containerPort: 7000}
        - {name: http, containerPort: 9470}
      # No liveness probe: a member without a majority must keep running, and one with a hung disk exits.
      readinessProbe:
        httpGet: {path: /health, port: http}
        periodSeconds: 2
        timeoutSeconds: 5
      volumeMounts:
        - {name: data, mountPath: /var/lib/veristore}
        - {name: identities, mountPath: /etc/veristore}
        - {name: run, mountPath: /run/veristore}
  volumes:
    - {name: identities, secret: {secretName: {{ include "veristore.name" . }}-members, defaultMode: 288}} # 0440
    - {name: run, emptyDir: {medium: Memory}}
{{- end -}}

{{- if include "veristore.hasMembers" . }}
{{- $name := include "veristore.name" . }}
{{- $labels := include "veristore.labels" (list . "member") }}
{{- $pod := include "veristore.memberPod" . }}

{{- with .Values.storageClass }}
{{- if and .create (or (eq .name $.Values.members.storageClass) (and .isDefault (not $.Values.members.storageClass))) }}
{{- fail "the members cannot keep their data in their own volumes: set members.storageClass to another class" }}
{{- end }}
{{- end }}

{{- /* A StatefulSet restarts its last pod even while another is down. An upgrade that is stuck may be corrected. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $ready := int .status.readyReplicas }}
{{- $changes := ne (dig "metadata" "annotations" "veristore/pod-checksum" "" .) (sha256sum $pod) }}
{{- if and $changes (eq .status.currentRevision .status.updateRevision) (eq $ready (add1 (div .spec.replicas 2) | int)) }}
{{- fail (printf "only %d of %d members are ready, so restarting one would stop all volumes: repair the others first" $ready (int .spec.replicas)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no member is ready before they have found each other
  selector: {{ $labels }}
  ports:
    - {name: cluster, port: 7000}
    - {name: http, port: 9470}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
  annotations:
    veristore/pod-checksum: {{ sha256sum $pod | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ len .Values.members.ids }}
  podManagementPolicy: Parallel # concerns the start; an upgrade still takes one pod at a time
  minReadySeconds: {{ .Values.members.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.members.size | quote }}}}
        {{- with .Values.members.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ $labels }}}
{{- end }}
