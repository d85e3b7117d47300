{{/* Names and labels of the agent. Its parts are `agent`, the DaemonSet, and `agent-central`, the Deployment. */}}

{{/* Not empty if the release has a server. */}}
{{- define "ouro.hasServer" -}}
{{- if ne .Values.mode "agent" }}yes{{ end -}}
{{- end }}

{{/* The parts of the agent in this release, as JSON. */}}
{{- define "ouro.agent.parts" -}}
{{- $isOn := or (eq .Values.mode "agent") (not (empty .Values.agent.enabled)) -}}
{{- $hasCentral := not (empty .Values.agent.central.enabled) -}}
{{- if and $hasCentral (not $isOn) -}}
{{- fail "agent.central.enabled needs agent.enabled" -}}
{{- end -}}
{{- list (ternary "agent" "" $isOn) (ternary "agent-central" "" $hasCentral) | compact | toJson -}}
{{- end }}

{{/* Not empty if the agent sends to the server of this release. */}}
{{- define "ouro.agent.isLocal" -}}
{{- if and .Values.agent.enabled (include "ouro.hasServer" .) (not .Values.agent.address) }}yes{{ end -}}
{{- end }}

{{/* The labels of the agent's pods. They differ from ouro.selector, because these pods are no members. */}}
{{- define "ouro.agent.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-agent
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The metadata of a part's objects. (root, part) */}}
{{- define "ouro.agent.metadata" -}}
name: {{ include "ouro.fullname" .root }}-{{ .part }}
labels:
  {{- include "ouro.labels" . | nindent 2 }}
{{- end }}

{{/* The Secret with the agent's token, or nothing. */}}
{{- define "ouro.agent.tokenSecret" -}}
{{- if .Values.agent.tokenSecret -}}
{{ .Values.agent.tokenSecret }}
{{- else if and (include "ouro.agent.isLocal" .) (ne .Values.access.mode "open") -}}
{{ include "ouro.fullname" . }}-agent
{{- end -}}
{{- end }}

{{/* The certificate authority of the server, as JSON in the form of agent.ca; empty for those of the image. */}}
{{- define "ouro.agent.ca" -}}
{{- $ca := .Values.agent.ca -}}
{{- if or $ca.configMap $ca.secret -}}
{{- toJson $ca -}}
{{- else if and (include "ouro.agent.isLocal" .) .Values.http.tlsSecret -}}
{{- dict "secret" .Values.http.tlsSecret "key" $ca.key | toJson -}}
{{- else -}}
{}
{{- end -}}
{{- end }}
