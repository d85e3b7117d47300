{{/* The files of the agent. Its mounts and rights follow from them. */}}

{{- define "ouro.agent.address" -}}
{{- if include "ouro.agent.isLocal" . -}}
{{ include "ouro.scheme" . }}://{{ include "ouro.fullname" . }}-push.{{ .Release.Namespace }}.svc:3100
{{- else -}}
{{ required "agent.address: without a server in this release, the agent needs the URL of one" .Values.agent.address }}
{{- end -}}
{{- end }}

{{/* agent.yaml, as JSON. (root, part) */}}
{{- define "ouro.agent.config" -}}
{{- $agent := .root.Values.agent -}}
{{- $config := dict "address" (include "ouro.agent.address" .root) "status" (dict "listen" "[::]:3110") "log" (dict "format" "json") -}}
{{- if include "ouro.agent.tokenSecret" .root -}}
{{- $_ := set $config "token_file" "/etc/ouro/token" -}}
{{- end -}}
{{- if include "ouro.agent.ca" .root | fromJson -}}
{{- $_ := set $config "ca_file" "/etc/ouro/ca.crt" -}}
{{- end -}}
{{- $given := deepCopy $agent.config -}}
{{- if eq .part "agent" -}}
{{- $config = merge $config (include "ouro.agent.nodeConfig" $agent | fromJson) -}}
{{- /* `true` would replace the keys that the chart sets. */ -}}
{{- if eq (toString $given.host_metrics) "true" -}}
{{- $_ := unset $given "host_metrics" -}}
{{- end -}}
{{- if eq (toString $given.kubernetes.pod_state) "true" -}}
{{- $_ := unset $given.kubernetes "pod_state" -}}
{{- end -}}
{{- else -}}
{{- $given = mergeOverwrite (pick $given "tenant" "labels" "tenants" "global") (deepCopy $agent.central.config) -}}
{{- /* These are on by default, and would repeat what the DaemonSet sends. */ -}}
{{- if kindIs "map" $given.kubernetes -}}
{{- $_ := set $config "kubernetes" (dict "logs" false "cadvisor" false "pod_state" false "annotated_pods" false "monitors" false) -}}
{{- end -}}
{{- end -}}
{{- mergeOverwrite $config $given | toJson -}}
{{- end }}

{{/* The keys that only the DaemonSet has, as JSON. (the value `agent`) */}}
{{- define "ouro.agent.nodeConfig" -}}
{{- $config := dict "kubernetes" (dict "node" "${NODE_NAME}" "pod_state" (dict "cgroup_path" "/node/cgroup")) -}}
{{- if include "ouro.agent.isOn" (list .config "host_metrics") -}}
{{- /* The devices and mounts of pods come and go. */ -}}
{{- $mounts := "^/(dev|proc|sys|run/(credentials|containerd|k3s)/.+|var/lib/(docker|containers|kubelet)/.+)($|/)" -}}
{{- $_ := set $config "host_metrics" (dict "root" "/host" "exclude_network_devices" "^(veth|cali|lxc)" "exclude_mount_points" $mounts) -}}
{{- end -}}
{{- with .statsd -}}
{{- if .enabled -}}
{{- $_ := set $config "statsd" (dict "listen" (printf "[::]:%d" (int .port))) -}}
{{- end -}}
{{- end -}}
{{- with .otlp -}}
{{- if .enabled -}}
{{- $_ := set $config "otlp" (dict "listen" (printf "[::]:%d" (int .port)) "grpc_listen" (printf "[::]:%d" (int .grpcPort))) -}}
{{- end -}}
{{- end -}}
{{- toJson $config -}}
{{- end }}

{{/* Not empty if a section turns a feature on that is off by default. (list: section, key) */}}
{{- define "ouro.agent.isOn" -}}
{{- if and (hasKey (first .) (last .)) (ne (get (first .) (last .) | toString) "false") }}yes{{ end -}}
{{- end }}

{{/* The parts of the section `kubernetes` that are on, as JSON. (agent.yaml) */}}
{{- define "ouro.agent.kubernetesFeatures" -}}
{{- $features := list -}}
{{- if include "ouro.agent.isOn" (list . "kubernetes") -}}
{{- $section := ternary .kubernetes dict (kindIs "map" .kubernetes) -}}
{{- range $name := list "logs" "cadvisor" "pod_state" "annotated_pods" "monitors" -}}
{{- if ne (get $section $name | toString) "false" -}}
{{- $features = append $features $name -}}
{{- end -}}
{{- end -}}
{{- if or (include "ouro.agent.isOn" (list $section "cluster_state")) (and (has "pod_state" $features) (not (hasKey $section "cluster_state"))) -}}
{{- $features = append $features "cluster_state" -}}
{{- end -}}
{{- if or (include "ouro.agent.isOn" (list $section "events")) (and (has "cluster_state" $features) (not (hasKey $section "events"))) -}}
{{- $features = append $features "events" -}}
{{- end -}}
{{- if include "ouro.agent.isOn" (list $section "probes") -}}
{{- $features = append $features "probes" -}}
{{- end -}}
{{- end -}}
{{- toJson $features -}}
{{- end }}

{{/* The texts of all files by name, as JSON. (root, part) */}}
{{- define "ouro.agent.files" -}}
{{- $agent := .root.Values.agent -}}
{{- $own := ternary $agent $agent.central (eq .part "agent") -}}
{{- $texts := dict "agent.yaml" (include "ouro.agent.config" . | fromJson | toYaml) "promtail.yaml" $own.promtail "prometheus.yml" $own.prometheus -}}
{{- $files := dict -}}
{{- range $name, $text := $texts -}}
{{- if $text -}}
{{- /* The DaemonSet expands variables for the name of its node. Named groups in rules must survive that. */ -}}
{{- if and (eq $.part "agent") (not $agent.expandEnv) -}}
{{- $text = $text | replace "$" "$$" | replace "$${NODE_NAME}" "${NODE_NAME}" -}}
{{- /* In Promtail's file, the expansion also turns two backslashes into one. */ -}}
{{- if eq $name "promtail.yaml" -}}
{{- $text = replace "\\" "\\\\" $text -}}
{{- end -}}
{{- end -}}
{{- $_ := set $files $name $text -}}
{{- end -}}
{{- end -}}
{{- toJson $files -}}
{{- end }}

{{/* The ports for applications, as JSON: name, protocol, port and isOnHost of each. (the value `agent`) */}}
{{- define "ouro.agent.receiverPorts" -}}
{{- $ports := list -}}
{{- if .statsd.enabled -}}
{{- $ports = append $ports (dict "name" "statsd" "protocol" "UDP" "port" .statsd.port "isOnHost" .statsd.hostPort) -}}
{{- end -}}
{{- if .otlp.enabled -}}
{{- $ports = append $ports (dict "name" "otlp-http" "protocol" "TCP" "port" .otlp.port "isOnHost" .otlp.hostPort) -}}
{{- $ports = append $ports (dict "name" "otlp-grpc" "protocol" "TCP" "port" .otlp.grpcPort "isOnHost" .otlp.hostPort) -}}
{{- end -}}
{{- toJson $ports -}}
{{- end }}
