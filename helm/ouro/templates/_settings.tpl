{{/* The settings file of a service, or of the single pod. */}}

{{/* Checks that the schema cannot express. */}}
{{- define "ouro.checkValues" -}}
{{- if hasPrefix "file:" .Values.backup.url -}}
{{- fail "backup.url: a folder would be lost with the pod of the Job; name an object store" -}}
{{- end -}}
{{- if eq .Values.mode "cluster" -}}
{{- $_ := required "objects.url: a cluster needs one, for example s3://bucket/prefix" .Values.objects.url -}}
{{- $ingester := .Values.ingester -}}
{{- $asked := dict "replication" $ingester.replication "control" $ingester.control "zones" (len $ingester.zones) -}}
{{- range $key, $count := $asked -}}
{{- $count = int $count -}}
{{- if gt $count (int $ingester.replicas) -}}
{{- fail (printf "ingester.%s asks for %d ingesters, ingester.replicas is %v" $key $count $ingester.replicas) -}}
{{- end -}}
{{- end -}}
{{- range $set := include "ouro.ingesters" . | fromJsonArray -}}
{{- if gt (len $set.name) 52 -}}
{{- fail (printf "the StatefulSet's name %s has more than 52 characters: set a shorter fullnameOverride" $set.name) -}}
{{- end -}}
{{- end -}}
{{- /* Only a real cluster lists kinds. `helm template` knows no API of other programs. */ -}}
{{- $apis := .Capabilities.APIVersions -}}
{{- if and (eq (include "ouro.tlsMode" .) "certManager") ($apis.Has "apps/v1/Deployment") (not ($apis.Has "cert-manager.io/v1")) -}}
{{- fail "tls.mode: these values need cert-manager, which this cluster does not have. Install it, or set tls.mode=hook" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* (root, role) */}}
{{- define "ouro.settings" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $http := dict "allowed_hosts" (include "ouro.hosts" $root | fromJsonArray) -}}
{{- with $values.http.allowedOrigins -}}
{{- $_ := set $http "allowed_origins" . -}}
{{- end -}}
{{- if $values.http.tlsSecret -}}
{{- $_ := set $http "tls" (dict "certificate" "/etc/ouro/https/tls.crt" "key" "/etc/ouro/https/tls.key") -}}
{{- end -}}
{{- $settings := dict "listen" "[::]:3100" "http" $http "log" (dict "format" "json") -}}
{{- $_ := set $settings "access" (include "ouro.access" $root | fromJson) -}}
{{- with $values.limitTemplates -}}
{{- $_ := set $settings "limit_templates" . -}}
{{- end -}}
{{- if ne .role "single" -}}
{{- $seed := printf "%s-members:4100" (include "ouro.fullname" $root) -}}
{{- $_ := set $settings "cluster" (dict "name" $values.cluster.name "listen" "[::]:4100" "seeds" (list $seed)) -}}
{{- $names := list -}}
{{- range $role := list "distributor" "ingester" "querier" "compactor" "ruler" -}}
{{- $names = append $names (dict "dns" (printf "%s.%s" $role (include "ouro.domain" $root)) "role" $role) -}}
{{- end -}}
{{- $files := dict "ca" "/etc/ouro/tls/ca.crt" "certificate" "/etc/ouro/tls/tls.crt" "key" "/etc/ouro/tls/tls.key" -}}
{{- $_ := set $settings "tls" (set $files "names" $names) -}}
{{- end -}}
{{- $_ := set $settings "limits" $values.limits -}}
{{- with include "ouro.tenants" $root | fromJson -}}
{{- $_ := set $settings "tenants" . -}}
{{- end -}}
{{- if and (include "ouro.stores" .role) $values.objects.url -}}
{{- $_ := set $settings "objects" (dict "url" $values.objects.url "options" $values.objects.options) -}}
{{- end -}}
{{- if or (include "ouro.keeps" .role) (eq .role "compactor") -}}
{{- $_ := set $settings "data" "/data" -}}
{{- end -}}
{{- if has .role (list "compactor" "single") -}}
{{- $_ := set $settings "compactor" (dict "max_backup_age" $root.Values.backup.maxAge) -}}
{{- end -}}
{{- if and (eq .role "single") (not (include "ouro.observesItself" $root)) -}}
{{- $_ := set $settings "observe" (dict "enabled" false) -}}
{{- end -}}
{{- if and (eq .role "distributor") (has (toString $values.distributor.compression) (list "snappy" "zstd")) -}}
{{- $_ := set $settings "distributor" (dict "compression" $values.distributor.compression) -}}
{{- end -}}
{{- if eq .role "ingester" -}}
{{- $control := include "ouro.control" $root | fromJsonArray -}}
{{- $placement := dict "control" $control "replicas" $values.ingester.replication -}}
{{- $journal := dict "max_size" (include "ouro.journalSize" $values.ingester.volume.size) -}}
{{- $_ := set $settings "ingester" (dict "placement" $placement "consensus" (dict "journal" $journal) "stop_timeout" $root.Values.ingester.stopTimeout) -}}
{{- end -}}
{{- if include "ouro.caches" . -}}
{{- $disk := dict "folder" "/cache" "size" (printf "%sB" $values.querier.cache) -}}
{{- $_ := set $settings "querier" (dict "disk_cache" $disk) -}}
{{- end -}}
{{- if and (include "ouro.rules" .role) (include "ouro.ruleGroups" $root | fromJson) -}}
{{- $_ := set $settings "ruler" (dict "folder" "/etc/ouro/rules") -}}
{{- end -}}
{{- if and (include "ouro.rules" .role) $values.encryptionSecret -}}
{{- $settings = merge $settings (dict "ruler" (dict "notifications" (dict "encryption_key_file" "/etc/ouro/encryption/keys"))) -}}
{{- end -}}
{{- if and (include "ouro.mails" .role) ($values.mail).smarthost -}}
{{- $mail := set (pick $values.mail "smarthost" "user") "from" (required "mail.from: name the sender's address" $values.mail.from) -}}
{{- if $values.mail.passwordSecret -}}
{{- $_ := set $mail "password_file" "/etc/ouro/mail/password" -}}
{{- end -}}
{{- $settings = merge $settings (dict "ruler" (dict "notifications" (dict "mail" $mail))) -}}
{{- end -}}
{{- mergeOverwrite (deepCopy $settings) (deepCopy (get $values .role).settings) | toYaml -}}
{{- end }}

