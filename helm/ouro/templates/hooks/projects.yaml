{{- /* Runs `ouro apply` on the files of projects (docs/operating/kubernetes/gitops.md#projects). */}}
{{- $values := .Values.projects }}
{{- if or $values.files $values.configMap }}
{{- if and $values.files $values.configMap }}
{{- fail "projects.files and projects.configMap exclude each other" }}
{{- end }}
{{- if not (include "ouro.hasServer" .) }}
{{- fail "projects needs a server, and mode is agent" }}
{{- end }}
{{- $fullname := include "ouro.fullname" . }}
{{- $name := printf "%s-projects" $fullname }}
{{- with $values.files }}
{{- /* It is no hook, because Argo CD syncs only when an object of the release differs. */}}
---
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ouro.hookMetadata" (dict "root" $ "name" $name) }}
data: {{ toJson . }}
{{- end }}

{{- $pushUrl := printf "%s://%s-push.%s.svc:3100" (include "ouro.scheme" .) $fullname .Release.Namespace }}
{{- $queryUrl := printf "%s://%s-query.%s.svc:3100" (include "ouro.scheme" .) $fullname .Release.Namespace }}
{{- $args := list "apply" "/projects" (printf "--address=%s" $queryUrl) (printf "--repository=%s" $values.repository) }}
{{- if $values.prune }}
{{- $args = append $args "--prune" }}
{{- end }}

{{- $credentials := list }}
{{- if ne .Values.access.mode "open" }}
{{- $token := include "ouro.hookTokens" . | fromJsonArray | first }}
{{- $items := list (dict "key" (base $token) "path" "token") }}
{{- $credentials = append $credentials (dict "secret" (dict "name" (dir $token) "items" $items)) }}
{{- $args = append $args "--token-file=/data/token" }}
{{- end }}
{{- $env := list }}
{{- with .Values.http.tlsSecret }}
{{- /* The Secret may lack ca.crt, which --ca-file would need. */}}
{{- $items := list (dict "key" "ca.crt" "path" "ca.crt") (dict "key" "tls.crt" "path" "tls.crt") }}
{{- $credentials = append $credentials (dict "secret" (dict "name" . "optional" true "items" $items)) }}
{{- $env = list (dict "name" "SSL_CERT_FILE" "value" "/etc/ssl/certs/ca-certificates.crt") (dict "name" "SSL_CERT_DIR" "value" "/data") }}
{{- end }}

{{- /* The labels of hooks let the pod through the NetworkPolicy. */}}
{{- $volume := ternary (dict "emptyDir" dict) (dict "projected" (dict "sources" $credentials)) (empty $credentials) }}
{{- $pod := include "ouro.hookPod" (dict "root" . "args" (concat $args $values.flags) "volume" $volume) | fromYaml }}
{{- $container := first $pod.spec.containers }}

{{- /* Without --wait, Helm starts the Job before any pod is ready. The round trip of `helm test` waits for them. */}}
{{- $waitArgs := list "kubernetes" "test" "--credentials=/data" "--timeout=5m"
  (printf "--push-address=%s" $pushUrl) (printf "--query-address=%s" $queryUrl) }}
{{- $_ := set $pod.spec "initContainers" (list (mergeOverwrite (deepCopy $container) (dict "name" "wait" "args" $waitArgs))) }}

{{- $files := dict "name" "projects" "configMap" (dict "name" ($values.configMap | default $name)) }}
{{- $_ := set $pod.spec "volumes" (append $pod.spec.volumes $files) }}
{{- $_ := set $container "volumeMounts" (append $container.volumeMounts (dict "name" "projects" "mountPath" "/projects")) }}
{{- with $env }}
{{- $_ := set $container "env" . }}
{{- end }}
{{- with $values.envSecret }}
{{- $_ := set $container "envFrom" (list (dict "secretRef" (dict "name" .))) }}
{{- end }}

{{- /* It runs after the rollout, because ingesters of the previous version may refuse the changes. */}}
{{- $metadata := include "ouro.hookMetadata" (dict "root" . "name" $name "events" "post-install,post-upgrade" "isJob" true) | fromJson }}
{{- $_ := set $metadata.annotations "helm.sh/hook-weight" "1" }}
---
apiVersion: batch/v1
kind: Job
metadata: {{ toJson $metadata }}
spec:
  ttlSecondsAfterFinished: 86400
  # The wait does not cover the rulers, nor pods that are being replaced. A second run saves only what is missing.
  backoffLimit: 3
  podFailurePolicy:
    rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}
