{{- /* Moves replicas away from the ingesters that an upgrade removes. If that fails, nothing is upgraded. */}}
{{- if and .Values.hooks.drain (eq .Values.mode "cluster") }}
{{- with $leaving := include "ouro.leavingIngesters" . | fromJsonArray }}
{{- $scheme := ternary "https" "http" (ne $.Values.http.tlsSecret "") }}
{{- $address := printf "--address=%s://%s-query.%s.svc:3100" $scheme (include "ouro.fullname" $) $.Release.Namespace }}
{{- $args := concat (list "drain" "--allow-absent" $address) $leaving }}
{{- $files := list }}
{{- if eq $.Values.access.mode "tokens" }}
{{- $token := get $.Values.access.tokens $.Values.hooks.token | required "hooks.token: to remove ingesters, name an entry of access.tokens with admin: true" }}
{{- $args = append $args "--token-file=/etc/ouro/token" }}
{{- $files = append $files (dict "secret" (dict "name" $token.secret "items" (list (dict "key" $token.key "path" "token")))) }}
{{- end }}
{{- with $.Values.http.tlsSecret }}
{{- $args = append $args "--ca-file=/etc/ouro/ca.crt" }}
{{- $files = append $files (dict "secret" (dict "name" . "items" (list (dict "key" "ca.crt" "path" "ca.crt")))) }}
{{- end }}
---
{{ include "ouro.hook" (dict "root" $ "events" "pre-upgrade" "retries" 1 "args" $args "files" $files) }}
{{- end }}
{{- end }}
