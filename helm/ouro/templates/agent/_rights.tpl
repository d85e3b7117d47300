{{/* The rules of a part's ClusterRole, as JSON: what its features and the roles of its kubernetes_sd_configs read.
     (root, part) */}}
{{- define "ouro.agent.rules" -}}
{{- $agent := .root.Values.agent -}}
{{- $config := include "ouro.agent.config" . | fromJson -}}
{{- $features := include "ouro.agent.kubernetesFeatures" $config | fromJsonArray -}}
{{- $uses := $features -}}
{{- /* The pod of a sender decides its tenant. */ -}}
{{- if and $config.kubernetes (or $config.statsd $config.otlp) -}}
{{- $uses = append $uses "pod" -}}
{{- end -}}
{{- range $text := include "ouro.agent.files" . | fromJson -}}
{{- range regexFindAll "\\brole[\"']?:\\s*[\"']?\\w+|attach_metadata" $text -1 -}}
{{- $uses = append $uses (regexFind "\\w+$" . | lower) -}}
{{- end -}}
{{- end -}}
{{- $ofEndpoints := list "/pods" "/services" "discovery.k8s.io/endpointslices" -}}
{{- $resourcesByUse := dict
  "logs" (list "/pods")
  "pod_state" (list "/pods")
  "annotated_pods" (list "/pods")
  "cadvisor" (list "/pods" "/nodes")
  "cluster_state" (list "/pods" "/nodes" "apps/deployments" "apps/replicasets" "apps/statefulsets" "apps/daemonsets" "batch/jobs")
  "events" (list "/events" "/pods" "apps/deployments" "apps/replicasets" "apps/statefulsets" "apps/daemonsets" "batch/jobs")
  "probes" (list "/pods" "/services" "networking.k8s.io/ingresses")
  "monitors" (list "/pods" "/services" "monitoring.coreos.com/servicemonitors" "monitoring.coreos.com/podmonitors")
  "attach_metadata" (list "/nodes" "/namespaces")
  "pod" (list "/pods")
  "node" (list "/nodes")
  "service" (list "/services")
  "endpoints" $ofEndpoints
  "endpointslice" $ofEndpoints
  "ingress" (list "networking.k8s.io/ingresses") -}}
{{- $watched := list -}}
{{- range $uses -}}
{{- $watched = concat $watched (get $resourcesByUse . | default list) -}}
{{- end -}}
{{- $rules := list -}}
{{- range $watched | uniq | sortAlpha -}}
{{- $name := splitList "/" . -}}
{{- $rules = append $rules (dict "apiGroups" (initial $name) "resources" (rest $name) "verbs" (list "list" "watch")) -}}
{{- end -}}
{{- /* Never nodes/proxy, which also allows commands in every pod. */ -}}
{{- if or (has "cadvisor" $uses) (has "node" $uses) -}}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "nodes/metrics") "verbs" (list "get")) -}}
{{- end -}}
{{- concat $rules (ternary $agent $agent.central (eq .part "agent")).extraRules | toJson -}}
{{- end }}
