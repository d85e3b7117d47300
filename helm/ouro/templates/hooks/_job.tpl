{{/* The Jobs, pods and rights of hooks. */}}

{{/* The labels of hooks' pods. They differ from ouro.selector, because these pods are no members. */}}
{{- define "ouro.hookSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-hook
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The metadata of an object for a hook, as JSON. With `events`, Helm creates it only for them. The rights and files
     of a Job come before it, and never stay. A failed Job stays for its log. (root, name, and optionally events, isJob) */}}
{{- define "ouro.hookMetadata" -}}
{{- $metadata := dict "name" .name "labels" (include "ouro.labels" (dict "root" .root "part" "hook") | fromYaml) -}}
{{- if .events -}}
{{- $_ := set $metadata.labels "ouro/release" .root.Release.Name -}}
{{- $annotations := dict "helm.sh/hook" .events "helm.sh/hook-weight" "-1"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" -}}
{{- if .isJob -}}
{{- $annotations = dict "helm.sh/hook" .events "helm.sh/hook-output-log-policy" "hook-succeeded,hook-failed"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" -}}
{{- end -}}
{{- $_ := set $metadata "annotations" $annotations -}}
{{- end -}}
{{- toJson $metadata -}}
{{- end }}

{{/* A ServiceAccount with a Role. Each rule is a list: "GROUP/RESOURCE", verbs, and the names of the objects.
     (root, name, rules, and optionally events) */}}
{{- define "ouro.hookAccount" -}}
{{- $metadata := include "ouro.hookMetadata" . -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  {{- range .rules }}
  {{- $resource := splitn "/" 2 (first .) }}
  {{- $rule := dict "apiGroups" (list $resource._0) "resources" (list $resource._1) "verbs" (index . 1 | splitList " ") }}
  {{- if eq (index . 1) "list" }}
  - {{ toJson $rule }}
  {{- else if last . }}
  {{- /* A rule without names would allow all objects. */}}
  - {{ set $rule "resourceNames" (last . | uniq | sortAlpha) | toJson }}
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }}}
subjects: [{kind: ServiceAccount, name: {{ .name }}, namespace: {{ .root.Release.Namespace | quote }}}]
{{- end }}

{{/* A Job with its own ServiceAccount. (root, name, events, args, and optionally volume) */}}
{{- define "ouro.hookJob" -}}
apiVersion: batch/v1
kind: Job
metadata: {{ include "ouro.hookMetadata" (merge (dict "isJob" true) .) }}
spec:
  ttlSecondsAfterFinished: 86400
  {{- include "ouro.hookJobSpec" . | nindent 2 }}
{{- end }}

{{/* The flags by which a pod reaches Kubernetes, as JSON. */}}
{{- define "ouro.kubernetesFlags" -}}
{{- $account := "/var/run/secrets/kubernetes.io/serviceaccount" -}}
{{- list (printf "--namespace=%s" .Release.Namespace) "--address=https://kubernetes.default.svc"
  (printf "--token-file=%s/token" $account) (printf "--ca-file=%s/ca.crt" $account) | toJson -}}
{{- end }}

{{/* (root, name, args, and optionally volume) */}}
{{- define "ouro.hookJobSpec" -}}
{{- $args := concat .args (include "ouro.kubernetesFlags" .root | fromJsonArray) -}}
# Runs again only if its pod is evicted or preempted.
backoffLimit: 0
podFailurePolicy:
  rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
template:
  {{- include "ouro.hookPod" (dict "root" .root "account" .name "args" $args "volume" .volume) | nindent 2 }}
{{- end }}

{{/* A pod that runs a command of `ouro`. The volume is mounted at /data. (root, args, and optionally account, volume) */}}
{{- define "ouro.hookPod" -}}
{{- $values := .root.Values -}}
{{- $own := $values.hooks.pod | default dict -}}
metadata:
  labels: {{ merge (include "ouro.hookSelector" .root | fromYaml) ($own.labels | default dict) | toJson }}
  annotations: {{ $own.annotations | default dict | toJson }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ .account | default (include "ouro.serviceAccount" .root) }}
  automountServiceAccountToken: {{ hasKey . "account" }}
  enableServiceLinks: false
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") $values.pod.nodeSelector | toJson }}
  tolerations: {{ toJson $values.pod.tolerations }}
  securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: ouro
      image: {{ $values.image.repository }}:{{ $values.image.tag | default .root.Chart.AppVersion }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args: {{ toJson .args }}
      terminationMessagePolicy: FallbackToLogsOnError
      resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 512Mi}}
      securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
  {{- with .volume }}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{{ set . "name" "data" | toJson }}]
  {{- end }}
{{- end }}

{{/* The label selector of the server's objects, or of those of one role. (root, and optionally role) */}}
{{- define "ouro.labelSelector" -}}
app.kubernetes.io/name={{ .root.Chart.Name }},app.kubernetes.io/instance={{ .root.Release.Name }}
{{- with .role }},app.kubernetes.io/component={{ . }}{{ end }}
{{- end }}

{{/* The administrators' tokens for hooks, as JSON: SECRET/KEY of each, in order of preference. */}}
{{- define "ouro.hookTokens" -}}
{{- $tokens := list -}}
{{- with and (ne .Values.access.mode "open") .Values.hooks.token -}}
{{- $token := get $.Values.access.tokens . | required (printf "hooks.token: access.tokens has no entry %s" .) -}}
{{- $tokens = list (printf "%s/%s" $token.secret $token.key) -}}
{{- end -}}
{{- append $tokens (printf "%s-hooks/token" (include "ouro.fullname" .)) | toJson -}}
{{- end }}

{{/* The Secrets that a hook reads to call the server, as JSON. */}}
{{- define "ouro.hookSecrets" -}}
{{- $secrets := list .Values.http.tlsSecret -}}
{{- range include "ouro.hookTokens" . | fromJsonArray -}}
{{- $secrets = append $secrets (dir .) -}}
{{- end -}}
{{- compact $secrets | toJson -}}
{{- end }}
