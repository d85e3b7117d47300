{{- if include "ouro.hasServer" . }}
{{- if .Values.serviceAccount.create }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "ouro.serviceAccount" . }}
  labels:
    {{- include "ouro.labels" (dict "root" . "part" "access") | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ouro.fullname" . }}
  labels:
    {{- include "ouro.labels" (dict "root" . "part" "access") | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ouro.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- if eq .Values.mode "cluster" }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "ouro.selector" . | nindent 14 }}
      ports:
        - port: members
    {{- end }}
    - ports:
        - port: http
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchLabels:
              {{- include "ouro.hookSelector" $ | nindent 14 }}
        {{- if include "ouro.agent.isLocal" $ }}
        - podSelector:
            matchLabels:
              {{- include "ouro.agent.selector" $ | nindent 14 }}
        {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.ingress.enabled }}
{{- $name := include "ouro.fullname" . }}
{{- $host := required "ingress.host: the Ingress needs a host" .Values.ingress.host }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "ouro.labels" (dict "root" . "part" "access") | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - hosts: [{{ $host | quote }}]
      secretName: {{ . }}
  {{- end }}
  rules:
    - host: {{ $host | quote }}
      http:
        paths:
          {{- /* All routes of the distributor; `.ci/helm` compares them. */}}
          {{- range $path := include "ouro.pushPaths" . | fromJsonArray }}
          - path: {{ $path }}
            pathType: Exact
            backend:
              service:
                name: {{ $name }}-push
                port:
                  name: http
          {{- end }}
          {{- range $type, $paths := include "ouro.queryPaths" . | fromJson }}
          {{- range $path := $paths }}
          - path: {{ $path }}
            pathType: {{ $type }}
            backend:
              service:
                name: {{ $name }}-query
                port:
                  name: http
          {{- end }}
          {{- end }}
{{- end }}
{{- end }}
