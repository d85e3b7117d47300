{{- /* Checks a revision before Helm applies it, creates certificates and a token, and drains the ingesters that it removes.
       The hook compares the new objects with those that exist, so it needs no `lookup`. */}}
{{- $fullname := include "ouro.fullname" . }}
{{- $name := printf "%s-prepare" $fullname }}
{{- $events := "pre-install,pre-upgrade,pre-rollback" }}
{{- $check := .Values.hooks.check }}
{{- $files := list "settings.yaml" "statefulsets.yaml" "deployments.yaml" "agent/workloads.yaml" }}
{{- $workloads := list }}
{{- $scaled := dict "StatefulSet" list "Deployment" list }}
{{- $settings := list }}
{{- $recorded := list }}
{{- $accepted := list }}
{{- $configMaps := list }}
{{- range include "ouro.renderedObjects" (dict "root" . "files" $files) | fromJsonArray }}
{{- $own := .metadata.name }}
{{- if eq .kind "ConfigMap" }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ouro.hookMetadata" (dict "root" $ "name" (printf "%s-next" $own) "events" $events) }}
data: {{ toJson .data }}
{{- $settings = append $settings $own }}
{{- $configMaps = concat $configMaps (list $own (printf "%s-next" $own)) }}
{{- if hasKey .data "ouro.yaml" }}
{{- $recorded = append $recorded $own }}
{{- $accepted = append $accepted (printf "%s-accepted" $own) }}
{{- end }}
{{- else if (.spec).template }}
{{- $workloads = append $workloads . }}
{{- if hasKey .spec "replicas" }}
{{- $_ := set $scaled .kind (append (get $scaled .kind) $own) }}
{{- end }}
{{- end }}
{{- end }}

{{- $plan := dict "release" .Release.Name "selector" (include "ouro.labelSelector" (dict "root" .))
  "query_service" (printf "%s-query" $fullname) "check" $check "drain" .Values.hooks.drain
  "workloads" $workloads "settings" $settings "recorded_settings" $recorded
  "uses_domain" (ne .Values.tls.mode "secret") "admin_tokens" list }}
{{- $configMaps = concat $configMaps $accepted }}
{{- $secrets := list }}
{{- $written := list }}
{{- $later := list }}
{{- if include "ouro.hasServer" . }}
{{- $tokens := include "ouro.hookTokens" . | fromJsonArray }}
{{- $_ := set (set $plan "admin_tokens" $tokens) "own_token" (last $tokens) }}
{{- $secrets = include "ouro.hookSecrets" . | fromJsonArray }}
{{- $written = list (dir (last $tokens)) }}
{{- end }}
{{- $tlsMode := include "ouro.tlsMode" . }}
{{- if eq $tlsMode "hook" }}
{{- $_ := set $plan "certificates" (include "ouro.certificatePolicy" . | fromJson) }}
{{- $written = concat $written (include "ouro.certificateSecrets" . | fromJsonArray) }}
{{- else if eq $tlsMode "certManager" }}
{{- $later = include "ouro.certificateSecrets" . | fromJsonArray }}
{{- end }}
{{- with and (not .Values.agent.tokenSecret) (include "ouro.agent.tokenSecret" .) }}
{{- $later = append $later . }}
{{- end }}
{{- if $check }}
{{- $configMaps = concat $configMaps (include "ouro.referencedNames" (dict "workloads" $workloads "kind" "configMap") | fromJsonArray) }}
{{- range include "ouro.referencedNames" (dict "workloads" $workloads "kind" "secret") | fromJsonArray }}
{{- if not (has . $later) }}
{{- $secrets = append $secrets . }}
{{- end }}
{{- end }}
{{- end }}
{{- $plan = merge (dict "config_maps" (uniq $configMaps) "secrets" (concat $secrets $written | uniq) "later_secrets" $later) $plan }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ouro.hookMetadata" (dict "root" . "name" $name "events" $events) }}
data:
  plan.json: {{ toJson $plan | toJson }}
{{- $rules := list
  (list "apps/statefulsets" "list")
  (list "/pods" "list")
  (list "/persistentvolumeclaims" "list")
  (list "/configmaps" "get" (append $plan.config_maps $name))
  (list "/secrets" "get" $plan.secrets)
  (list "/configmaps" "create patch update" $accepted)
  (list "/secrets" "create patch update" $written)
  (list "/configmaps" "patch" $settings)
  (list "apps/statefulsets" "get patch" $scaled.StatefulSet)
  (list "apps/deployments" "get patch" $scaled.Deployment) }}
---
{{ include "ouro.hookAccount" (dict "root" . "name" $name "events" $events "rules" $rules) }}
{{- /* The copies of the pods' files include Secrets. */}}
{{- $volume := dict "emptyDir" (dict "medium" "Memory") }}
{{- $args := list "kubernetes" "prepare" (printf "--plan=%s" $name) "--scratch=/data" }}
---
{{ include "ouro.hookJob" (dict "root" . "name" $name "events" $events "args" $args "volume" $volume) }}
