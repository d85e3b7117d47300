{{/* The part of NOTES.txt about backups. */}}
{{- define "ouro.backup.notes" -}}
{{- $backup := .Values.backup -}}
{{- $name := printf "%s-backup" (include "ouro.fullname" .) -}}
{{- $maxAge := include "ouro.seconds" $backup.maxAge | int64 -}}
{{- if $backup.url -}}
{{- $live := lookup "batch/v1" "CronJob" .Release.Namespace $name -}}
{{- with dig "status" "lastSuccessfulTime" (dig "metadata" "creationTimestamp" "" $live) $live -}}
{{- if and $maxAge (gt (sub (unixEpoch now) (toDate "2006-01-02T15:04:05Z07:00" . | unixEpoch)) $maxAge) -}}
NO BACKUP HAS SUCCEEDED SINCE {{ . }}. The log of the last Job {{ $name }}-… says why.
{{ end -}}
{{- end -}}
Backups go to {{ $backup.url }}, on the schedule "{{ $backup.schedule }}". To take one now:

  kubectl -n {{ .Release.Namespace }} create job --from=cronjob/{{ $name }} backup-$(date +%s)
{{- else if $maxAge -}}
NO BACKUP IS SCHEDULED: a lost {{ ternary "bucket" "volume" (empty (include "ouro.backup.claim" .)) }} or a mistaken delete is final. Set backup.url (docs/operating/backup.md).
Otherwise `ouro doctor` and the alert OuroBackupOverdue warn after {{ $backup.maxAge }} (backup.maxAge).
{{- else -}}
No backup is scheduled, and none is expected (backup.maxAge).
{{- end -}}
{{- end }}
