{{/* The pods of the agent. */}}

{{/* The folders of the node that the DaemonSet reads, as JSON: the path on the node by the path in the pod. */}}
{{- define "ouro.agent.nodeFolders" -}}
{{- $config := include "ouro.agent.config" (dict "root" . "part" "agent") | fromJson -}}
{{- $features := include "ouro.agent.kubernetesFeatures" $config | fromJsonArray -}}
{{- $paths := .Values.agent.hostPaths -}}
{{- if or (has "logs" $features) .Values.agent.promtail -}}
{{- $logs := $config.kubernetes.logs -}}
{{- $paths = append $paths (ternary $logs dict (kindIs "map" $logs) | dig "path" "/var/log/pods") -}}
{{- end -}}
{{- if include "ouro.agent.isOn" (list $config "journal") -}}
{{- $path := ternary $config.journal dict (kindIs "map" $config.journal) | dig "path" "" -}}
{{- /* The runtime creates a missing folder, and /var/log/journal would make journald write to the disk. */ -}}
{{- $paths = concat $paths (ternary (list $path) (list "/var/log" "/run/log") (ne $path "")) -}}
{{- end -}}
{{- $folders := dict -}}
{{- range $paths -}}
{{- $_ := set $folders . . -}}
{{- end -}}
{{- if has "pod_state" $features -}}
{{- $_ := set $folders "/node/cgroup" "/sys/fs/cgroup" -}}
{{- end -}}
{{- if include "ouro.agent.isOn" (list $config "host_metrics") -}}
{{- $_ := set $folders "/host" "/" -}}
{{- end -}}
{{- toJson $folders -}}
{{- end }}

{{/* The projected volume with all files. (root, part) */}}
{{- define "ouro.agent.fileSources" -}}
- configMap:
    name: {{ include "ouro.fullname" .root }}-{{ .part }}
{{- with include "ouro.agent.tokenSecret" .root }}
- secret:
    name: {{ . }}
    items: [{key: token, path: token}]
{{- end }}
{{- with include "ouro.agent.ca" .root | fromJson }}
- {{ ternary "configMap" "secret" (not (empty .configMap)) }}:
    name: {{ .configMap | default .secret }}
    items: [{key: {{ .key | quote }}, path: ca.crt}]
{{- end }}
{{- end }}

{{/* (root, part) */}}
{{- define "ouro.agent.pod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $name := printf "%s-%s" (include "ouro.fullname" $root) .part -}}
{{- $isOnNodes := eq .part "agent" -}}
{{- $own := ternary $values.agent $values.agent.central $isOnNodes -}}
{{- $pod := $own.pod -}}
{{- $files := include "ouro.agent.files" . | fromJson -}}
{{- $folders := ternary (include "ouro.agent.nodeFolders" $root | fromJson) dict $isOnNodes -}}
{{- $args := list "agent" "--config=/etc/ouro/agent.yaml" "--data=/data" -}}
{{- range $flag, $file := dict "promtail" "promtail.yaml" "prometheus" "prometheus.yml" -}}
{{- if hasKey $files $file -}}
{{- $args = append $args (printf "--%s=/etc/ouro/%s" $flag $file) -}}
{{- end -}}
{{- end -}}
{{- if or $isOnNodes $values.agent.expandEnv -}}
{{- $args = append $args "--expand-env" -}}
{{- end -}}
metadata:
  annotations:
    # Restarts pods when a file changes. They reread tokens and certificates.
    ouro/settings: {{ toJson $files | sha256sum }}
    {{- with $pod.annotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  labels:
    {{- include "ouro.agent.selector" $root | nindent 4 }}
    app.kubernetes.io/component: {{ .part }}
    {{- with $pod.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: {{ not (include "ouro.agent.rules" . | fromJsonArray | empty) }}
  enableServiceLinks: false
  {{- if not $isOnNodes }}
  # The agent's metrics carry this name. With a new one, the previous pod would count as a silent agent.
  hostname: {{ $name | trunc 63 | trimSuffix "-" }}
  {{- end }}
  {{- if $own.hostNetwork }}
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  {{- end }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  {{- with $pod.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") ($pod.nodeSelector | default dict) | toJson }}
  {{- with $pod.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- if $isOnNodes }}
    # Root owns the logs of pods and a new hostPath. As their owner, the agent needs no capability.
    runAsUser: 0
    runAsGroup: 0
    {{- else }}
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    {{- end }}
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: agent
      image: {{ $values.image.repository }}:{{ $values.image.tag | default $root.Chart.AppVersion }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      args: {{ toJson $args }}
      env:
        {{- if $isOnNodes }}
        - name: NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        {{- end }}
        {{- if or $own.hostNetwork (not $isOnNodes) }}
        # The agent finds its own pod by this name.
        - name: HOSTNAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        {{- end }}
        {{- with $pod.env }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: status, containerPort: 3110}
        {{- range ternary (include "ouro.agent.receiverPorts" $values.agent | fromJsonArray) list $isOnNodes }}
        - name: {{ .name }}
          protocol: {{ .protocol }}
          containerPort: {{ .port }}
          {{- if .isOnHost }}
          hostPort: {{ .port }}
          {{- end }}
        {{- end }}
      startupProbe:
        httpGet: {path: /-/healthy, port: status}
        periodSeconds: 2
        failureThreshold: 300
      readinessProbe:
        httpGet: {path: /ready, port: status}
        periodSeconds: 10
        timeoutSeconds: 3
      # No livenessProbe: the agent exits after a panic, and a restart does not help a slow one.
      resources:
        {{- toYaml $own.resources | nindent 8 }}
      securityContext:
        {{- $strict := dict "readOnlyRootFilesystem" true "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL")) }}
        {{- mergeOverwrite $strict (deepCopy ($own.securityContext | default dict)) | toYaml | nindent 8 }}
      volumeMounts:
        - {name: settings, mountPath: /etc/ouro, readOnly: true}
        - {name: data, mountPath: /data}
        {{- range $i, $path := keys $folders | sortAlpha }}
        - name: node-{{ $i }}
          mountPath: {{ $path | quote }}
          readOnly: true
          {{- if eq $path "/host" }}
          # Follows the node's mounts. A private copy would keep the volumes of deleted pods in use.
          mountPropagation: HostToContainer
          {{- else }}
          recursiveReadOnly: IfPossible
          {{- end }}
        {{- end }}
        {{- range $i, $secret := $pod.secrets }}
        - {name: secret-{{ $i }}, mountPath: /secrets/{{ $secret }}, readOnly: true}
        {{- end }}
  volumes:
    - name: settings
      projected:
        defaultMode: 0440
        sources:
          {{- include "ouro.agent.fileSources" . | nindent 10 }}
    - name: data
      {{- if $isOnNodes }}
      hostPath:
        path: {{ printf "%s/%s/%s" (trimSuffix "/" $values.agent.statePath) $root.Release.Namespace $name | quote }}
        type: DirectoryOrCreate
      {{- else }}
      persistentVolumeClaim: {claimName: {{ $name }}}
      {{- end }}
    {{- range $i, $path := keys $folders | sortAlpha }}
    - {name: node-{{ $i }}, hostPath: {path: {{ get $folders $path | quote }}}}
    {{- end }}
    {{- range $i, $secret := $pod.secrets }}
    - {name: secret-{{ $i }}, secret: {secretName: {{ $secret | quote }}, defaultMode: 0440}}
    {{- end }}
{{- end }}
