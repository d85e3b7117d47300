{{/* How clients reach the server. */}}

{{/* The paths for tenants, as JSON: service, type and path of each. Operators' routes are not among them.
     `.ci/run helm` compares them with the routes in the sources. */}}
{{- define "ouro.publicPaths" -}}
{{- $push := list
  "/loki/api/v1/push" "/api/prom/push"
  "/api/v1/push" "/api/v1/write" "/prometheus/api/v1/push" "/prometheus/api/v1/write"
  "/otlp/v1/logs" "/otlp/v1/metrics" "/v1/logs" "/v1/metrics"
  "/api/v1/otlp/v1/metrics" "/prometheus/api/v1/otlp/v1/metrics"
  "/opentelemetry.proto.collector.logs.v1.LogsService/Export"
  "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
  "/otlp/v1/traces" "/v1/traces" "/api/v2/spans" "/zipkin/api/v2/spans"
  "/opentelemetry.proto.collector.trace.v1.TraceService/Export"
  "/ingest/lines" "/.well-known/fastly/logging/challenge" -}}
{{- $paths := list -}}
{{- range $push -}}
{{- $paths = append $paths (dict "service" "push" "type" "Exact" "path" .) -}}
{{- end -}}
{{- $paths = append $paths (dict "service" "push" "type" "Prefix" "path" "/sentry") -}}
{{- range list "/" "/ready" "/graph" "/openapi.json" "/mcp" -}}
{{- $paths = append $paths (dict "service" "query" "type" "Exact" "path" .) -}}
{{- end -}}
{{- range list "/loki" "/prometheus" "/api" "/alertmanager" "/ui" "/auth" "/config/tenant"
  "/tempo" "/tempopb.StreamingQuerier/" "/jaeger" "/reports" "/status" -}}
{{- $paths = append $paths (dict "service" "query" "type" "Prefix" "path" .) -}}
{{- end -}}
{{- toJson $paths -}}
{{- end }}

{{/* The URL of the Ingress or else of the HTTPRoute, or nothing. */}}
{{- define "ouro.publicUrl" -}}
{{- if .Values.ingress.enabled -}}
{{ ternary "https" "http" (ne .Values.ingress.tlsSecret "") }}://{{ .Values.ingress.host }}
{{- else if (.Values.httpRoute).enabled -}}
{{ .Values.httpRoute.scheme | default "https" }}://{{ .Values.httpRoute.host }}
{{- end -}}
{{- end }}

{{/* The host names by which clients reach the services, as JSON. A sidecar hands requests over on the loopback interface,
     where other names are refused. */}}
{{- define "ouro.hosts" -}}
{{- $hosts := list -}}
{{- range $part := list "push" "query" "members" -}}
{{- range $domain := list "" ".%s" ".%s.svc" ".%s.svc.cluster.local" -}}
{{- $host := printf "%s-%s%s" (include "ouro.fullname" $) $part $domain -}}
{{- $hosts = append $hosts (replace "%s" $.Release.Namespace $host) -}}
{{- end -}}
{{- end -}}
{{- range list .Values.ingress (.Values.httpRoute | default dict) -}}
{{- if .enabled -}}
{{- $hosts = append $hosts .host -}}
{{- end -}}
{{- end -}}
{{- concat $hosts .Values.http.allowedHosts | uniq | toJson -}}
{{- end }}

{{/* The largest push that any tenant may send, in whole MiB. It is at least 16, which is above Ouro's default. */}}
{{- define "ouro.maxPushMebibytes" -}}
{{- $largest := 16 -}}
{{- $all := concat (list .Values.limits) (values .Values.tenants) (values .Values.limitTemplates) -}}
{{- range append $all (dig "limits" dict .Values.distributor.settings) -}}
{{- with .max_push_body -}}
{{- $text := ternary . (int64 . | toString) (kindIs "string" .) | lower -}}
{{- $unit := get (dict "k" 1024 "m" 1048576 "g" 1073741824) (regexFind "[kmg]" $text) | default 1 -}}
{{- $largest = max $largest (divf (mulf (regexFind "^[0-9.]+" $text) $unit) 1048576 | ceil) -}}
{{- end -}}
{{- end -}}
{{- $largest -}}
{{- end }}
