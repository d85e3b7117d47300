{{/* The pods of all services. */}}

{{/* Not empty if Kubernetes copies the zone of a node to the labels of its pods. */}}
{{- define "ouro.hasZoneLabels" -}}
{{- if semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version }}yes{{ end -}}
{{- end }}

{{/* (root, role, zone: "" for none) */}}
{{- define "ouro.pod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $service := get $values .role -}}
{{- $pod := mergeOverwrite (deepCopy $values.pod) (deepCopy $service.pod) -}}
{{- $member := ne .role "single" -}}
{{- $stores := include "ouro.stores" .role -}}
{{- $rules := ternary (include "ouro.ruleGroups" $root | fromJson) dict (eq (include "ouro.rules" .role) "yes") -}}
{{- $ca := and $stores (or $values.objects.ca.configMap $values.objects.ca.secret) -}}
{{- $keys := and (include "ouro.rules" .role) $values.encryptionSecret -}}
{{- $atStart := omit (include "ouro.settings" . | fromYaml) "limits" "tenants" "limit_templates" -}}
{{- $_ := set $atStart "access" (omit ($atStart.access | default dict) "groups" "tokens") -}}
metadata:
  annotations:
    # Restarts pods for the settings that they do not reload.
    ouro/settings: {{ list $atStart $rules | toJson | sha256sum }}
    {{- if and $stores $values.objects.secret }}
    ouro/store-secret: {{ include "ouro.storeSecretHash" $root | quote }}
    {{- end }}
    {{- with $keys }}
    ouro/encryption-secret: {{ include "ouro.secretHash" (dict "root" $root "name" .) | quote }}
    {{- end }}
    {{- with $pod.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  labels:
    {{- include "ouro.labels" (dict "root" $root "part" .role) | nindent 4 }}
    {{- with .zone }}
    ouro/zone: {{ . | quote }}
    {{- end }}
    {{- with $pod.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ include "ouro.serviceAccount" $root }}
  automountServiceAccountToken: false
  # Variables named after Services would be taken for settings: OURO_PUSH_PORT and the like.
  enableServiceLinks: false
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  {{- with $pod.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  {{- $nodes := ternary (dict "topology.kubernetes.io/zone" .zone) dict (ne .zone "") }}
  {{- with mergeOverwrite (deepCopy $pod.nodeSelector) $nodes }}
  nodeSelector:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- $tolerations := $pod.tolerations | default list }}
  {{- if eq .role "ruler" }}
  {{- /* By default, Kubernetes replaces the pods of a lost node after five minutes. The first toleration that fits counts. */}}
  {{- range list "node.kubernetes.io/unreachable" "node.kubernetes.io/not-ready" }}
  {{- $tolerations = append $tolerations (dict "key" . "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 20) }}
  {{- end }}
  {{- end }}
  {{- with $tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- if has .role (list "distributor" "querier") }}
  # Alerts need one of each. The scheduler ignores the soft constraints below on nodes without a zone, and a hard one
  # would keep an autoscaler from adding pods while one node is full.
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            matchLabelKeys: [pod-template-hash]
            labelSelector:
              matchLabels:
                {{- include "ouro.selector" $root | nindent 16 }}
                app.kubernetes.io/component: {{ .role }}
  {{- end }}
  {{- if $member }}
  topologySpreadConstraints:
    {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      {{- if and (has $.role (list "ingester" "ruler")) (eq $key "kubernetes.io/hostname") }}
      # Two on one node would be lost together.
      whenUnsatisfiable: DoNotSchedule
      nodeTaintsPolicy: Honor
      {{- else }}
      whenUnsatisfiable: ScheduleAnyway
      {{- end }}
      {{- if ne $.role "ingester" }}
      # The pods that an upgrade replaces do not count.
      matchLabelKeys: [pod-template-hash]
      {{- end }}
      labelSelector:
        matchLabels:
          {{- include "ouro.selector" $root | nindent 10 }}
          app.kubernetes.io/component: {{ $.role }}
    {{- end }}
  {{- end }}
  {{- if eq .role "ingester" }}
  # An ingester keeps running while a shard would lose its majority without it. Otherwise it stops within seconds.
  terminationGracePeriodSeconds: {{ include "ouro.seconds" $root.Values.ingester.stopTimeout | add 120 }}
  {{- else }}
  terminationGracePeriodSeconds: {{ ternary 60 120 $member }}
  {{- end }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: ouro
      image: {{ $values.image.repository }}:{{ $values.image.tag | default $root.Chart.AppVersion }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      {{- $files := list "--config" "/etc/ouro/ouro.yaml" "--fallback-config" "/etc/ouro/accepted.yaml" }}
      args: {{ concat (ternary (list "run" .role) list $member) $files | toJson }}
      {{- if or $member $ca $pod.env }}
      env:
        {{- if $member }}
        - name: OURO_CLUSTER__MEMBER
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: OURO_CLUSTER__ADVERTISE
          value: $(POD_IP)
        - name: OURO_CLUSTER__ZONE
          {{- if .zone }}
          # In quotes of its own, or a zone called 1 would be a number.
          value: {{ .zone | quote | quote }}
          {{- else }}
          valueFrom:
            fieldRef:
              {{- if and (eq $values.ingester.zoneFrom "label") (or (eq .role "ingester") (include "ouro.hasZoneLabels" $root)) }}
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
              {{- else }}
              # The node's address rather than its name, which may be longer than a zone's.
              fieldPath: status.hostIP
              {{- end }}
          {{- end }}
        {{- if include "ouro.observesItself" $root }}
        # Not in the ConfigMap, which the pods of an older version read too during an upgrade.
        - name: OURO_OBSERVE__IN_CLUSTER
          value: "true"
        {{- end }}
        {{- end }}
        {{- if $ca }}
        - name: SSL_CERT_FILE
          value: /etc/ssl/certs/ca-certificates.crt
        - name: SSL_CERT_DIR
          value: /etc/ouro/ca
        {{- end }}
        {{- with $pod.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      {{- if and $stores $values.objects.secret }}
      envFrom:
        - prefix: OURO_OBJECTS__OPTIONS__
          secretRef:
            name: {{ $values.objects.secret }}
      {{- end }}
      ports:
        - name: http
          containerPort: 3100
        {{- if $member }}
        - name: members
          containerPort: 4100
        {{- end }}
      startupProbe:
        tcpSocket:
          port: http
        periodSeconds: 5
        failureThreshold: 360
      readinessProbe:
        httpGet:
          path: /ready
          scheme: {{ include "ouro.scheme" $root | upper }}
          port: http
        periodSeconds: 5
        timeoutSeconds: 3
      # No livenessProbe: a process exits after a panic, and a slow one would be slower still while it replays its
      # journal after a restart.
      {{- if has .role (list "distributor" "querier") }}
      lifecycle:
        preStop:
          # Waits until no Service routes to this pod.
          sleep:
            seconds: 5
      {{- end }}
      resources:
        {{- toYaml $service.resources | nindent 8 }}
      securityContext:
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: settings
          mountPath: /etc/ouro
          readOnly: true
        {{- if or (include "ouro.keeps" .role) (eq .role "compactor") }}
        - name: data
          mountPath: /data
        {{- end }}
        {{- if include "ouro.caches" . }}
        - name: cache
          mountPath: /cache
        {{- end }}
        {{- range $i, $name := $pod.secrets }}
        - {name: secret-{{ $i }}, mountPath: /secrets/{{ $name }}, readOnly: true}
        {{- end }}
  volumes:
    {{- range $i, $name := $pod.secrets }}
    - {name: secret-{{ $i }}, secret: {secretName: {{ $name | quote }}, defaultMode: 0440}}
    {{- end }}
    {{- if eq .role "compactor" }}
    # For local copies of the inputs of merges.
    - name: data
      emptyDir: {}
    {{- end }}
    {{- if include "ouro.caches" . }}
    # The cache limits its own size.
    - name: cache
      emptyDir: {}
    {{- end }}
    # One volume, so that all files of a certificate change in the same moment.
    - name: settings
      projected:
        defaultMode: 0440
        sources:
          - configMap:
              name: {{ include "ouro.fullname" $root }}-{{ .role }}
              items:
                - key: ouro.yaml
                  path: ouro.yaml
                {{- range $i, $tenant := keys $rules | sortAlpha }}
                - key: rules-{{ $i }}.yaml
                  path: {{ printf "rules/%s/rules.yaml" $tenant | quote }}
                {{- end }}
          # The settings that the hook `prepare` has accepted last. Without them, a pod uses the copy on its volume,
          # or the limits of other pods.
          - configMap:
              name: {{ include "ouro.fullname" $root }}-{{ .role }}-accepted
              optional: true
              items: [{key: ouro.yaml, path: accepted.yaml}]
          {{- if $member }}
          - secret:
              name: {{ include "ouro.tlsSecret" . }}
              items:
                {{- range $file := list "ca.crt" "tls.crt" "tls.key" }}
                - key: {{ $file }}
                  path: tls/{{ $file }}
                {{- end }}
          {{- end }}
          {{- range $name, $token := include "ouro.tokens" $root | fromJson }}
          - secret:
              name: {{ $token.secret }}
              # Deleting the Secret then removes the file, which revokes the token.
              optional: true
              items: [{key: {{ $token.key | quote }}, path: tokens/{{ $name }}}]
          {{- end }}
          {{- with $values.access.oidcSecret }}
          - secret:
              name: {{ . }}
              items: [{key: client_secret, path: oidc/client_secret}]
          {{- end }}
          {{- with $keys }}
          - secret:
              name: {{ . }}
              items: [{key: keys, path: encryption/keys}]
          {{- end }}
          {{- with and (include "ouro.mails" .role) ($values.mail).passwordSecret }}
          - secret:
              name: {{ . }}
              items: [{key: password, path: mail/password}]
          {{- end }}
          {{- with $values.http.tlsSecret }}
          - secret:
              name: {{ . }}
              items: [{key: tls.crt, path: https/tls.crt}, {key: tls.key, path: https/tls.key}]
          {{- end }}
          {{- if $ca }}
          - {{ ternary "configMap" "secret" (ne $values.objects.ca.configMap "") }}:
              name: {{ $values.objects.ca.configMap | default $values.objects.ca.secret }}
              items:
                - key: {{ $values.objects.ca.key }}
                  path: ca/objects.crt
          {{- end }}
{{- end }}
