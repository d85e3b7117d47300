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

{{/* ruler.rules with the alerts about the agent, as JSON. */}}
{{- define "ouro.ruleGroups" -}}
{{- $groups := deepCopy .Values.ruler.rules -}}
{{- if and (include "ouro.agent.isLocal" .) .Values.agent.alerts -}}
{{- $tenant := .Values.agent.config.tenant | default "anonymous" -}}
{{- $_ := set $groups $tenant (concat (get $groups $tenant | default list) (.Files.Get "agent-alerts.yaml" | fromYaml).groups) -}}
{{- end -}}
{{- toJson $groups -}}
{{- end }}
