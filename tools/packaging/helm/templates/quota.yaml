{{- /* An API server can be set to admit these priority classes only in a namespace that has a quota for them. */ -}}
apiVersion: v1
kind: ResourceQuota
metadata:
  name: {{ include "veristore.name" . }}-critical-pods
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "veristore.labels" (list . "driver") }}
spec:
  hard: {pods: 1M}
  scopeSelector:
    matchExpressions:
      - {scopeName: PriorityClass, operator: In, values: [system-node-critical, system-cluster-critical]}
