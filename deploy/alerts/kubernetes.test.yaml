# ouro rules test kubernetes.test.yaml
rule_files: [kubernetes.yaml]
evaluation_interval: 1m
tests:
  - name: a crash loop fires, a single restart does not
    interval: 1m
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="loop", container="app"}', values: '0+1x20'}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="once", container="app"}', values: '0x5 1x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: KubernetesContainerRestarting, exp_alerts: []}
      - eval_time: 15m
        alertname: KubernetesContainerRestarting
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: loop, container: app}
            exp_annotations:
              summary: 'app in shop/loop keeps restarting'
              description: >-
                Read its last lines before a restart, in Logs or with `kubectl logs --previous`. If they show no error,
                `kubectl describe pod` says whether it ran out of memory or failed its liveness probe.

  - name: a stuck pod fires once with two exporters, a slow start does not
    interval: 1m
    input_series:
      - {series: 'kube_pod_status_phase{namespace="shop", pod="stuck", phase="Pending", instance="a"}', values: '1x20'}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="stuck", phase="Pending", instance="b"}', values: '1x20'}
      - {series: 'kube_pod_status_phase{namespace="shop", pod="slow", phase="Pending", instance="a"}', values: '1x10 0x10'}
    alert_rule_test:
      - {eval_time: 10m, alertname: KubernetesPodPending, exp_alerts: []}
      - eval_time: 16m
        alertname: KubernetesPodPending
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: stuck}
            exp_annotations:
              summary: 'Pod shop/stuck does not start'
              description: >-
                The events in `kubectl describe pod` say what it waits for: a node with room, its image, a volume, a secret
                or an init container.

  - name: a deployment is down or degraded, but not both, and not when scaled to zero
    interval: 1m
    input_series:
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="down"}', values: '2x35'}
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="down"}', values: '0x35'}
      - {series: 'kube_deployment_status_replicas_unavailable{namespace="shop", deployment="down"}', values: '2x35'}
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="half"}', values: '2x35'}
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="half"}', values: '1x35'}
      - {series: 'kube_deployment_status_replicas_unavailable{namespace="shop", deployment="half"}', values: '1x35'}
      - {series: 'kube_deployment_spec_replicas{namespace="shop", deployment="off"}', values: '0x35'}
      - {series: 'kube_deployment_status_replicas_available{namespace="shop", deployment="off"}', values: '0x35'}
      - {series: 'kube_deployment_status_replicas_unavailable{namespace="shop", deployment="off"}', values: '0x35'}
    alert_rule_test:
      - {eval_time: 4m, alertname: KubernetesDeploymentDown, exp_alerts: []}
      - eval_time: 6m
        alertname: KubernetesDeploymentDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: shop, deployment: down}
            exp_annotations:
              summary: 'Deployment shop/down has no available pod'
              description: >-
                If this began with a release, run `kubectl rollout undo`. Otherwise read the logs of its pods, and their
                events in `kubectl describe pod`.
      - {eval_time: 20m, alertname: KubernetesDeploymentDegraded, exp_alerts: []}
      - eval_time: 31m
        alertname: KubernetesDeploymentDegraded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, deployment: half}
            exp_annotations:
              summary: 'Deployment shop/half lacks 1 of its pods'
              description: >-
                If a rollout is stuck, the old release still serves: read the logs of the new pods and check their readiness
                probe. If no pods are created, `kubectl describe replicaset` names the quota or policy.

  - name: a StatefulSet that lacks a pod fires, a rolling restart does not
    interval: 1m
    input_series:
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="db"}', values: '3x25'}
      - {series: 'kube_statefulset_status_replicas_ready{namespace="shop", statefulset="db"}', values: '2x25'}
      - {series: 'kube_statefulset_replicas{namespace="shop", statefulset="queue"}', values: '3x25'}
      - {series: 'kube_statefulset_status_replicas_ready{namespace="shop", statefulset="queue"}', values: '2x10 3x15'}
    alert_rule_test:
      - {eval_time: 10m, alertname: KubernetesStatefulSetDegraded, exp_alerts: []}
      - eval_time: 21m
        alertname: KubernetesStatefulSetDegraded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, statefulset: db}
            exp_annotations:
              summary: 'StatefulSet shop/db lacks 1 of its pods'
              description: >-
                Run `kubectl describe pod` for the first pod that is not ready; its volume may be tied to a lost node. Do
                not restart the other pods meanwhile, because they may lose their quorum.

  - name: a DaemonSet that lacks pods fires, a rolling restart does not
    interval: 1m
    input_series:
      - {series: 'kube_daemonset_status_number_unavailable{namespace="shop", daemonset="agent"}', values: '2x35'}
      - {series: 'kube_daemonset_status_number_unavailable{namespace="shop", daemonset="proxy"}', values: '1x20 0x15'}
    alert_rule_test:
      - {eval_time: 20m, alertname: KubernetesDaemonSetDegraded, exp_alerts: []}
      - eval_time: 31m
        alertname: KubernetesDaemonSetDegraded
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, daemonset: agent}
            exp_annotations:
              summary: 'DaemonSet shop/agent lacks 2 of its pods'
              description: >-
                `kubectl get pods -o wide` names the nodes. Check that they are ready and have room for the pod, then read
                its logs.

  - name: a failed job fires for six hours
    interval: 1m
    input_series:
      - {series: 'kube_job_failed{namespace="shop", job_name="backup", condition="true"}', values: '1x365'}
      - {series: 'kube_job_failed{namespace="shop", job_name="backup", condition="false"}', values: '0x365'}
    alert_rule_test:
      - eval_time: 1m
        alertname: KubernetesJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, job_name: backup}
            exp_annotations:
              summary: 'Job shop/backup has failed'
              description: >-
                Kubernetes will not retry it. Read the logs of its pods, correct the cause and run it again. This alert ends
                when you delete the job, or after six hours.
      - {eval_time: 6h1m, alertname: KubernetesJobFailed, exp_alerts: []}

  - name: a recent kill for memory fires, an old one or another exit does not
    interval: 1m
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="new", container="app"}', values: '0x5 1x5'}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="new", container="app", reason="OOMKilled"}', values: '1x10'}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="old", container="app"}', values: '1x10'}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="old", container="app", reason="OOMKilled"}', values: '1x10'}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop", pod="other", container="app"}', values: '0x5 1x5'}
      - {series: 'kube_pod_container_status_last_terminated_reason{namespace="shop", pod="other", container="app", reason="Error"}', values: '1x10'}
    alert_rule_test:
      - {eval_time: 4m, alertname: KubernetesContainerOutOfMemory, exp_alerts: []}
      - eval_time: 8m
        alertname: KubernetesContainerOutOfMemory
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: new, container: app}
            exp_annotations:
              summary: 'app in shop/new was killed for lack of memory'
              description: >-
                Look at its memory on the dashboard "Kubernetes". A steady rise suggests a leak, and a jump one large
                request. Raise `resources.limits.memory`, or run fewer workers.

  - name: memory near its limit fires, with room or without a limit it does not
    interval: 1m
    input_series:
      - {series: 'container_memory_working_set_bytes{namespace="shop", pod="full", container="app"}', values: '97x20'}
      - {series: 'kube_pod_container_resource_limits{namespace="shop", pod="full", container="app", resource="memory"}', values: '100x20'}
      - {series: 'container_memory_working_set_bytes{namespace="shop", pod="roomy", container="app"}', values: '97x20'}
      - {series: 'kube_pod_container_resource_limits{namespace="shop", pod="roomy", container="app", resource="memory"}', values: '200x20'}
      - {series: 'container_memory_working_set_bytes{namespace="shop", pod="free", container="app"}', values: '97x20'}
      - {series: 'kube_pod_container_resource_limits{namespace="shop", pod="free", container="app", resource="memory"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 10m, alertname: KubernetesMemoryNearLimit, exp_alerts: []}
      - eval_time: 16m
        alertname: KubernetesMemoryNearLimit
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: full, container: app}
            exp_annotations:
              summary: 'app in shop/full uses 97% of its memory limit'
              description: >-
                At the limit it may be killed. Raise `resources.limits.memory`, or look for a leak.

  - name: throttling of a busy container fires, of an idle one it does not
    interval: 1m
    input_series:
      - {series: 'container_cpu_cfs_periods_total{namespace="shop", pod="busy", container="app"}', values: '0+600x40'}
      - {series: 'container_cpu_cfs_throttled_periods_total{namespace="shop", pod="busy", container="app"}', values: '0+450x40'}
      - {series: 'container_cpu_cfs_periods_total{namespace="shop", pod="idle", container="app"}', values: '0+10x40'}
      - {series: 'container_cpu_cfs_throttled_periods_total{namespace="shop", pod="idle", container="app"}', values: '0+9x40'}
      - {series: 'container_cpu_cfs_periods_total{namespace="shop", pod="fine", container="app"}', values: '0+600x40'}
      - {series: 'container_cpu_cfs_throttled_periods_total{namespace="shop", pod="fine", container="app"}', values: '0+30x40'}
    alert_rule_test:
      - {eval_time: 20m, alertname: KubernetesCpuThrottled, exp_alerts: []}
      - eval_time: 40m
        alertname: KubernetesCpuThrottled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: busy, container: app}
            exp_annotations:
              summary: 'app in shop/busy reaches its CPU limit 75% of the time'
              description: >-
                This makes it slow. Raise or remove `resources.limits.cpu`, or add replicas.

  - name: a nearly full volume fires
    interval: 1m
    input_series:
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="db"}', values: '5x15'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="db"}', values: '100x15'}
      - {series: 'kubelet_volume_stats_available_bytes{namespace="shop", persistentvolumeclaim="cache"}', values: '50x15'}
      - {series: 'kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="cache"}', values: '100x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: KubernetesVolumeNearlyFull, exp_alerts: []}
      - eval_time: 11m
        alertname: KubernetesVolumeNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, persistentvolumeclaim: db}
            exp_annotations:
              summary: 'Volume shop/db is 95% full'
              description: >-
                Writes fail when it is full. Delete data, or raise `resources.requests.storage` of the claim.

  - name: a lost node fires, a reboot or a cordoned node does not
    interval: 1m
    input_series:
      - {series: 'kube_node_status_condition{node="lost", condition="Ready", status="true"}', values: '0x15'}
      - {series: 'kube_node_status_condition{node="rebooted", condition="Ready", status="true"}', values: '0x5 1x10'}
      - {series: 'kube_node_status_condition{node="cordoned", condition="Ready", status="true"}', values: '0x15'}
      - {series: 'kube_node_spec_unschedulable{node="cordoned"}', values: '1x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: KubernetesNodeNotReady, exp_alerts: []}
      - eval_time: 11m
        alertname: KubernetesNodeNotReady
        exp_alerts:
          - exp_labels: {severity: critical, node: lost}
            exp_annotations:
              summary: 'Node lost is not ready'
              description: >-
                `kubectl describe node` gives the reason. Check the machine, its network and its kubelet. For planned work,
                run `kubectl cordon`, which ends this alert.

  - name: pressure on a node fires, its other conditions do not
    interval: 1m
    input_series:
      - {series: 'kube_node_status_condition{node="a", condition="DiskPressure", status="true"}', values: '1x15'}
      - {series: 'kube_node_status_condition{node="a", condition="MemoryPressure", status="false"}', values: '1x15'}
      - {series: 'kube_node_status_condition{node="a", condition="Ready", status="true"}', values: '1x15'}
    alert_rule_test:
      - {eval_time: 5m, alertname: KubernetesNodeUnderPressure, exp_alerts: []}
      - eval_time: 11m
        alertname: KubernetesNodeUnderPressure
        exp_alerts:
          - exp_labels: {severity: warning, node: a, condition: DiskPressure}
            exp_annotations:
              summary: 'Node a reports DiskPressure'
              description: >-
                The kubelet evicts pods until this ends. For the disk, look for large logs, images and emptyDir volumes. For
                memory or process ids, find the pod that uses the most and give it a limit.
