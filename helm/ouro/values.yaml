# What an installation usually sets. Everything else that a service can be told (`ouro run ROLE --print-settings`
# shows it) goes under its `settings`.

# cluster: five services that scale apart, with certificates between them and an object store behind.
# single: one pod does everything, on one volume. For trying it, and for installations that may be away for a moment.
# Data does not move from one to the other.
mode: cluster

image:
  # deploy/Dockerfile makes it.
  repository: ouro
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Empty: made of the release's name.
fullnameOverride: ""

cluster:
  # Members of clusters with different names refuse each other. Never change it: ingesters' ids are made of it.
  # Each release in a namespace needs its own.
  name: ouro

# Where segments rest.
objects:
  # s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. A cluster needs one; a single pod without one uses
  # its volume.
  url: ""
  # The store's options, by the names that the `object_store` crate gives them. For example
  #   AWS by workload identity: region, role_arn,
  #     web_identity_token_file: /var/run/secrets/eks.amazonaws.com/serviceaccount/token
  #     (and the role in serviceAccount.annotations)
  #   an S3 server by path style: region, endpoint: https://s3.example.org, virtual_hosted_style_request: "false"
  options: {}
  # An existing Secret whose keys are such options too: access_key_id and secret_access_key, or AWS_ACCESS_KEY_ID and
  # AWS_SECRET_ACCESS_KEY. Other keys are refused. After a change, `helm upgrade` restarts the pods that use it.
  secret: ""
  # The store's own authority, beside the public ones: a ConfigMap or a Secret, and the key of the PEM in it.
  ca:
    configMap: ""
    secret: ""
    key: ca.crt

# What every tenant may do: retention: {logs: 30d}, ingestion_rate: 10MiB … Every error that a limit causes names it.
limits:
  # What one query may hold; two of these and their surroundings fit a pod of 2Gi.
  query_memory: 512MiB
# What single tenants may do beyond or below that: team-a: {retention: {logs: 7d}} … Pods take a change of both over
# without a restart.
tenants: {}
# Named sets of limits for the tenants of a group: community: {retention: {logs: 48h}} …
limitTemplates: {}

# Who may read and write which tenants (docs/access.md).
access:
  # tokens: every request needs a token or a sign-in. open: whoever reaches the Services can act as any tenant.
  mode: open
  # Tokens from existing Secrets. Pods take a changed Secret over without a restart.
  #   alloy: {secret: ouro-alloy, key: token, all_tenants: true, rights: [write]}
  tokens: {}
  # An existing Secret whose key client_secret is the secret of Ouro at the identity provider.
  oidcSecret: ""
  # All other keys of the settings section `access`: oidc, groups, platform … public_url defaults to the Ingress.
  settings: {}

# The certificates by which the members of a cluster know each other. Members look at the files every 30 s, so a
# renewed one needs no restart.
tls:
  # certManager: cert-manager issues one for each service. secret: they are made elsewhere.
  mode: certManager
  # A certificate is a service's if it carries the DNS name ROLE.DOMAIN, or the URI spiffe://CLUSTER/ROLE/anything and
  # that alone. Empty: CLUSTER.NAMESPACE.ouro.internal, which clusters that share an issuer do not have in common.
  domain: ""
  certManager:
    # Who issues. Without a name the chart makes an authority of its own. A public one (ACME) will not do: these names
    # are in no public DNS.
    issuer:
      name: ""
      kind: Issuer
      group: cert-manager.io
    duration: 2160h
    renewBefore: 720h
  # In mode secret: for each service the name of a Secret with ca.crt, tls.crt and tls.key.
  secrets:
    distributor: ""
    ingester: ""
    querier: ""
    compactor: ""
    ruler: ""

# Takes pushes.
distributor:
  # null leaves the number to an autoscaler of your own.
  replicas: 2
  # A HorizontalPodAutoscaler in place of `replicas`. cpuPercent is relative to the requested CPU.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpuPercent: 70}
  # zstd halves the traffic between zones and the journals. Before a downgrade to a version without it, return to snappy
  # and flush.
  compression: snappy
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Keeps what is not in the object store yet, on volumes.
ingester:
  # May be raised, and lowered (see hooks.drain).
  replicas: 3
  # How many of them keep each row: 3 survive the loss of one.
  replication: 3
  # The first so many (1, 3 or 5) begin the control group and vote in it. Decide it, and `zones`, before the first
  # install and leave both alone: ingesters that start with another list may begin a second group, which knows nothing
  # of the first one's rows. An upgrade that would change the list is refused.
  control: 3
  # Failure domains, in which the replicas of a row are kept apart: values of the nodes' label
  # topology.kubernetes.io/zone, each with a StatefulSet of its own. `replicas` is the sum over all of them.
  zones: []
  # Without `zones`: node, where each node is a domain; or label, where the pod's own label
  # topology.kubernetes.io/zone says it, which Kubernetes sets from 1.35 on.
  zoneFrom: node
  volume:
    # The log may fill 80 % of it while the object store is away; then writes are refused. It can be raised if the
    # storage class allows expansion (see hooks.rollout).
    size: 20Gi
    # Only with `helm template`, which cannot look it up: the size at the first install, once `size` differs.
    initialSize: ""
    # Empty: the cluster's default.
    storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings:
    ingester:
      memory:
        # With batches on their way and the log's cache this stays below 2Gi. Raise both together.
        heads: 768MiB
  pod: {}

