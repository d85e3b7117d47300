# Certificates made elsewhere, everything that can be switched on, and settings of every kind.
objects:
  url: gs://logs
  secret: bucket-key
image: {repository: registry.example.org/ouro, tag: "1.2.3", pullSecrets: [registry]}
access: {mode: open}
encryptionSecret: config-keys
mail: {smarthost: "mail.example.org:587", from: ouro@example.org, user: ouro, passwordSecret: smtp}
fullnameOverride: logs
tls:
  mode: secret
  domain: ouro.example.org
  secrets: {distributor: d-tls, ingester: i-tls, querier: q-tls, compactor: c-tls, ruler: r-tls}
limits: {retention: {logs: 30d, metrics: 365d}, ingestion_rate: 10MiB, query_memory: 256MiB}
tenants: {team-a: {retention: {logs: 7d}, shards: 2}}
distributor:
  replicas: 3
  settings: {log: {level: debug}, distributor: {known_series: 20000000, read_timeout: 10s}}
  pod: {annotations: {team: sre}, priorityClassName: high}
ingester:
  replicas: 1
  replication: 1
  control: 1
  settings: {ingester: {flush: {rows: 20000000, age: 5m}}, shards: {logs: 8, metrics: 8}}
compactor: {replicas: 0}
querier: {autoscaling: {enabled: true}}
ruler:
  pod: {secrets: [notifications]}
  rules:
    team-a:
      - name: requests
        interval: 15s
        rules:
          - {record: "job:requests:rate5m", expr: "sum by (job) (rate(requests_total[5m]))", labels: {tier: a}}
    (team).b!: [{name: up, rules: [{record: "job:up:sum", expr: "sum by (job) (up)"}]}]
pod:
  annotations: {team: other, cost: shared}
  labels: {owner: sre}
  nodeSelector: {disk: ssd}
  tolerations: [{key: dedicated, operator: Exists}]
  env: [{name: RUST_BACKTRACE, value: "1"}]
serviceAccount: {create: false, name: existing}
service: {type: LoadBalancer, annotations: {internal: "true"}}
http: {allowedHosts: [logs.mesh], allowedOrigins: ["https://grafana.example.org"]}
ingress: {enabled: true, className: traefik, host: logs.example.org, tlsSecret: logs-tls, annotations: {a/b: c}}
networkPolicy:
  enabled: true
  clients: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
monitoring:
  serviceMonitor: {enabled: true, labels: {release: prometheus}}
  dashboards: {configMap: true}
  alerts: {enabled: true, configMap: true, labels: {release: prometheus}}
