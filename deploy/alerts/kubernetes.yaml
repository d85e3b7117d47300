# Alerts for Kubernetes, from kube-state-metrics, cAdvisor and the kubelet's volume metrics. A rule whose metrics a
# tenant lacks stays quiet. `max by` drops the exporter's labels, so that its restart or a second replica changes no alert.
#
# Turn them on with `limits.rules.shipped: [kubernetes]`. Test them with `ouro rules test kubernetes.test.yaml`.
groups:
  - name: kubernetes-workloads
    interval: 1m
    rules:
      - alert: KubernetesContainerRestarting
        expr: max by (cluster, namespace, pod, container) (increase(kube_pod_container_status_restarts_total[30m])) > 3.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.container }} in {{ $labels.namespace }}/{{ $labels.pod }} keeps restarting'
          description: >-
            Read its last lines before a restart, in Logs or with `kubectl logs --previous`. If they show no error,
            `kubectl describe pod` says whether it ran out of memory or failed its liveness probe.

      - alert: KubernetesPodPending
        expr: max by (cluster, namespace, pod) (kube_pod_status_phase{phase="Pending"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Pod {{ $labels.namespace }}/{{ $labels.pod }} does not start'
          description: >-
            The events in `kubectl describe pod` say what it waits for: a node with room, its image, a volume, a
            secret or an init container.

      - alert: KubernetesDeploymentDown
        expr: |
          max by (cluster, namespace, deployment) (kube_deployment_status_replicas_available) == 0
            and max by (cluster, namespace, deployment) (kube_deployment_spec_replicas) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Deployment {{ $labels.namespace }}/{{ $labels.deployment }} has no available pod'
          description: >-
            If this began with a release, run `kubectl rollout undo`. Otherwise read the logs of its pods, and their
            events in `kubectl describe pod`.

      - alert: KubernetesDeploymentDegraded
        expr: |
          max by (cluster, namespace, deployment) (kube_deployment_status_replicas_unavailable) > 0
            and max by (cluster, namespace, deployment) (kube_deployment_status_replicas_available) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks {{ $value }} of its pods'
          description: >-
            If a rollout is stuck, the old release still serves: read the logs of the new pods and check their
            readiness probe. If no pods are created, `kubectl describe replicaset` names the quota or policy.

      - alert: KubernetesStatefulSetDegraded
        expr: |
          max by (cluster, namespace, statefulset) (kube_statefulset_replicas)
            - max by (cluster, namespace, statefulset) (kube_statefulset_status_replicas_ready) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: 'StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks {{ $value }} of its pods'
          description: >-
            Run `kubectl describe pod` for the first pod that is not ready; its volume may be tied to a lost node.
            Do not restart the other pods meanwhile, because they may lose their quorum.

      - alert: KubernetesDaemonSetDegraded
        expr: max by (cluster, namespace, daemonset) (kube_daemonset_status_number_unavailable) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} lacks {{ $value }} of its pods'
          description: >-
            `kubectl get pods -o wide` names the nodes. Check that they are ready and have room for the pod, then read
            its logs.

      # Kubernetes keeps a failed job even after later runs have succeeded.
      - alert: KubernetesJobFailed
        expr: |
          max by (cluster, namespace, job_name) (kube_job_failed{condition="true"}) > 0
            unless max by (cluster, namespace, job_name) (kube_job_failed{condition="true"} offset 6h) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Job {{ $labels.namespace }}/{{ $labels.job_name }} has failed'
          description: >-
            Kubernetes will not retry it. Read the logs of its pods, correct the cause and run it again. This alert
            ends when you delete the job, or after six hours.

  - name: kubernetes-resources
    interval: 1m
    rules:
      - alert: KubernetesContainerOutOfMemory
        expr: |
          max by (cluster, namespace, pod, container) (kube_pod_container_status_last_terminated_reason{reason="OOMKilled"}) > 0
            and max by (cluster, namespace, pod, container) (increase(kube_pod_container_status_restarts_total[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.container }} in {{ $labels.namespace }}/{{ $labels.pod }} was killed for lack of memory'
          description: >-
            Look at its memory on the dashboard "Kubernetes". A steady rise suggests a leak, and a jump one large
            request. Raise `resources.limits.memory`, or run fewer workers.

      - alert: KubernetesMemoryNearLimit
        expr: |
          max by (cluster, namespace, pod, container) (container_memory_working_set_bytes{container!=""})
            / max by (cluster, namespace, pod, container) (kube_pod_container_resource_limits{resource="memory"} > 0) > 0.95
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.container }} in {{ $labels.namespace }}/{{ $labels.pod }} uses
            {{ $value | humanizePercentage }} of its memory limit
          description: At the limit it may be killed. Raise `resources.limits.memory`, or look for a leak.

      # A second has ten periods. An idle container runs in few of them, and its share says nothing.
      - alert: KubernetesCpuThrottled
        expr: |
          max by (cluster, namespace, pod, container) (
            rate(container_cpu_cfs_throttled_periods_total{container!=""}[5m])
              / (rate(container_cpu_cfs_periods_total{container!=""}[5m]) > 5)) > 0.5
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.container }} in {{ $labels.namespace }}/{{ $labels.pod }} reaches its CPU limit
            {{ $value | humanizePercentage }} of the time
          description: This makes it slow. Raise or remove `resources.limits.cpu`, or add replicas.

      - alert: KubernetesVolumeNearlyFull
        expr: |
          max by (cluster, namespace, persistentvolumeclaim) (
            1 - kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Volume {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} is {{ $value | humanizePercentage }} full'
          description: Writes fail when it is full. Delete data, or raise `resources.requests.storage` of the claim.

  - name: kubernetes-nodes
    interval: 1m
    rules:
      - alert: KubernetesNodeNotReady
        expr: |
          max by (cluster, node) (kube_node_status_condition{condition="Ready", status="true"}) == 0
            unless max by (cluster, node) (kube_node_spec_unschedulable) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node }} is not ready'
          description: >-
            `kubectl describe node` gives the reason. Check the machine, its network and its kubelet. For planned
            work, run `kubectl cordon`, which ends this alert.

      - alert: KubernetesNodeUnderPressure
        expr: max by (cluster, node, condition) (kube_node_status_condition{condition=~".+Pressure", status="true"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node }} reports {{ $labels.condition }}'
          description: >-
            The kubelet evicts pods until this ends. For the disk, look for large logs, images and emptyDir volumes.
            For memory or process ids, find the pod that uses the most and give it a limit.
