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

{{/* Not empty if members store their own metrics, logs and spans. */}}
{{- define "ouro.observesItself" -}}
{{- if .Values.monitoring.self.enabled }}yes{{ end -}}
{{- end }}

{{/* Not empty if Ouro evaluates the alerts about itself. They would fire for good if its metrics went elsewhere. */}}
{{- define "ouro.alertsOnItself" -}}
{{- $ruler := ternary .Values.single .Values.ruler (eq .Values.mode "single") -}}
{{- $observe := $ruler.settings.observe | default dict -}}
{{- $isElsewhere := or $observe.push_url (eq (toString $observe.enabled) "false") -}}
{{- range $ruler.pod.env | default .Values.pod.env -}}
{{- $isElsewhere = or $isElsewhere (has .name (list "OURO_OBSERVE__PUSH_URL" "OURO_OBSERVE__ENABLED")) -}}
{{- end -}}
{{- if and (include "ouro.observesItself" .) .Values.monitoring.self.alerts (not $isElsewhere) }}yes{{ end -}}
{{- end }}

{{/* The value `tenants` with those alerts, as JSON. */}}
{{- define "ouro.tenants" -}}
{{- $tenants := deepCopy (.Values.tenants | default dict) -}}
{{- if include "ouro.alertsOnItself" . -}}
{{- $shipped := dig "ouro" "rules" "shipped" list $tenants -}}
{{- if kindIs "map" $shipped -}}
{{- $shipped = dict "only" (append ($shipped.only | default list) "ouro" | uniq) -}}
{{- else -}}
{{- $shipped = append $shipped "ouro" | uniq -}}
{{- end -}}
{{- $tenants = mergeOverwrite $tenants (dict "ouro" (dict "rules" (dict "shipped" $shipped))) -}}
{{- end -}}
{{- toJson $tenants -}}
{{- end }}
