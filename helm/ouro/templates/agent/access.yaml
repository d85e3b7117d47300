{{- range $part := include "ouro.agent.parts" . | fromJsonArray }}
{{- $context := dict "root" $ "part" $part }}
{{- $name := printf "%s-%s" (include "ouro.fullname" $) $part }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "ouro.agent.metadata" $context | nindent 2 }}
  {{- with and (eq $part "agent-central") $.Values.agent.central.serviceAccountAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- with include "ouro.agent.rules" $context | fromJsonArray }}
{{- /* Releases of the same name can exist in several namespaces. */}}
{{- $metadata := dict "name" (printf "%s:%s" $.Release.Namespace $name) "labels" (include "ouro.labels" $context | fromYaml) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson $metadata }}
rules:
  {{- range . }}
  - {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $metadata.name | quote }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace | quote }}}]
{{- end }}
{{- end }}
{{- with and (not .Values.agent.tokenSecret) (include "ouro.agent.tokenSecret" .) }}
{{- /* Upgrades keep the token. Where `lookup` finds nothing, each rendering has a new one, which the server and the agent
     both reload. */}}
{{- $new := printf "ouro_%s_%s" (randBytes 32 | sha256sum | trunc 16) (randBytes 32 | sha256sum) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "ouro.agent.metadata" (dict "root" $ "part" "agent") | nindent 2 }}
data:
  token: {{ lookup "v1" "Secret" $.Release.Namespace . | dig "data" "token" (b64enc $new) | quote }}
{{- end }}
