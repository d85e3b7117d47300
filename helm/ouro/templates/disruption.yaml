{{- if eq .Values.mode "cluster" }}
{{- range $role := list "distributor" "ingester" "querier" "ruler" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ouro.fullname" $ }}-{{ $role }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" $role) | nindent 4 }}
spec:
  maxUnavailable: 1
  # Otherwise two broken pods could not be replaced.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "ouro.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
{{- end }}
