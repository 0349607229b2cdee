{{- define "veristore.monitoringMetadata" }}
metadata:
  name: {{ include "veristore.name" (first .) }}
  namespace: {{ (first .).Release.Namespace | quote }}
  labels: {{ merge (include "veristore.labels" (list (first .) "monitoring") | fromJson) (first .).Values.monitoring.labels (last .) | toJson }}
{{- end }}

{{- $members := include "veristore.labels" (list . "member") }}
{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{- include "veristore.monitoringMetadata" (list . (dict)) }}
spec:
  selector: {matchLabels: {{ $members }}}
  endpoints:
    - port: http
      relabelings:
        - {action: replace, targetLabel: job, replacement: veristore} # as the rules expect
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{- include "veristore.monitoringMetadata" (list . (dict)) }}
spec:
  {{- .Files.Get "monitoring/veristore.rules.yml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
{{- include "veristore.monitoringMetadata" (list . (dict "grafana_dashboard" "1")) }}
data:
  veristore.json: {{ .Files.Get "monitoring/veristore.dashboard.json" | quote }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "veristore.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $members }}
spec:
  podSelector: {matchLabels: {{ $members }}}
  policyTypes: [Ingress]
  ingress:
    # These two authenticate their callers. The mounters have the addresses of their nodes.
    - ports: [{port: 7000}, {port: 9000}]
    - ports: [{port: 9470}]
      from:
        - podSelector: {matchLabels: {{ omit (fromJson $members) "app.kubernetes.io/component" | toJson }}}
        {{- range .Values.networkPolicy.monitoring }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
