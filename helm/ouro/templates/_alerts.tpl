{{/* The alerts. With the chart's ServiceMonitor the labels are known, so they see only the series of this release. */}}
{{- define "ouro.alerts" -}}
{{- $file := .Files.Get "alerts.yaml" | fromYaml -}}
{{- if .Values.monitoring.serviceMonitor.enabled -}}
{{- $scoped := printf "${0}{namespace=%q,job=\"%s-members\"}" .Release.Namespace (include "ouro.fullname" .) -}}
{{- range $file.groups -}}
{{- range .rules -}}
{{- $_ := set . "expr" (regexReplaceAll "\\bouro_\\w+" .expr $scoped | replace "}{" ",") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $file -}}
{{- end }}
