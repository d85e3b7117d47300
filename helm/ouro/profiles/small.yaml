# One node: one pod with one volume, for a few GB of logs a day. It needs no object store and no certificates.
mode: single
access: {mode: tokens}
limits:
  # All rows are on the volume, which metrics would fill without a retention.
  retention: {logs: 30d, metrics: 90d}
  query_memory: 256MiB
single:
  volume: {size: 50Gi}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
