{{- $backup := .Values.backup }}
{{- if and $backup.url (include "ouro.hasServer" .) }}
{{- $name := printf "%s-backup" (include "ouro.fullname" .) }}
{{- $address := printf "%s://%s-query.%s.svc:3100" (include "ouro.scheme" .) (include "ouro.fullname" .) .Release.Namespace }}
{{- $flags := list (printf "--address=%s" $address) (printf "--keep=%d" (int $backup.keep)) }}
{{- $flags = concat $flags ($backup.flags | default list) }}
---
{{ include "ouro.backup.configMap" (dict "root" . "name" $name) }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {{ include "ouro.hookMetadata" (dict "root" . "name" $name) }}
spec:
  schedule: {{ $backup.schedule | quote }}
  # --keep would delete what a second backup has copied so far.
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Each attempt continues the one before.
      backoffLimit: 4
      podReplacementPolicy: Failed
      template:
        {{- $job := dict "root" . "name" $name "command" "backup" "flags" $flags "claim" (include "ouro.backup.claim" .) }}
        {{- include "ouro.backup.pod" $job | nindent 8 }}
{{- end }}
