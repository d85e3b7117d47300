{{/* Templates that look up existing objects. `helm template` sees none of them. */}}

{{/* Refuses changes that an installation does not survive. The hook `prepare` does too, but not with --no-hooks. */}}
{{- define "ouro.checkInstalled" -}}
{{- $advice := "Keep it, or uninstall, delete the volumes and install again (docs/operating/kubernetes/uninstall.md)" -}}
{{- $name := include "ouro.fullname" . -}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items -}}
{{- $labels := .metadata.labels | default dict -}}
{{- if and (eq (get $labels "app.kubernetes.io/name") $.Chart.Name) (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) -}}
{{- $role := get $labels "app.kubernetes.io/component" -}}
{{- $mode := ternary "single" "cluster" (eq $role "single") -}}
{{- if ne $mode $.Values.mode -}}
{{- fail (printf "mode is %s, and a change to %s would leave the data behind. %s" $mode $.Values.mode $advice) -}}
{{- end -}}
{{- $was := trimSuffix "-members" .spec.serviceName -}}
{{- if ne $was $name -}}
{{- fail (printf "fullnameOverride: the objects are named %s-…, and pods named %s-… would have empty volumes. %s" $was $name $advice) -}}
{{- end -}}
{{- $class := (first .spec.volumeClaimTemplates).spec.storageClassName | default "" -}}
{{- if ne $class (get $.Values $role).volume.storageClass -}}
{{- fail (printf "%s.volume.storageClass is %q, and existing volumes cannot move. %s" $role $class $advice) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $role := ternary (list "single" "querier") list (not .Values.access.mode) -}}
{{- with dig "data" "ouro.yaml" "" (lookup "v1" "ConfigMap" $.Release.Namespace (printf "%s-%s" $name $role)) -}}
{{- if ne (dig "access" "mode" "open" (fromYaml .)) "tokens" -}}
{{- fail "access.mode: this installation is open, and its senders would be refused without tokens. Set it to open or tokens" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with and (eq .Values.mode "cluster") (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-ingester" $name)) -}}
{{- /* The accepted copy comes first, so that an upgrade can undo an edit. */ -}}
{{- $map := lookup "v1" "ConfigMap" $.Release.Namespace (printf "%s-ingester-accepted" $name) | default . -}}
{{- $settings := dig "data" "ouro.yaml" "" $map | fromYaml -}}
{{- $new := include "ouro.settings" (dict "root" $ "role" "ingester") | fromYaml -}}
{{- $was := dig "cluster" "name" $new.cluster.name $settings -}}
{{- if ne $was $new.cluster.name -}}
{{- fail (printf "cluster.name is %q, and ingesters of another cluster cannot use its volumes. %s" $was $advice) -}}
{{- end -}}
{{- $was := dig "ingester" "placement" "control" list $settings -}}
{{- if and $was (ne (toJson $was) (toJson $new.ingester.placement.control)) -}}
{{- fail (printf "the control group of this cluster was formed by %v: leave ingester.control and ingester.zones as they were, or these values may form a second one" $was) -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses a release with the cluster name or the bucket of another release. */}}
{{- define "ouro.checkNeighbours" -}}
{{- $url := printf "%s/" (trimSuffix "/" .Values.objects.url) -}}
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items -}}
{{- $release := dig "metadata" "labels" "app.kubernetes.io/instance" $.Release.Name . -}}
{{- if and (ne $release $.Release.Name) (ne (dig "metadata" "labels" "app.kubernetes.io/component" "" .) "hook") -}}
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

{{- define "ouro.storeSecretHash" -}}
{{- include "ouro.secretHash" (dict "root" . "name" .Values.objects.secret) -}}
{{- end }}

{{/* A hash of a Secret. Its uid is the salt, so that readers of pods cannot test guesses. (root, name) */}}
{{- define "ouro.secretHash" -}}
{{- $secret := lookup "v1" "Secret" .root.Release.Namespace .name -}}
{{- list (dig "metadata" "uid" "" $secret) $secret.data | toJson | sha256sum -}}
{{- end }}

{{/* The size in a StatefulSet's claim template, which can never change. (root, name, volume) */}}
{{- define "ouro.claimSize" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .root.Release.Namespace .name -}}
{{- $claim := dig "spec" "volumeClaimTemplates" (list dict) $set | first -}}
{{- dig "spec" "resources" "requests" "storage" (.volume.initialSize | default .volume.size) $claim -}}
{{- end }}
