{{/* The labels of hooks' pods. They differ from ouro.selector, because these pods are no members. */}}
{{- define "ouro.hookSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-hook
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* A Job that runs a command of `ouro`. (root, events, retries, args, and optionally account, files) */}}
{{- define "ouro.hook" -}}
{{- $values := .root.Values -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ouro.fullname" .root }}-{{ first .args }}
  labels:
    {{- include "ouro.labels" (dict "root" .root "part" "hook") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: {{ .retries }}
  template:
    metadata:
      labels:
        {{- include "ouro.hookSelector" .root | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ .account | default (include "ouro.serviceAccount" .root) }}
      automountServiceAccountToken: {{ hasKey . "account" }}
      {{- with $values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      nodeSelector: {{ toJson $values.pod.nodeSelector }}
      tolerations: {{ toJson $values.pod.tolerations }}
      securityContext: {runAsNonRoot: true, runAsUser: 65532, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: ouro
          image: {{ $values.image.repository }}:{{ $values.image.tag | default .root.Chart.AppVersion }}
          imagePullPolicy: {{ $values.image.pullPolicy }}
          args: {{ toJson .args }}
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      {{- with .files }}
          volumeMounts: [{name: files, mountPath: /etc/ouro, readOnly: true}]
      volumes: [{name: files, projected: {sources: {{ toJson . }}}}]
      {{- end }}
{{- end }}