# Answers queries.
querier:
  # Both as for distributors.
  replicas: 2
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpuPercent: 70}
  # So much of what is asked for again stays on the node's disk (an emptyDir), and need not come from the object store a second
  # time, also after the container was started anew. "0": nothing.
  cache: 10Gi
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Merges what was flushed, and keeps the object store tidy: retention, orphans. One is enough for most, several work side by
# side; 0 stops it for a while without harm.
compactor:
  replicas: 1
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Evaluates rules and alerts. Of several, each evaluates a part of the groups, and takes over from others that fail.
ruler:
  replicas: 1
  # Prometheus rule groups by tenant:
  #   team-a:
  #     - name: requests
  #       rules: [{record: "job:requests:rate5m", expr: "sum by (job) (rate(requests_total[5m]))"}]
  rules: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  settings: {}
  pod: {}

# The pod of mode single. `objects`, `limits` and `ruler.rules` hold for it too.
single:
  volume:
    size: 20Gi
    initialSize: ""
    storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 4Gi}
  settings: {}
  pod: {}

# Of all pods; a service's own `pod` is merged over it.
pod:
  annotations: {}
  labels: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # Variables of the container, as in a pod.
  env: []
  # Existing Secrets, mounted as /secrets/NAME/KEY. For passwords of notifications, set ruler.pod.secrets.
  secrets: []

# Jobs that run during `helm upgrade`. Give it a --timeout that covers them.
hooks:
  # Before: `ouro drain` for the ingesters that are removed. With http.tlsSecret, that Secret also needs ca.crt.
  drain: true
  # With access.mode tokens: the entry of access.tokens to drain with. It needs admin: true.
  token: ""
  # Afterwards: `ouro rollout` enlarges volumes, and restarts ingesters with `zones` one by one. Its Role allows that
  # for the ingesters of this release only.
  rollout: true

serviceAccount:
  create: true
  # Empty: the release's name.
  name: ""
  # Workload identity: eks.amazonaws.com/role-arn, iam.gke.io/gcp-service-account …
  annotations: {}

# The two Services for users: NAME-push and NAME-query. With access.mode open, let only trusted clients reach them
# (networkPolicy.clients).
service:
  type: ClusterIP
  annotations: {}

# Which requests of browsers are taken (docs/http.md). Agents and Grafana's server are not affected.
http:
  # Names by which clients reach the services through a sidecar or another proxy within the pod, beside those of the
  # Services and of the Ingress, which are known.
  allowedHosts: []
  # Other origins whose web pages may send requests: https://grafana.example.org
  allowedOrigins: []
  # An existing Secret with tls.crt and tls.key for the names of both Services: all pods then serve HTTPS. An Ingress
  # needs its controller's annotation for HTTPS backends.
  tlsSecret: ""

# One host for both: pushes go to the distributors, queries to the queriers. Routes for operators, such as /config, /flush
# and /compactor, are left out. See above before it is opened. OTLP by gRPC
# passes only if the controller speaks HTTP/2 to the pods (Traefik: serversscheme h2c); OTLP by HTTP always does.
ingress:
  enabled: false
  className: ""
  host: ""
  # Empty: no TLS.
  tlsSecret: ""
  annotations: {}

networkPolicy:
  # Only members reach the port of members.
  enabled: false
  # Who may push, query and scrape, as the `from` of a NetworkPolicy; empty: everybody.
  clients: []

monitoring:
  # Needs the Prometheus operator.
  serviceMonitor:
    enabled: false
    interval: 30s
    # With access.mode tokens: the entry of access.tokens to scrape with. It needs the right read for the tenant ouro.
    token: ""
    # With http.tlsSecret: the tlsConfig of the endpoint, such as ca and serverName.
    tlsConfig: {}
    labels: {}
  # deploy/alerts/ouro.yaml.
  alerts:
    # As a PrometheusRule, for the operator.
    enabled: false
    # As a ConfigMap with a rule file.
    configMap: false
    labels: {}
  # deploy/dashboards/ouro.json, with the label that Grafana's sidecar looks for. One serves all releases.
  dashboards:
    configMap: false
    labels: {grafana_dashboard: "1"}
