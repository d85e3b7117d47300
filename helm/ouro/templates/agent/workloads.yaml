{{- range $part := include "ouro.agent.parts" . | fromJsonArray }}
{{- $context := dict "root" $ "part" $part }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ouro.agent.metadata" $context | nindent 2 }}
data:
  {{- include "ouro.agent.files" $context | fromJson | toYaml | nindent 2 }}
---
apiVersion: apps/v1
kind: {{ ternary "DaemonSet" "Deployment" (eq $part "agent") }}
metadata:
  {{- include "ouro.agent.metadata" $context | nindent 2 }}
spec:
  # Two pods must never share a queue and its positions.
  {{- if eq $part "agent" }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 25%}
  {{- else }}
  replicas: 1
  strategy:
    type: Recreate
  {{- end }}
  selector:
    matchLabels:
      {{- include "ouro.agent.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $part }}
  template:
    {{- include "ouro.agent.pod" $context | nindent 4 }}
{{- if eq $part "agent-central" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "ouro.agent.metadata" $context | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.agent.central.volume.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $.Values.agent.central.volume.size }}
{{- else }}
{{- with include "ouro.agent.receiverPorts" $.Values.agent | fromJsonArray }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "ouro.agent.metadata" $context | nindent 2 }}
spec:
  # Only the agent of a sender's node knows its pod, and so its tenant.
  internalTrafficPolicy: Local
  selector:
    {{- include "ouro.agent.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $part }}
  ports:
    {{- range . }}
    - {name: {{ .name }}, protocol: {{ .protocol }}, port: {{ .port }}, targetPort: {{ .name }}}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
