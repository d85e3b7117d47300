{{- /* A restore must end before the server starts, and may run beside the old release or without any. So this file is
       no part of a release: `helm template --show-only` renders it (docs/operating/backup.md#restore-on-kubernetes). */}}
{{- if .Values.restore.enabled }}
{{- /* Only a real cluster lists kinds. */}}
{{- if .Capabilities.APIVersions.Has "apps/v1/Deployment" }}
{{- fail "restore.enabled is only for `helm template --show-only`: the server would start before the restore has ended (docs/operating/backup.md#restore-on-kubernetes)" }}
{{- end }}
{{- $_ := required "backup.url: name the repository to restore from" .Values.backup.url }}
{{- $name := printf "%s-restore" (include "ouro.fullname" .) }}
{{- $flags := .Values.restore.flags | default list }}
{{- $claim := ternary "" (include "ouro.backup.claim" .) (regexMatch "--(list|check|delete)" (join " " $flags)) }}
{{- if .Values.serviceAccount.create }}
---
# The account of the release, for workload identity. With these annotations, the next install takes it over.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ouro.serviceAccount" . }}
  labels:
    {{- include "ouro.labels" (dict "root" . "part" "access") | nindent 4 }}
  {{- $owner := dict "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace }}
  annotations: {{ merge $owner .Values.serviceAccount.annotations | toJson }}
automountServiceAccountToken: false
{{- end }}
{{- with $claim }}
---
# The StatefulSet finds it by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ . }}
  labels:
    {{- include "ouro.selector" $ | nindent 4 }}
    app.kubernetes.io/component: single
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.single.volume.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $.Values.single.volume.size }}
{{- end }}
---
{{ include "ouro.backup.configMap" (dict "root" . "name" $name) }}
---
apiVersion: batch/v1
kind: Job
metadata: {{ include "ouro.hookMetadata" (dict "root" . "name" $name) }}
spec:
  # Each attempt continues the one before.
  backoffLimit: 2
  podReplacementPolicy: Failed
  template:
    {{- include "ouro.backup.pod" (dict "root" . "name" $name "command" "restore" "flags" $flags "claim" $claim) | nindent 4 }}
{{- end }}
