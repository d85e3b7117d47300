{{/* Names and labels of objects. */}}

{{- define "ouro.fullname" -}}
{{- $both := printf "%s-%s" .Release.Name .Chart.Name -}}
{{- $name := ternary .Release.Name $both (contains .Chart.Name .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 40 | trimSuffix "-" -}}
{{- end }}

{{- define "ouro.serviceAccount" -}}
{{- $own := ternary (include "ouro.fullname" .) "default" .Values.serviceAccount.create -}}
{{- .Values.serviceAccount.name | default $own -}}
{{- end }}

{{/* The selector of all pods. */}}
{{- define "ouro.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The labels of all objects. (root, part) */}}
{{- define "ouro.labels" -}}
{{ include "ouro.selector" .root }}
app.kubernetes.io/component: {{ .part }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
helm.sh/chart: {{ .root.Chart.Name }}-{{ .root.Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The DOMAIN of ROLE.DOMAIN, the DNS name that identifies a role in a certificate. */}}
{{- define "ouro.domain" -}}
{{- .Values.tls.domain | default (printf "%s.%s.ouro.internal" .Values.cluster.name .Release.Namespace) -}}
{{- end }}

{{/* The Secret with the certificate of a role. (root, role) */}}
{{- define "ouro.tlsSecret" -}}
{{- if eq .root.Values.tls.mode "certManager" -}}
{{ include "ouro.fullname" .root }}-{{ .role }}-tls
{{- else -}}
{{- $missing := printf "tls.secrets.%s: name the Secret with ca.crt, tls.crt and tls.key" .role -}}
{{- get .root.Values.tls.secrets .role | required $missing -}}
{{- end -}}
{{- end }}

{{/* The StatefulSets of ingesters, as JSON: name, zone ("" for none) and replicas of each. */}}
{{- define "ouro.ingesters" -}}
{{- $name := printf "%s-ingester" (include "ouro.fullname" .) -}}
{{- $zones := .Values.ingester.zones | default (list "") -}}
{{- $all := int .Values.ingester.replicas -}}
{{- $sets := list -}}
{{- range $i, $zone := $zones -}}
{{- $set := dict "name" (list $name $zone | compact | join "-") "zone" $zone -}}
{{- $more := ternary 1 0 (lt $i (mod $all (len $zones) | int)) -}}
{{- $sets = append $sets (set $set "replicas" (add (div $all (len $zones)) $more)) -}}
{{- end -}}
{{- toJson $sets -}}
{{- end }}

{{/* The same for either mode. */}}
{{- define "ouro.statefulSets" -}}
{{- $single := list (dict "name" (include "ouro.fullname" .) "zone" "" "replicas" 1) -}}
{{- ternary (toJson $single) (include "ouro.ingesters" .) (eq .Values.mode "single") -}}
{{- end }}

{{/* The ingesters that form the control group, as JSON: the first of each zone, then the second of each … Zones have
     as many ingesters as the next one or one more, so all of these are there if there are as many ingesters. */}}
{{- define "ouro.control" -}}
{{- $sets := include "ouro.ingesters" . | fromJsonArray -}}
{{- $names := list -}}
{{- range $n := until (int .Values.ingester.control) -}}
{{- range $set := $sets -}}
{{- $names = append $names (printf "%s-%d" $set.name $n) -}}
{{- end -}}
{{- end -}}
{{- slice $names 0 (int .Values.ingester.control) | toJson -}}
{{- end }}

{{/* The paths that distributors serve, as JSON. */}}
{{- define "ouro.pushPaths" -}}
{{- list
  "/loki/api/v1/push" "/api/prom/push"
  "/api/v1/push" "/api/v1/write" "/prometheus/api/v1/push" "/prometheus/api/v1/write"
  "/otlp/v1/logs" "/otlp/v1/metrics" "/v1/logs" "/v1/metrics"
  "/api/v1/otlp/v1/metrics" "/prometheus/api/v1/otlp/v1/metrics"
  "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
  "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
  "/ingest/lines" "/.well-known/fastly/logging/challenge"
  | toJson -}}
{{- end }}

{{/* The paths of queriers that are for tenants, by path type, as JSON. Operators' routes are not among them. */}}
{{- define "ouro.queryPaths" -}}
{{- dict
  "Exact" (list "/" "/ready" "/graph")
  "Prefix" (list "/loki" "/prometheus" "/api" "/alertmanager" "/ui" "/auth" "/config/tenant")
  | toJson -}}
{{- end }}

{{/* The host names by which clients reach the services, as JSON: those of the Services, and the Ingress's. A sidecar hands
     requests over on the loopback interface, where other names are refused. */}}
{{- define "ouro.hosts" -}}
{{- $hosts := list -}}
{{- range $part := list "push" "query" "members" -}}
{{- range $domain := list "" ".%s" ".%s.svc" ".%s.svc.cluster.local" -}}
{{- $host := printf "%s-%s%s" (include "ouro.fullname" $) $part $domain -}}
{{- $hosts = append $hosts (replace "%s" $.Release.Namespace $host) -}}
{{- end -}}
{{- end -}}
{{- if .Values.ingress.enabled -}}
{{- $hosts = append $hosts .Values.ingress.host -}}
{{- end -}}
{{- concat $hosts .Values.http.allowedHosts | uniq | toJson -}}
{{- end }}
