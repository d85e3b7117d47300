# Hundreds of small tenants in three zones. Set objects.url and ingester.zones. `loadtest run community` is its load.
access: {mode: tokens}
limits:
  ingestion_rate: 256KiB
  ingestion_burst: 8MiB
  max_series: 20000
  retention: {logs: 14d, metrics: unlimited}
  query_memory: 256MiB
  query_bytes: 16GiB
  query_timeout: 30s
# Ouro's own metrics have series for each tenant.
tenants:
  ouro: {ingestion_rate: unlimited, max_series: unlimited}
distributor: {autoscaling: {enabled: true, maxReplicas: 6}}
querier: {autoscaling: {enabled: true, maxReplicas: 6}}
ingester:
  # The schema refuses these placeholders.
  zones: [YOUR-FIRST-ZONE, YOUR-SECOND-ZONE, YOUR-THIRD-ZONE]
networkPolicy: {enabled: true}
