{{/* What the Jobs that back up and restore have in common. */}}

{{/* The section `objects` of the server, as JSON. It is empty if a single pod stores them on its volume. */}}
{{- define "ouro.backup.objects" -}}
{{- $settings := include "ouro.settings" (dict "root" . "role" (include "ouro.keepingRole" .)) | fromYaml -}}
{{- $settings.objects | default dict | toJson -}}
{{- end }}

{{/* The claim of a single pod that stores its objects there, or nothing. */}}
{{- define "ouro.backup.claim" -}}
{{- $url := (include "ouro.backup.objects" . | fromJson).url | default "" -}}
{{- if and (eq .Values.mode "single") (or (not $url) (hasPrefix "file:" $url)) -}}
data-{{ include "ouro.fullname" . }}-0
{{- end -}}
{{- end }}

{{/* The ConfigMap that tells a Job where the object store is. (root, name) */}}
{{- define "ouro.backup.configMap" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{ include "ouro.hookMetadata" . }}
data:
  store.yaml: |
    {{- dict "data" "/data" "objects" (include "ouro.backup.objects" .root | fromJson) | toYaml | nindent 4 }}
{{- end }}

{{/* A hook's pod that also has the identity, keys and variables with which the server reaches its object store.
     (root, name, command: backup or restore, flags, claim: "" for none) */}}
{{- define "ouro.backup.pod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $backup := $root.Values.backup -}}
{{- $server := mergeOverwrite (deepCopy $values.pod) (deepCopy (get $values (include "ouro.keepingRole" $root)).pod) -}}
{{- $isBackup := eq .command "backup" -}}

{{- $args := concat (list .command $backup.url "--config=/etc/ouro/store.yaml") .flags -}}
{{- $files := list (dict "configMap" (dict "name" .name)) -}}
{{- with $backup.secret -}}
{{- $args = append $args "--repository-config=/etc/ouro/repository.yaml" -}}
{{- $files = append $files (dict "secret" (dict "name" . "items" (list (dict "key" "repository.yaml" "path" "repository.yaml")))) -}}
{{- end -}}

{{- $authorities := list -}}
{{- with $values.objects.ca -}}
{{- if or .configMap .secret -}}
{{- $source := dict "name" (.configMap | default .secret) "items" (list (dict "key" .key "path" "ca/objects.crt")) -}}
{{- $authorities = append $authorities (dict (ternary "configMap" "secret" (ne .configMap "")) $source) -}}
{{- end -}}
{{- end -}}
{{- with and $isBackup $values.http.tlsSecret -}}
{{- $items := list (dict "key" "ca.crt" "path" "ca/https-ca.crt") (dict "key" "tls.crt" "path" "ca/https.crt") -}}
{{- $authorities = append $authorities (dict "secret" (dict "name" . "optional" true "items" $items)) -}}
{{- end -}}

{{- $env := list -}}
{{- if $authorities -}}
{{- $env = list (dict "name" "SSL_CERT_FILE" "value" "/etc/ssl/certs/ca-certificates.crt") (dict "name" "SSL_CERT_DIR" "value" "/etc/ouro/ca") -}}
{{- end -}}
{{- if $isBackup -}}
{{- /* Without hooks, their Secret does not exist. Open access needs none. */ -}}
{{- $token := include "ouro.hookTokens" $root | fromJsonArray | first -}}
{{- $reference := dict "name" (dir $token) "key" (base $token) "optional" true -}}
{{- $env = append $env (dict "name" "OURO_TOKEN" "valueFrom" (dict "secretKeyRef" $reference)) -}}
{{- end -}}

{{- $volumes := list (dict "name" "settings" "projected" (dict "defaultMode" 0440 "sources" (concat $files $authorities))) -}}
{{- $mounts := list (dict "name" "settings" "mountPath" "/etc/ouro" "readOnly" true) -}}
{{- range $i, $name := $server.secrets -}}
{{- $volumes = append $volumes (dict "name" (printf "secret-%d" $i) "secret" (dict "secretName" $name "defaultMode" 0440)) -}}
{{- $mounts = append $mounts (dict "name" (printf "secret-%d" $i) "mountPath" (printf "/secrets/%s" $name) "readOnly" true) -}}
{{- end -}}
{{- with .claim -}}
{{- $volumes = append $volumes (dict "name" "data" "persistentVolumeClaim" (dict "claimName" .)) -}}
{{- $mounts = append $mounts (dict "name" "data" "mountPath" "/data" "readOnly" $isBackup) -}}
{{- end -}}

{{- $pod := include "ouro.hookPod" (dict "root" $root "args" $args) | fromYaml -}}
{{- $_ := merge $pod.metadata (pick $server "labels" "annotations") -}}
{{- $_ := set $pod.spec "volumes" $volumes -}}
{{- $_ := merge $pod.spec.securityContext (dict "fsGroup" 65532 "fsGroupChangePolicy" "OnRootMismatch") -}}
{{- if .claim -}}
{{- /* The volume must be on a node where the server can run. */ -}}
{{- $_ := mergeOverwrite $pod.spec (pick $server "nodeSelector" "tolerations") -}}
{{- end -}}
{{- if and .claim $isBackup -}}
{{- /* Only one node can mount the volume. */ -}}
{{- $beside := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "ouro.selector" $root | fromYaml)) -}}
{{- $_ := set $pod.spec "affinity" (dict "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $beside))) -}}
{{- end -}}

{{- $container := first $pod.spec.containers -}}
{{- $_ := set $container "resources" $backup.resources -}}
{{- $_ := set $container "volumeMounts" $mounts -}}
{{- with concat $env ($server.env | default list) -}}
{{- $_ := set $container "env" . -}}
{{- end -}}
{{- with $values.objects.secret -}}
{{- $_ := set $container "envFrom" (list (dict "prefix" "OURO_OBJECTS__OPTIONS__" "secretRef" (dict "name" .))) -}}
{{- end -}}
{{- toYaml $pod -}}
{{- end }}
