{{/* The agent's part of NOTES.txt. */}}
{{- define "ouro.agent.notes" -}}
{{- $name := printf "%s-agent" (include "ouro.fullname" .) -}}
{{- $config := include "ouro.agent.config" (dict "root" . "part" "agent") | fromJson -}}
The agent runs on every node, and sends to {{ $config.address }}.
{{- if dig "tenants" "by_namespace" true $config }} Each namespace is a tenant.{{ end }}
Its own metrics, and all else without a namespace, go to the tenant {{ $config.tenant | default "anonymous" }}. The files and targets of one node:

  kubectl -n {{ .Release.Namespace }} port-forward daemonset/{{ $name }} 3110
  open http://127.0.0.1:3110/
{{- with include "ouro.agent.receiverPorts" .Values.agent | fromJsonArray }}

Applications send to:
{{ range . }}
  {{ printf "%-10s" .name }} {{ $name }}.{{ $.Release.Namespace }}.svc:{{ .port }}{{ if .isOnHost }}, or this port of their node (status.hostIP){{ end }}
{{- end }}
{{- end }}
{{- end }}
