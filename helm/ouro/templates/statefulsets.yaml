{{- if include "ouro.hasServer" . }}
{{- $single := eq .Values.mode "single" }}
{{- $role := ternary "single" "ingester" $single }}
{{- $service := get .Values $role }}
{{- range $set := include "ouro.statefulSets" . | fromJsonArray }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" $role) | nindent 4 }}
spec:
  replicas: {{ $set.replicas }}
  serviceName: {{ include "ouro.fullname" $ }}-members
  # An ingester is ready when its replicas have caught up, which takes a majority of the control group.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if $set.zone }}
    # Kubernetes would restart one pod of each zone at the same time, which is every replica of some shards.
    # The hook in rollout.yaml restarts them one by one.
    type: OnDelete
    {{- else }}
    type: RollingUpdate
    {{- end }}
  # A version that fails soon after its start does not reach the next pod.
  minReadySeconds: 15
  selector:
    matchLabels:
      {{- include "ouro.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
      {{- with $set.zone }}
      ouro/zone: {{ . | quote }}
      {{- end }}
  template:
    {{- include "ouro.pod" (dict "root" $ "role" $role "zone" $set.zone) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $service.volume.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "ouro.claimSize" (dict "root" $ "name" $set.name "volume" $service.volume) }}
{{- end }}
{{- end }}
