{{- if .Values.csi.enabled }}
{{- $name := printf "%s-controller" (include "veristore.name" .) }}
{{- $labels := include "veristore.labels" (list . "controller") }}
{{- $sidecars := dict "provisioner" (list "--extra-create-metadata") "resizer" (list "--handle-volume-inuse-error=false") }}
{{- if include "veristore.hasSnapshots" . }}
{{- $_ := set $sidecars "snapshotter" (list) }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
spec:
  # Mounted volumes do not need the controller, and every call can be repeated, so there is no leader election.
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
      annotations:
        kubectl.kubernetes.io/default-container: controller
    spec:
      serviceAccountName: {{ $name }}
      priorityClassName: system-cluster-critical
      {{- include "veristore.placement" (list . .Values.controller) | nindent 6 }}
      {{- include "veristore.unprivilegedPod" . | nindent 6 }}
      containers:
        - name: controller
          {{- include "veristore.image" . | nindent 10 }}
          {{- include "veristore.unprivilegedContainer" . | nindent 10 }}
          resources: {{ toJson .Values.controller.resources }}
          command: [veristore-csi, controller, --name, {{ quote .Values.driverName }}, --socket, /csi/csi.sock, --identity, /etc/veristore/identity]
          livenessProbe:
            {{- include "veristore.probe" "/csi/csi.sock" | nindent 12 }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: identity, mountPath: /etc/veristore}
        {{- range $sidecar, $args := $sidecars }}
        {{- $image := get $.Values.sidecars $sidecar }}
        - name: {{ $sidecar }}
          image: {{ printf "%s/%s:%s" $.Values.sidecars.registry $image.repository $image.tag | quote }}
          {{- include "veristore.unprivilegedContainer" $ | nindent 10 }}
          resources: {{ toJson $.Values.sidecars.resources }}
          # A clone takes time in proportion to its files.
          args: {{ concat (list "--csi-address=/csi/csi.sock" "--timeout=5m") $args | toJson }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - name: identity
          secret:
            secretName: {{ .Values.external.provisionerSecret | default (printf "%s-provisioner" (include "veristore.name" .)) | quote }}
            items: [{key: identity, path: identity}]
            defaultMode: 288 # 0440
{{- end }}
