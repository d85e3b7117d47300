{{- with .Values.monitoring }}
{{- if and .serviceMonitor.enabled (include "ouro.hasServer" $) }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "ouro.fullname" $ }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" "monitoring") | nindent 4 }}
    {{- with .serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "ouro.selector" $ | nindent 6 }}
      app.kubernetes.io/component: members
  podTargetLabels: [app.kubernetes.io/component]
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .serviceMonitor.interval }}
      {{- if $.Values.http.tlsSecret }}
      scheme: https
      tlsConfig: {{ toJson .serviceMonitor.tlsConfig }}
      {{- end }}
      {{- if and (ne $.Values.access.mode "open") (not $.Values.access.settings.public_metrics) }}
      {{- $token := get $.Values.access.tokens .serviceMonitor.token | required "monitoring.serviceMonitor.token must name an entry of access.tokens that may read the tenant ouro" }}
      authorization:
        credentials: {name: {{ $token.secret }}, key: {{ $token.key | quote }}}
      {{- end }}
{{- end }}
{{- if .alerts.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ouro.fullname" $ }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" "monitoring") | nindent 4 }}
    {{- with .alerts.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "ouro.alerts" $ | nindent 2 }}
{{- end }}
{{- end }}
{{- $files := dict "alerts" (dict "yaml" (include "ouro.alerts" .)) "dashboards" (dict "json" (.Files.Get "dashboard.json")) }}
{{- range $kind, $file := $files }}
{{- with get $.Values.monitoring $kind }}
{{- if .configMap }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ouro.fullname" $ }}-{{ $kind }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" "monitoring") | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  {{- range $extension, $text := $file }}
  {{ include "ouro.fullname" $ }}-{{ $kind }}.{{ $extension }}: |
    {{- $text | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
