{{/* The prefix of all names. A StatefulSet's name has at most 52 bytes, and a Job's 63. */}}
{{- define "veristore.name" -}}
{{- $name := contains "veristore" .Release.Name | ternary .Release.Name (printf "%s-veristore" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,49}$" $name) -}}
{{- fail (printf "the release's name gives the prefix %q: expected at most 50 letters, digits and '-', beginning with a letter" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* Takes (list $ COMPONENT). No version, because that would restart pods that have not changed. */}}
{{- define "veristore.labels" -}}
{{- dict "app.kubernetes.io/name" "veristore" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (last .) | toJson -}}
{{- end -}}

{{/* Empty if the cluster runs elsewhere. */}}
{{- define "veristore.hasMembers" -}}
{{- if ne (empty .Values.external.provisionerSecret) (empty .Values.external.clientSecret) -}}
{{- fail "an external cluster needs both external.provisionerSecret and external.clientSecret" -}}
{{- end -}}
{{- if not .Values.external.clientSecret }}true{{ end -}}
{{- end -}}

{{- define "veristore.hasSnapshots" -}}
{{- if eq (toString .Values.snapshots) "auto" | ternary (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1") .Values.snapshots }}true{{ end -}}
{{- end -}}

{{- define "veristore.image" -}}
{{- with .Values.image -}}
image: {{ printf "%s/%s:%s" .registry .repository (.tag | default $.Chart.AppVersion) | quote }}
imagePullPolicy: {{ .pullPolicy }}
{{- end -}}
{{- end -}}

{{/* Where a pod may run. Takes (list $ VALUES_OF_THE_COMPONENT). */}}
{{- define "veristore.placement" -}}
imagePullSecrets: {{ toJson (first .).Values.imagePullSecrets }}
nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") (last .).nodeSelector | toJson }}
tolerations: {{ toJson (last .).tolerations }}
enableServiceLinks: false
{{- end -}}

{{/* A chown at every start would make a member take its data directory for a copy. */}}
{{- define "veristore.unprivilegedPod" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 7000
  runAsGroup: 7000
  fsGroup: 7000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end -}}

{{- define "veristore.unprivilegedContainer" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{/* Takes the path of a socket of veristore-csi. */}}
{{- define "veristore.probe" -}}
exec:
  command: [veristore-csi, probe, --socket, {{ quote . }}]
timeoutSeconds: 10
periodSeconds: 30
{{- end -}}

{{/* A script as the start of a container's command. Takes (list $ FILE). Kubernetes expands $(NAME) and $$. */}}
{{- define "veristore.script" -}}
- sh
- -c
- |
  {{- (first .).Files.Get (printf "scripts/%s" (last .)) | replace "\r" "" | replace "$" "$$" | trim | nindent 2 }}
- {{ last . }}
{{- end -}}

{{/* The options that describe the server of backup, tier or restore, as a JSON list. */}}
{{- define "veristore.serverOptions" -}}
{{- list (and .endpoint (print "tier-endpoint=" .endpoint)) (and .region (print "tier-region=" .region)) | compact | toJson -}}
{{- end -}}

{{/* The arguments of veristore-admin for a backup or a restore. Takes (list $ NAME_OF_THE_VALUES). */}}
{{- define "veristore.placeArguments" -}}
{{- $place := get (first .).Values (last .) -}}
{{- with include "veristore.serverOptions" $place | fromJsonArray }}-o {{ join "," . }} {{ end -}}
{{- if $place.keySecret }}--key /etc/{{ last . }}/key {{ end -}}
{{- with $place.from }}--from {{ . }} {{ end -}}
{{- $place.url -}}
{{- end -}}
