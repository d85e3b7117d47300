{{/* Templates that look up existing objects. `helm template` sees none of them. */}}

{{/* Refuses a release with the cluster name or the bucket of another release. */}}
{{- define "ouro.checkNeighbours" -}}
{{- $url := printf "%s/" (trimSuffix "/" .Values.objects.url) -}}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items -}}
{{- $release := dig "metadata" "labels" "app.kubernetes.io/instance" $.Release.Name . -}}
{{- if ne $release $.Release.Name -}}
{{- $theirs := dig "data" "ouro.yaml" "" . | fromYaml -}}
{{- if and (eq $.Values.mode "cluster") (eq (dig "cluster" "name" "" $theirs) $.Values.cluster.name) -}}
{{- fail (printf "cluster.name: the release %s has the name %s; choose another one" $release $.Values.cluster.name) -}}
{{- end -}}
{{- $theirUrl := printf "%s/" (dig "objects" "url" "" $theirs | trimSuffix "/") -}}
{{- $sameServer := eq (dig "objects" "options" "endpoint" "" $theirs) (get $.Values.objects.options "endpoint") -}}
{{- if and $.Values.objects.url $sameServer (or (hasPrefix $url $theirUrl) (hasPrefix $theirUrl $url)) -}}
{{- fail (printf "objects.url: the release %s uses %s; choose a separate bucket or prefix" $release $theirUrl) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* A hash of objects.secret. Its uid is the salt, so that readers of pods cannot test guesses. */}}
{{- define "ouro.storeSecretHash" -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace .Values.objects.secret -}}
{{- list (dig "metadata" "uid" "" $secret) $secret.data | toJson | sha256sum -}}
{{- end }}

{{/* The size in a StatefulSet's claim template, which can never change. (root, name, volume) */}}
{{- define "ouro.claimSize" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name -}}
{{- $claim := dig "spec" "volumeClaimTemplates" (list dict) $set | first -}}
{{- dig "spec" "resources" "requests" "storage" (.volume.initialSize | default .volume.size) $claim -}}
{{- end }}

{{/* The ingesters that this upgrade removes, as JSON. */}}
{{- define "ouro.leavingIngesters" -}}
{{- $names := list -}}
{{- range $set := include "ouro.ingesters" . | fromJsonArray -}}
{{- $running := lookup "apps/v1" "StatefulSet" $.Release.Namespace $set.name | dig "spec" "replicas" 0 -}}
{{- range untilStep (int $set.replicas) (int $running) 1 -}}
{{- $names = append $names (printf "%s-%d" $set.name .) -}}
{{- end -}}
{{- end -}}
{{- toJson $names -}}
{{- end }}
