# For the scenes of chart.py, which add the object store.
image: {tag: test}
access: {mode: tokens}
# All pods run a debug build, on a busy machine with two CPUs.
ingester: &small
  resources: {requests: {cpu: 100m, memory: 128Mi}}
  settings: {cluster: {gossip: {suspicion: 10s}}}
compactor: *small
ruler: {<<: *small, replicas: 1}
distributor: {<<: *small, replicas: 1}
querier: {<<: *small, replicas: 1}
