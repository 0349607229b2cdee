{{- if .Values.csi.enabled }}
{{- /* Both containers see each directory of the host under the host's path. */}}
{{- $name := include "veristore.name" . }}
{{- $kubelet := .Values.kubeletDir }}
{{- $state := printf "%s/plugins/%s" $kubelet .Values.driverName }}
{{- $labels := include "veristore.labels" (list . "node") }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}-node
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
spec:
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostPID: true # to end the containers whose mount has died
      {{- include "veristore.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: node
          {{- include "veristore.image" . | nindent 10 }}
          securityContext: {privileged: true, runAsUser: 0, runAsGroup: 0, readOnlyRootFilesystem: true}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.node.resources }}
          command:
            - veristore-csi
            - node
            - --name={{ .Values.driverName }}
            - --node-id=$(NODE_NAME)
            - {{ printf "--state=%s" $state | quote }}
            - {{ printf "--socket=%s/csi.sock" $state | quote }}
            - {{ printf "--registration-socket=%s/plugins_registry/%s-reg.sock" $kubelet .Values.driverName | quote }}
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          livenessProbe:
            {{- include "veristore.probe" (printf "%s/csi.sock" $state) | nindent 12 }}
          volumeMounts:
            - {name: kubelet, mountPath: {{ quote $kubelet }}, mountPropagation: Bidirectional}
      volumes:
        - {name: kubelet, hostPath: {path: {{ quote $kubelet }}, type: Directory}}
---
{{- $labels = include "veristore.labels" (list . "mounter") }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}-mounter
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ $labels }}
spec:
  # The mounts of a node end with the pod that has them. So a new one starts beside it, and is
  # ready once it has taken them over. No probe restarts it.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 60
      # With the same address and host name, a new client ends the session of its predecessor at once.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      dnsConfig:
        options: [{name: ndots, value: "2"}]
      {{- include "veristore.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: mounter
          {{- include "veristore.image" . | nindent 10 }}
          securityContext: {privileged: true, runAsUser: 0, runAsGroup: 0}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.node.mounterResources }}
          command: [veristore-csi, mounter, --state, {{ quote $state }}, --identity, /etc/veristore/identity, --socket, /run/veristore/probe.sock]
          readinessProbe:
            {{- include "veristore.probe" "/run/veristore/probe.sock" | nindent 12 }}
          volumeMounts:
            - {name: plugins, mountPath: {{ printf "%s/plugins" $kubelet | quote }}, mountPropagation: Bidirectional}
            - {name: fuse, mountPath: /dev/fuse}
            - {name: identity, mountPath: /etc/veristore}
            - {name: run, mountPath: /run/veristore}
      volumes:
        - {name: plugins, hostPath: {path: {{ printf "%s/plugins" $kubelet | quote }}, type: Directory}}
        - {name: fuse, hostPath: {path: /dev/fuse, type: CharDevice}}
        - {name: run, emptyDir: {}}
        - name: identity
          secret:
            secretName: {{ .Values.external.clientSecret | default (printf "%s-client" $name) | quote }}
            items: [{key: identity, path: identity}]
            defaultMode: 256 # 0400
{{- end }}
