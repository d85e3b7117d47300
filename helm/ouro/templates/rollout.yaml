{{- /* Restarts the ingesters of all zones one by one, and enlarges volumes. Left out if neither can be needed. */}}
{{- $role := ternary "single" "ingester" (eq .Values.mode "single") }}
{{- $volume := (get .Values $role).volume }}
{{- $isNeeded := false }}
{{- $pods := list }}
{{- $claims := list }}
{{- range $set := include "ouro.statefulSets" . | fromJsonArray }}
{{- $claimed := include "ouro.claimSize" (dict "root" $ "name" $set.name "volume" $volume) }}
{{- $isNeeded = or $isNeeded $set.zone (ne $claimed $volume.size) }}
{{- range until (int $set.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $set.name .) }}
{{- $claims = append $claims (printf "data-%s-%d" $set.name .) }}
{{- end }}
{{- end }}
{{- if and .Values.hooks.rollout $isNeeded (include "ouro.hasServer" .) }}
{{- $name := printf "%s-rollout" (include "ouro.fullname" .) }}
{{- $metadata := dict "name" $name "labels" (include "ouro.labels" (dict "root" . "part" "hook") | fromYaml) | toJson }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], verbs: [list]}
  - {apiGroups: [""], resources: [pods, persistentvolumeclaims], verbs: [list]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [patch], resourceNames: {{ toJson $claims }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}]
{{- $args := list "rollout"
  (printf "--namespace=%s" .Release.Namespace)
  (printf "--selector=app.kubernetes.io/name=%s,app.kubernetes.io/instance=%s,app.kubernetes.io/component=%s" .Chart.Name .Release.Name $role)
  (printf "--volume-size=%s" $volume.size)
  "--address=https://kubernetes.default.svc"
  "--token-file=/var/run/secrets/kubernetes.io/serviceaccount/token"
  "--ca-file=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt" }}
---
{{ include "ouro.hook" (dict "root" . "events" "post-upgrade,post-rollback" "retries" 4 "args" $args "account" $name) }}
{{- end }}