{{/* 80 % of a volume's size. */}}
{{- define "ouro.journalSize" -}}
{{- $number := regexFind "^[0-9]+" . -}}
{{- printf "%.1f%sB" (mulf $number 0.8) (trimPrefix $number .) -}}
{{- end }}

{{/* A duration such as 1h30m, in seconds. */}}
{{- define "ouro.seconds" -}}
{{- $seconds := 0 -}}
{{- range regexFindAll "[0-9]+[hms]" . -1 -}}
{{- $seconds = add $seconds (mul (regexFind "[0-9]+" . | atoi) (get (dict "h" 3600 "m" 60 "s" 1) (regexFind "[hms]" .))) -}}
{{- end -}}
{{- $seconds -}}
{{- end }}

{{/* access.tokens with the tokens of the hooks and of the agent, as JSON. */}}
{{- define "ouro.tokens" -}}
{{- $tokens := deepCopy .Values.access.tokens -}}
{{- if hasKey $tokens "ouro-hooks" -}}
{{- fail "access.tokens.ouro-hooks: the chart defines this token; choose another name" -}}
{{- end -}}
{{- $_ := set $tokens "ouro-hooks" (dict "secret" (printf "%s-hooks" (include "ouro.fullname" .)) "key" "token" "admin" true) -}}
{{- with and (include "ouro.agent.isLocal" .) (include "ouro.agent.tokenSecret" .) -}}
{{- if hasKey $tokens "ouro-agent" -}}
{{- fail "access.tokens.ouro-agent: the chart defines this token; name its Secret in agent.tokenSecret" -}}
{{- end -}}
{{- $_ := set $tokens "ouro-agent" (dict "secret" . "key" "token" "all_tenants" true "rights" (list "write")) -}}
{{- end -}}
{{- toJson $tokens -}}
{{- end }}

{{/* The section `access`. */}}
{{- define "ouro.access" -}}
{{- $access := dict "mode" (.Values.access.mode | default "tokens") -}}
{{- if ne .Values.access.mode "open" -}}
{{- with include "ouro.publicUrl" . -}}
{{- $_ := set $access "public_url" . -}}
{{- end -}}
{{- end -}}
{{- range $name, $token := include "ouro.tokens" . | fromJson -}}
{{- $entry := set (omit $token "secret" "key") "file" (printf "/etc/ouro/tokens/%s" $name) -}}
{{- $access = merge $access (dict "tokens" (dict $name $entry)) -}}
{{- end -}}
{{- if .Values.access.oidcSecret -}}
{{- $_ := set $access "oidc" (dict "client_secret_file" "/etc/ouro/oidc/client_secret") -}}
{{- end -}}
{{- mergeOverwrite $access (deepCopy .Values.access.settings) | toJson -}}
{{- end }}

{{/* Which roles use the object store, have a volume, evaluate rules: not empty if so. */}}
{{- define "ouro.stores" -}}
{{- if has . (list "ingester" "querier" "compactor" "single") }}yes{{ end -}}
{{- end }}
{{- define "ouro.keeps" -}}
{{- if has . (list "ingester" "single") }}yes{{ end -}}
{{- end }}
{{/* (root, role): whether it has a disk cache. */}}
{{- define "ouro.caches" -}}
{{- if and (eq .role "querier") (ne .root.Values.querier.cache "0") }}yes{{ end -}}
{{- end }}
{{- define "ouro.rules" -}}
{{- if has . (list "ruler" "single") }}yes{{ end -}}
{{- end }}

{{/* Whether a role sends mail. Queriers send that of status pages. */}}
{{- define "ouro.mails" -}}
{{- if has . (list "ruler" "querier" "single") }}yes{{ end -}}
{{- end }}
