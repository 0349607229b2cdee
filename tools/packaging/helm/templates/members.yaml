{{- define "veristore.memberOptions" -}}
{{- $options := list }}
{{- with .Values.s3 }}
{{- if and .enabled (eq (empty .tlsSecret) (not .insecurePlaintext)) }}
{{- fail "S3 needs either s3.tlsSecret or s3.insecurePlaintext=true" }}
{{- else if .enabled }}
{{- $options = .insecurePlaintext | ternary (list "s3-insecure-plaintext") (list "s3-tls-cert=/etc/s3-tls/tls.crt" "s3-tls-key=/etc/s3-tls/tls.key") }}
{{- end }}
{{- end }}
{{- with .Values.tier }}
{{- if .url }}
{{- $options = concat $options (list (print "tier=" .url) (and .keySecret "tier-key=/etc/tier/key")) (include "veristore.serverOptions" . | fromJsonArray) }}
{{- end }}
{{- end }}
{{- concat $options .Values.members.options | compact | join "," }}
{{- end -}}

{{- /* Each of a member's containers has the Secrets that it needs below /etc, under these names. */ -}}
{{- define "veristore.memberPod" -}}
{{- $name := include "veristore.name" . -}}
{{- $labels := include "veristore.labels" (list . "member") -}}
{{- $v := .Values -}}
{{- $secrets := dict "veristore" (print $name "-members") "aws" $v.credentialsSecret "backup" $v.backup.keySecret "tier" $v.tier.keySecret "restore" $v.restore.keySecret "s3-tls" $v.s3.tlsSecret "s3-keys" $v.s3.keysSecret -}}
{{- /* A topology spread constraint would count the nodes that a member's local disk cannot reach. */ -}}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (fromJson $labels)) -}}
{{- $zones := set (deepCopy $apart) "topologyKey" "topology.kubernetes.io/zone" -}}
{{- $spread := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $apart) (dict "weight" 50 "podAffinityTerm" $zones)) -}}
{{- if $v.members.onePerNode }}{{ $_ := set $spread "requiredDuringSchedulingIgnoredDuringExecution" (list $apart) }}{{ end -}}
metadata:
  labels: {{ $labels }}
  annotations:
    kubectl.kubernetes.io/default-container: member
