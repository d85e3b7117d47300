{{- /* Looks after the ingesters, also when no hook runs. */}}
{{- if and (eq .Values.mode "cluster") .Values.supervisor.enabled }}
{{- $name := printf "%s-supervisor" (include "ouro.fullname" .) }}
{{- $sets := list }}
{{- $pods := list }}
{{- $claims := list }}
{{- range $set := include "ouro.ingesters" . | fromJsonArray }}
{{- $sets = append $sets $set.name }}
{{- /* A Role has no patterns for names, so it lists spare ones for `kubectl scale`. */}}
{{- range until (add $set.replicas 32 | int) }}
{{- $pods = append $pods (printf "%s-%d" $set.name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $set.name .) }}
{{- end }}
{{- end }}
{{- $rules := list
  (list "apps/statefulsets" "list")
  (list "/pods" "list")
  (list "/persistentvolumeclaims" "list")
  (list "apps/statefulsets/scale" "patch" $sets)
  (list "/pods/eviction" "create" $pods)
  (list "/persistentvolumeclaims" "patch" $claims) }}
---
{{ include "ouro.hookAccount" (dict "root" . "name" $name "rules" $rules) }}
{{- $args := list "kubernetes" "supervise" "--ready-address=$(POD_IP)"
  (printf "--selector=%s" (include "ouro.labelSelector" (dict "root" . "role" "ingester")))
  (ternary "--only-on-request" (printf "--volume-size=%s" .Values.ingester.volume.size) (not .Values.hooks.rollout)) }}
{{- $args = concat $args (include "ouro.kubernetesFlags" . | fromJsonArray) }}
{{- $selector := merge (dict "app.kubernetes.io/component" "supervisor") (include "ouro.hookSelector" . | fromYaml) }}
{{- $pod := include "ouro.hookPod" (dict "root" . "account" $name "args" $args) | fromYaml }}
{{- $pod = mergeOverwrite $pod (dict "metadata" (dict "labels" $selector) "spec" (dict "restartPolicy" "Always")) }}
{{- $container := first $pod.spec.containers }}
{{- $_ := set $container "env" (list (dict "name" "POD_IP" "valueFrom" (dict "fieldRef" (dict "fieldPath" "status.podIP")))) }}
{{- $_ := set $container "readinessProbe" (dict "tcpSocket" (dict "port" 3100) "periodSeconds" 2) }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{ include "ouro.hookMetadata" (dict "root" . "name" $name) }}
spec:
  replicas: 1
  # An image that cannot start then stops the restarts of ingesters too.
  strategy: {type: Recreate}
  # The pod waits for the ingesters, which may replay large journals.
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    {{- toYaml $pod | nindent 4 }}
{{- end }}
