{{- /* A load test is no part of a release, or each upgrade would run it again. `helm template --show-only` renders it
       (docs/operating/kubernetes/operating.md#load-test). */}}
{{- if .Values.loadtest.enabled }}
{{- /* Only a real cluster lists kinds. */}}
{{- if .Capabilities.APIVersions.Has "apps/v1/Deployment" }}
{{- fail "loadtest.enabled is only for `helm template --show-only` (docs/operating/kubernetes/operating.md#load-test)" }}
{{- end }}
{{- if not (include "ouro.hasServer" .) }}
{{- fail "loadtest.enabled needs a server, and mode is agent" }}
{{- end }}
{{- $name := include "ouro.fullname" . }}
{{- $values := .Values.loadtest }}
{{- $args := list "run" $values.profile }}
{{- range list "push" "query" }}
{{- $args = append $args (printf "--%s=%s://%s-%s.%s.svc:3100" . (include "ouro.scheme" $) $name . $.Release.Namespace) }}
{{- end }}
{{- $container := dict "command" (list "/ouro-loadtest") "resources" $values.resources }}
{{- if ne .Values.access.mode "open" }}
{{- $secret := required "loadtest.tokenSecret: with access.mode tokens, name a Secret whose key `token` may read and write the test's tenants" $values.tokenSecret }}
{{- $token := dict "name" "TOKEN" "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" "token")) }}
{{- $_ := set $container "env" (list $token) }}
{{- $args = append $args "--header=Authorization: Bearer $(TOKEN)" }}
{{- end }}
{{- $volume := dict }}
{{- with .Values.http.tlsSecret }}
{{- $volume = dict "secret" (dict "secretName" . "items" (list (dict "key" $values.caKey "path" "ca.crt"))) }}
{{- $args = append $args "--ca=/data/ca.crt" }}
{{- end }}
{{- /* The labels of hooks let the pod through the NetworkPolicy. */}}
{{- $pod := include "ouro.hookPod" (dict "root" . "args" (concat $args $values.flags) "volume" $volume) | fromYaml }}
{{- range $key, $value := $container }}
{{- $_ := set (first $pod.spec.containers) $key $value }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata: {{ include "ouro.hookMetadata" (dict "root" . "name" (printf "%s-loadtest" $name)) }}
spec:
  # A missed objective is a result, and no reason to try again.
  backoffLimit: 0
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}
