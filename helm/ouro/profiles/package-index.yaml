# 5 billion requests a day in three zones, with at least the sizes of `ouro plan --requests-per-day 5e9 --retention 30d`.
# Set objects.url and ingester.zones. `loadtest run pypi` is its load.
access: {mode: tokens}
limits:
  retention: {logs: 30d, metrics: unlimited}
  query_memory: 1GiB
distributor:
  autoscaling: {enabled: true}
  resources:
    requests: {cpu: 1500m, memory: 1Gi}
ingester:
  # The schema refuses these placeholders.
  zones: [YOUR-FIRST-ZONE, YOUR-SECOND-ZONE, YOUR-THIRD-ZONE]
  volume: {size: 100Gi}
  resources:
    requests: {cpu: 3, memory: 6Gi}
    limits: {memory: 6Gi}
querier:
  autoscaling: {enabled: true}
  resources:
    requests: {cpu: 3, memory: 6Gi}
    limits: {memory: 6Gi}
compactor:
  replicas: 3
  resources:
    requests: {cpu: 1500m, memory: 4Gi}
    limits: {memory: 4Gi}
networkPolicy: {enabled: true}