spec:
  serviceAccountName: {{ $name }}-member
  priorityClassName: system-cluster-critical
  terminationGracePeriodSeconds: 86400 # for preStop, which waits until somebody has repaired the others
  {{- include "veristore.placement" (list . $v.members) | nindent 2 }}
  {{- include "veristore.unprivilegedPod" . | nindent 2 }}
  affinity: {{ merge (deepCopy $v.members.affinity) (dict "podAntiAffinity" $spread) | toJson }}
  # A member's name is complete, so the search domains would only delay each lookup.
  dnsConfig:
    options: [{name: ndots, value: "2"}]
  containers:
    - name: member
      {{- include "veristore.image" . | nindent 6 }}
      {{- include "veristore.unprivilegedContainer" . | nindent 6 }}
      resources: {{ toJson $v.members.resources }}
      command:
        {{- include "veristore.script" (list . "member.sh") | nindent 8 }}
        - {{ include "veristore.memberOptions" . | quote }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        {{- if $v.credentialsSecret }}
        - {name: AWS_SHARED_CREDENTIALS_FILE, value: /etc/aws/credentials}
        {{- end }}
        {{- if $v.s3.enabled }}
        - {name: S3_PORT, value: "9000"}
        {{- end }}
        {{- if $v.restore.url }}
        - {name: RESTORE, value: {{ include "veristore.placeArguments" (list . "restore") | quote }}}
        {{- end }}
      ports:
        - {name: cluster, containerPort: 7000}
        - {name: http, containerPort: 9470}
        {{- if $v.s3.enabled }}
        - {name: s3, containerPort: 9000}
        {{- end }}
      # No liveness probe: a member without a majority must keep running, and one with a hung disk exits.
      readinessProbe:
        httpGet: {path: /ready, port: http}
        periodSeconds: 2
        timeoutSeconds: 10
      lifecycle:
        preStop:
          exec:
            command:
              - sh
              - -c
              - {{ .Files.Get "scripts/stop.sh" | replace "\r" "" | quote }}
              - stop.sh
              - {{ printf "%s.%s.svc.%s" $name .Release.Namespace $v.clusterDomain }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/veristore}
        - {name: run, mountPath: /run/veristore}
        {{- range $directory, $secret := omit $secrets "s3-keys" }}
        {{- if $secret }}
        - {name: {{ $directory }}, mountPath: /etc/{{ $directory }}}
        {{- end }}
        {{- end }}
    - name: setup
      {{- include "veristore.image" . | nindent 6 }}
      {{- include "veristore.unprivilegedContainer" . | nindent 6 }}
      resources:
        requests: {cpu: 5m, memory: 16Mi}
      command:
        {{- include "veristore.script" (list . "setup.sh") | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/veristore}
        - {name: run, mountPath: /run/veristore}
        - {name: setup, mountPath: /etc/setup}
        {{- range $directory, $secret := pick $secrets "s3-keys" "backup" }}
        {{- if $secret }}
        - {name: {{ $directory }}, mountPath: /etc/{{ $directory }}}
        {{- end }}
        {{- end }}
  volumes:
    - {name: run, emptyDir: {medium: Memory}}
    - {name: setup, configMap: {name: {{ $name }}-setup}}
    {{- range $directory, $secret := $secrets }}
    {{- if $secret }}
    {{- /* A member runs without those that only serve the set-up. The mode is 0440. */}}
    - {name: {{ $directory }}, secret: {secretName: {{ quote $secret }}, optional: {{ has $directory (list "aws" "backup" "restore" "s3-keys") }}, defaultMode: 288}}
    {{- end }}
    {{- end }}
{{- end -}}

{{- if include "veristore.hasMembers" . }}
{{- $name := include "veristore.name" . }}
{{- $labels := include "veristore.labels" (list . "member") }}
{{- $pod := include "veristore.memberPod" . }}

{{- with .Values.storageClass }}
{{- if and $.Values.csi.enabled .create (or (eq .name $.Values.members.storageClass) (and .isDefault (not $.Values.members.storageClass))) }}
{{- fail "the members cannot keep their data in their own volumes: set members.storageClass to another class" }}
{{- end }}
{{- end }}

{{- /* Such an upgrade would only wait in preStop, and members of 0.5.0 have none. One that is stuck may be corrected. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $ready := int .status.readyReplicas }}
{{- $changes := ne (dig "metadata" "annotations" "veristore/pod-checksum" "" .) (sha256sum $pod) }}
{{- if and $changes (eq .status.currentRevision .status.updateRevision) (eq $ready (add1 (div .spec.replicas 2) | int)) }}
{{- fail (printf "only %d of %d members are ready, so restarting one would stop all volumes: repair the others first" $ready (int .spec.replicas)) }}
{{- end }}
{{- end }}
{{- /* For stop.sh. A Role reaches no other namespace. */}}
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ $name }}-member, namespace: {{ .Release.Namespace | quote }}, labels: {{ $labels }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: {{ $name }}-member, namespace: {{ .Release.Namespace | quote }}, labels: {{ $labels }}}
rules:
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: {{ $name }}-member, namespace: {{ .Release.Namespace | quote }}, labels: {{ $labels }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-member}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-member, namespace: {{ .Release.Namespace | quote }}}
---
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
{{- if .Values.s3.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-s3
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "veristore.labels" (list . "s3") }}
spec:
  selector: {{ $labels }}
  ports:
    - {name: s3, port: 9000}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
  annotations:
    veristore/pod-checksum: {{ sha256sum $pod | quote }}
    veristore/size: {{ .Values.members.size | quote }}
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
