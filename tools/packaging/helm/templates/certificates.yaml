{{- /* Takes (list $ WEIGHT). */ -}}
{{- define "veristore.hookMetadata" }}
metadata:
  name: {{ include "veristore.name" (first .) }}-certificates
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {{ include "veristore.labels" (list (first .) "certificates") }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: {{ last . | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{- /* The Secrets belong to no release, so they outlive an uninstall, as the members' volumes do. */}}
{{- if include "veristore.hasMembers" . }}
{{- $name := include "veristore.name" . }}
{{- $secrets := list "ca" "members" "provisioner" "client" }}
apiVersion: v1
kind: ServiceAccount
{{- include "veristore.hookMetadata" (list . 0) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{- include "veristore.hookMetadata" (list . 0) }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, patch]
    resourceNames:
      {{- range $secrets }}
      - {{ $name }}-{{ . }}
      {{- end }}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, delete], resourceNames: [{{ $name }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{- include "veristore.hookMetadata" (list . 1) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-certificates}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-certificates, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: Job
{{- include "veristore.hookMetadata" (list . 2) }}
spec:
  backoffLimit: 2
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [2]}}
  template:
    metadata:
      labels: {{ include "veristore.labels" (list . "certificates") }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-certificates
      {{- include "veristore.placement" (list . .Values.controller) | nindent 6 }}
      {{- include "veristore.unprivilegedPod" . | nindent 6 }}
      containers:
        - name: certificates
          {{- include "veristore.image" . | nindent 10 }}
          {{- include "veristore.unprivilegedContainer" . | nindent 10 }}
          resources: {{ toJson .Values.controller.resources }}
          command:
            {{- include "veristore.script" (list . "certificates.sh") | nindent 12 }}
            - {{ $name }}
            {{- range $pod, $id := .Values.members.ids }}
            - {{ printf "%d@%s-%d.%s.%s.svc.%s:7000" (int $id) $name $pod $name $.Release.Namespace $.Values.clusterDomain }}
            {{- end }}
          env:
            {{- /* Argo CD would prune a Secret with the label of the instance. */}}
            - {name: LABELS, value: {{ omit (include "veristore.labels" (list . "certificates") | fromJson) "app.kubernetes.io/instance" | toJson | quote }}}
            - {name: RELEASE, value: {{ quote .Release.Name }}}
            - {name: SIZE, value: {{ quote .Values.members.size }}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            {{- range $secrets }}
            - {name: {{ . }}, mountPath: /secrets/{{ . }}}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- range $secrets }}
        - {name: {{ . }}, secret: {secretName: {{ $name }}-{{ . }}, optional: true, defaultMode: 288}} # 0440
        {{- end }}
{{- end }}
