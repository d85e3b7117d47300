{{- if include "ouro.hasServer" . }}
{{- $role := include "ouro.keepingRole" . }}
{{- $service := get .Values $role }}
{{- $secretHash := and .Values.objects.secret (include "ouro.storeSecretHash" .) }}
{{- range $set := include "ouro.statefulSets" . | fromJsonArray }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  labels:
    {{- include "ouro.labels" (dict "root" $ "part" $role) | nindent 4 }}
  annotations:
    # After a change, the hook `prepare` checks that the pods will reach the same bucket.
    ouro/store: {{ list $.Values.objects $secretHash $.Values.pod.env $service.pod.env | toJson | sha256sum | quote }}
spec:
  replicas: {{ $set.replicas }}
  serviceName: {{ include "ouro.fullname" $ }}-members
  # An ingester is ready when its replicas have caught up, which takes a majority of the control group.
  podManagementPolicy: Parallel
  updateStrategy:
    {{- if or $set.zone (and (eq $role "ingester") $.Values.hooks.rollout) }}
    # Kubernetes would restart a pod while another one is down, or one of each zone at the same time. The supervisor
    # and the hook `rollout` restart them one by one.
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
