{{- /* The commands are not in the pod template: a new key restarts no member, and an old pod sets no old values. */ -}}
{{- $v := .Values }}
{{- if include "veristore.hasMembers" . }}
{{- if and (or $v.backup.url $v.tier.url $v.restore.url) (not $v.credentialsSecret) }}
{{- fail "backup, tier and restore need credentialsSecret" }}
{{- end }}
{{- if and $v.s3.keys (not (and $v.s3.enabled $v.s3.keysSecret)) }}
{{- fail "s3.keys needs s3.enabled and s3.keysSecret" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "veristore.name" . }}-setup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ include "veristore.labels" (list . "member") }}
data:
  commands: |
    # One command of veristore-admin in each line.
    {{- range $v.s3.keys }}
    {{- range .buckets }}
    bucket create {{ . }}
    {{- end }}
    key import {{ .name }} {{ .accessKey | default .name }} --replace --user 7000:7000
    {{- range .buckets }} --bucket {{ . }}{{ end }}{{ if .readOnly }} --read-only{{ end }} </etc/s3-keys/{{ .name }}
    {{- end }}
    {{- with $v.snapshotSchedule }}
    snapshot schedule --hourly {{ int .hourly }} --daily {{ int .daily }} --weekly {{ int .weekly }}
    {{- end }}
    {{- with $v.backup }}
    {{- if .url }}
    backup schedule --hourly {{ int .hourly }} --daily {{ int .daily }} --weekly {{ int .weekly }} {{ include "veristore.placeArguments" (list $ "backup") }}
    {{- end }}
    {{- end }}
{{- else if or (not $v.csi.enabled) $v.s3.enabled $v.s3.keys $v.snapshotSchedule $v.backup.url $v.tier.url $v.restore.url $v.networkPolicy.enabled $v.monitoring.serviceMonitor }}
{{- fail "with an external cluster, the chart installs only the driver: set up S3, schedules, the tier and monitoring on its members" }}
{{- end }}
