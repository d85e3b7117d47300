{{- if eq .Values.mode "cluster" }}
{{- range $role := list "distributor" "querier" "compactor" "ruler" }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "ouro.fullname" $ }}-{{ $role }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" $role) | nindent 4 }}
spec:
  {{- $service := get $.Values $role }}
  {{- if not (or (dig "autoscaling" "enabled" false $service) (kindIs "invalid" $service.replicas)) }}
  replicas: {{ $service.replicas }}
  {{- end }}
  strategy:
    {{- if eq $role "compactor" }}
    # A new pod would only wait for the lease of the old one.
    type: Recreate
    {{- else }}
    # Rulers hand over their groups, so evaluations continue.
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    {{- end }}
  selector:
    matchLabels:
      {{- include "ouro.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template:
    {{- include "ouro.pod" (dict "root" $ "role" $role "zone" "") | nindent 4 }}
{{- end }}
{{- end }}
