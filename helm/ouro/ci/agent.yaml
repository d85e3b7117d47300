# The agent beside a cluster with tokens and HTTPS, with everything that can be switched on.
objects: {url: s3://logs/ouro, options: {region: eu-central-1}}
backup: {url: gs://backups/ouro, secret: backup-store, keep: 30, maxAge: 26h}
access: {mode: tokens}
http: {tlsSecret: ouro-https}
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: grafana}}}]
ruler:
  rules: {infra: [{name: up, rules: [{record: "job:up:sum", expr: "sum by (job) (up)"}]}]}
agent:
  enabled: true
  config:
    tenant: infra
    labels: {cluster: a}
    queue: {max_size: 1GiB}
    kubernetes: {pod_state: true, logs: {pod_labels: [team]}}
    host_metrics: true
    journal: true
  promtail: |
    clients: [{url: "http://loki.example.org/loki/api/v1/push"}]
    scrape_configs:
      - job_name: nginx
        static_configs: [{labels: {job: nginx, __path__: /var/log/nginx/*.log}}]
  prometheus: |
    scrape_configs:
      - job_name: kubelet
        kubernetes_sd_configs: [{role: node}]
        relabel_configs: [{source_labels: [__meta_kubernetes_node_name], regex: "(?P<name>.+)$", replacement: "${name}", target_label: node}]
  statsd: {enabled: true, hostPort: true}
  otlp: {enabled: true}
  hostPaths: [/var/log/nginx]
  securityContext: {capabilities: {add: [DAC_READ_SEARCH]}}
  pod: {priorityClassName: system-node-critical, labels: {owner: sre}, env: [{name: RUST_BACKTRACE, value: "1"}]}
  central:
    enabled: true
    config:
      metrics: [{job_name: api-server, kubernetes_sd_configs: [{role: endpoints, namespaces: {names: [default]}}]}]
    extraRules: [{nonResourceURLs: [/metrics], verbs: [get]}]
    serviceAccountAnnotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/cdn-logs"}
    volume: {storageClass: fast}
    pod: {secrets: [bucket]}
