{{- if include "ouro.hasServer" . }}
{{- /* The Services for users have the same names in both modes, so that URLs do not depend on the mode. */}}
{{- range $name, $role := dict "push" "distributor" "query" "querier" }}
{{- $role := ternary "single" $role (eq $.Values.mode "single") }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ouro.fullname" $ }}-{{ $name }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" $name) | nindent 4 }}
  {{- with $.Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.service.type }}
  selector:
    {{- include "ouro.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - name: http
      port: 3100
      targetPort: http
{{- end }}
---
# Selects all pods. Members find their cluster through it, and Prometheus its targets.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ouro.fullname" . }}-members
  labels:
    {{- include "ouro.labels" (dict "root" . "part" "members") | nindent 4 }}
spec:
  clusterIP: None
  # No member is ready while a cluster starts.
  publishNotReadyAddresses: true
  selector:
    {{- include "ouro.selector" . | nindent 4 }}
  ports:
    - name: http
      port: 3100
      targetPort: http
    {{- if eq .Values.mode "cluster" }}
    - name: members
      port: 4100
      targetPort: members
    {{- end }}
{{- end }}
