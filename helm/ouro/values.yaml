# The values that most installations set. Other settings of a service go under its `settings`;
# `ouro run ROLE --print-settings` lists them.

# cluster: five services that scale independently, with mutual TLS and an object store.
# single: one pod with one volume. For trials, and for installations that tolerate short outages.
# agent: no server; only the agent, which sends to agent.address.
# An installed server keeps its mode.
mode: cluster

image:
  # Built from deploy/Dockerfile.
  repository: ouro
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Empty: derived from the release's name.
fullnameOverride: ""

cluster:
  # Members of clusters with different names refuse each other. It cannot change: the ids of ingesters derive from it.
  # Each release in a namespace needs its own.
  name: ouro

# The object store for segments and blocks.
objects:
  # s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. A cluster needs one; a single pod without one uses
  # its volume.
  url: ""
  # Options of the store, named as in the `object_store` crate. Examples:
  #   AWS with workload identity: region, role_arn,
  #     web_identity_token_file: /var/run/secrets/eks.amazonaws.com/serviceaccount/token
  #     (and the role in serviceAccount.annotations)
  #   an S3 server with path-style URLs: region, endpoint: https://s3.example.org, virtual_hosted_style_request: "false"
  #   the same without TLS, such as MinIO: endpoint: http://minio:9000, allow_http: "true"
  options: {}
  # An existing Secret with further options as its keys: access_key_id and secret_access_key, or AWS_ACCESS_KEY_ID and
  # AWS_SECRET_ACCESS_KEY. Other keys are refused. After a change, `helm upgrade` restarts the pods that use it.
  secret: ""
  # An additional certificate authority for the store: a ConfigMap or a Secret, and the key of the PEM file in it.
  ca:
    configMap: ""
    secret: ""
    key: ca.crt

# A CronJob that copies the installation to a second object store (docs/operating/backup.md).
backup:
  # The repository: s3://bucket/prefix, gs://… or az://…, one for each release. Empty: no backups.
  url: ""
  # For another server or account: an existing Secret whose key repository.yaml has `objects: {options: {…}}`.
  # Empty: the options and keys of `objects`.
  secret: ""
  # In the time zone of Kubernetes, usually UTC.
  schedule: "47 2 * * *"
  # Older backups are deleted, unless they may have rows that the server has lost.
  keep: 7
  # More flags for `ouro backup`: --allow-missing once you accept that the bucket has lost rows.
  flags: []
  # `ouro doctor` and an alert warn after this time without a backup, also if `url` is empty. 0s turns that off.
  maxAge: 48h
  # For the Jobs that back up and restore.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}

# A Job that restores from backup.url into `objects.url`, or into a new volume of a single pod without one. It runs before
# the install: helm template … --set restore.enabled=true --show-only templates/backup/restore.yaml
# (docs/operating/backup.md#restore-on-kubernetes).
restore:
  enabled: false
  # For `ouro restore`: --list, --check, --delete=ID, --id=ID for an older backup, or --allow-missing after damage.
  flags: []

# A Job that loads the installed server with the image's generator. Like the restore, it is no part of the release:
# helm template … --set loadtest.enabled=true --show-only templates/loadtest.yaml
# (docs/operating/kubernetes/operating.md#load-test).
loadtest:
  enabled: false
  # pypi, community, spike or soak. They write to the tenants load-0, load-1, … and noisy-0.
  profile: pypi
  # For `loadtest run`, such as --for=1h, --scale=0.1 or --slo=logs.p99<250ms.
  flags: [--for=10m]
  # With access.mode tokens: an existing Secret whose key `token` may read and write those tenants.
  tokenSecret: ""
  # With http.tlsSecret: its key with the certificate to trust.
  caKey: ca.crt
  resources:
    requests: {cpu: 500m, memory: 256Mi}
    limits: {memory: 1Gi}

# The limits of every tenant, such as retention: {logs: 30d} or ingestion_rate: 10MiB. An error names the limit that caused it.
limits:
  # The memory of one query. A pod of 2Gi has room for two such queries.
  query_memory: 512MiB
# Overrides for single tenants, such as team-a: {retention: {logs: 7d}}. Pods reload `limits` and `tenants` without a
# restart.
tenants: {}
# Named sets of limits for the tenants of a group: community: {retention: {logs: 48h}} …
limitTemplates: {}

# A Job that runs `ouro apply` after each install and upgrade (docs/operating/kubernetes/gitops.md#projects).
projects:
  # The text of each file by its name: NAME.yaml for a project, _NAME.yaml for a template or rules, and dashboards.
  files: {}
  # Instead of `files`: an existing ConfigMap with such keys.
  configMap: ""
  # Also removes what the files no longer declare, including whole projects.
  prune: false
  # The Job prunes only projects that were applied with this --repository.
  repository: helm
  # An existing Secret with the addresses of chats. A file's $CHAT_SHOP is its key CHAT_SHOP.
  envSecret: ""
  # For `ouro apply`: --dry-run, --take-over, --allow-similar-tenants or --allow-empty.
  flags: []

# Who may read and write which tenants (docs/operating/access.md).
access:
  # tokens: every request needs a token or a sign-in. open: whoever reaches the Services can act as any tenant.
  # Empty: tokens. An installation that is open must choose.
  mode: ""
  # Tokens from existing Secrets. Pods reload a changed Secret without a restart.
  #   alloy: {secret: ouro-alloy, key: token, all_tenants: true, rights: [write]}
  tokens: {}
  # An existing Secret whose key client_secret is the secret of Ouro at the identity provider.
  oidcSecret: ""
  # All other keys of the settings section `access`: oidc, groups, platform … public_url defaults to the Ingress.
  settings: {}

# An existing Secret whose key `keys` has the keys that encrypt the notification configurations of tenants
# (docs/guides/notifications.md#encryption). Keep a copy outside the cluster: the bucket and backups need it. Empty: no
# encryption. After a change, `helm upgrade` restarts the pods that use it.
encryptionSecret: ""

# The SMTP server for people who turn on "Tell me when something here breaks" (docs/guides/alerts.md#set-up-mail),
# and for the subscribers of status pages.
mail:
  # host:port. Empty: they can choose only chats and receivers.
  smarthost: ""
  from: ""
  user: ""
  # An existing Secret whose key `password` is the password of the user.
  passwordSecret: ""

# The certificates for mutual TLS between members. Members check the files every 30 s, so a renewal needs no restart.
tls:
  # certManager: cert-manager issues one for each service. hook: the chart does, and a CronJob renews them.
  # secret: you provide them. auto: certManager if the cluster has it at the first install, else hook.
  mode: auto
  # A certificate identifies a service by the DNS name ROLE.DOMAIN, or by the URI spiffe://CLUSTER/ROLE/anything, which
  # takes precedence. Empty: CLUSTER.NAMESPACE.ouro.internal, which differs between clusters that share an issuer.
  domain: ""
  certManager:
    # Without a name, the chart creates its own certificate authority. A public issuer (ACME) does not work, because
    # the names are not in the public DNS.
    issuer:
      name: ""
      kind: Issuer
      group: cert-manager.io
    # These two also apply to the mode hook.
    duration: 2160h
    renewBefore: 720h
  # In mode secret: for each service the name of a Secret with ca.crt, tls.crt and tls.key.
  secrets:
    distributor: ""
    ingester: ""
    querier: ""
    compactor: ""
    ruler: ""

# Receives pushes.
distributor:
  # null leaves the number to an autoscaler of your own.
  replicas: 2
  # A HorizontalPodAutoscaler in place of `replicas`. cpuPercent is relative to the requested CPU.
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpuPercent: 70}
  # snappy, zstd or auto. zstd halves the traffic and the journals for more CPU time. auto chooses it if the ingesters
  # are in several zones.
  compression: auto
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Keeps rows on volumes until they are flushed to the object store.
ingester:
  # May be raised, and lowered (see hooks.drain).
  replicas: 3
  # The number of replicas of each row. With 3, one ingester can be lost.
  replication: 3
  # The number of ingesters (1, 3 or 5) that form the control group and vote in it. Set this and `zones` before the first
  # install, and never change them: ingesters with another list of voters may form a second group with an empty
  # catalog. The chart refuses an upgrade that would change the list.
  control: 3
  # Values of the node label topology.kubernetes.io/zone. The replicas of a row are placed in different zones. Each zone
  # gets a StatefulSet, and `replicas` is the sum over all zones.
  zones: []
  # Used without `zones`. node: each node counts as a zone. label: the zone is the pod's label
  # topology.kubernetes.io/zone, which Kubernetes sets since 1.35. Before that, the ingesters have no zone.
  zoneFrom: node
  # A deleted ingester keeps running for up to this long while a shard would lose its majority without it.
  stopTimeout: 24h
  volume:
    # The journal may fill 80 % of it while the object store is down; then writes are refused. It can be raised if the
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
        # Leaves room within 2Gi for pushes in flight and the journal's cache. Raise it together with the memory limit.
        heads: 768MiB
  pod: {}

# Answers queries.
querier:
  # Both as for distributors.
  replicas: 2
  autoscaling: {enabled: false, minReplicas: 2, maxReplicas: 10, cpuPercent: 70}
  # The size of the disk cache (an emptyDir) for data of objects that is read repeatedly. It survives restarts of the
  # container. "0" disables it.
  cache: 10Gi
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Merges segments into blocks, applies retention, and removes unused objects. One replica is usually enough; several
# share the work. 0 pauses it safely.
compactor:
  replicas: 1
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 2Gi}
  settings: {}
  pod: {}

# Evaluates rules and alerts. Several replicas divide the rule groups, and take over those of a replica that fails.
ruler:
  # They run on different nodes, so that alerts continue when one is lost.
  replicas: 2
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

# The pod of mode single. `objects`, `limits` and `ruler.rules` apply to it too.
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

# Collects the logs and metrics of all pods, with each namespace as a tenant (docs/guides/agent-on-kubernetes.md).
agent:
  # A DaemonSet.
  enabled: false
  # The URL of another Ouro. Empty: the server of this release.
  address: ""
  # An existing Secret whose key `token` is the agent's token. The server of this release then accepts it for all tenants.
  # Empty: with access.mode tokens, the chart creates one.
  tokenSecret: ""
  # The certificate authority of the server: a ConfigMap or a Secret, and the key of the PEM file in it. Empty: this key of
  # http.tlsSecret, or else the public authorities.
  ca:
    configMap: ""
    secret: ""
    key: ca.crt
  # agent.yaml, merged over the keys that the chart sets. The mounts and rights of the pods follow what is on here.
  config:
    # The tenant of all that has no namespace, such as the agent's own metrics. A namespace of this name shares it.
    tenant: kube-system
    # Its parts logs, cadvisor, pod_state, cluster_state, events, annotated_pods and monitors are on; `false` turns one off.
    # `probes: true` also probes the Services and Ingresses of all namespaces.
    kubernetes: {}
  # A Promtail file and a prometheus.yml, as texts (--set-file). The chart replaces their URLs. Every node runs them, so
  # jobs whose targets belong to no node go under `central`.
  promtail: ""
  prometheus: ""
  # Replaces ${NAME} in all files by variables of pod.env. The DaemonSet always replaces ${NODE_NAME}.
  # Turn it on if Promtail ran with -config.expand-env, which also changes what backslashes mean in its file.
  expandEnv: false
  # Adds deploy/alerts/agent.yaml to the rules of config.tenant, if the agent sends to the server of this release.
  alerts: true
  # Receivers for applications, at the Service NAME-agent. hostPort also opens the ports on each node's address.
  statsd: {enabled: false, port: 8125, hostPort: false}
  otlp: {enabled: false, port: 4318, grpcPort: 4317, hostPort: false}
  # Runs the pods in the network of their nodes, for network plugins that hide the senders at a hostPort.
  hostNetwork: false
  # The queue and the positions are in NAMESPACE/NAME-agent below this folder of each node. Uninstalling leaves them there.
  statePath: /var/lib/ouro-agent
  # More folders of the node to read, mounted at the same path: /var/log/nginx, /var/lib/docker/containers …
  hostPaths: []
  # More rules for the ClusterRole, such as {nonResourceURLs: [/metrics], verbs: [get]} to scrape the API server.
  extraRules: []
  # Merged over that of the container, which has no capabilities. To read files that root does not own:
  # {capabilities: {add: [DAC_READ_SEARCH]}}
  securityContext: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {cpu: 500m, memory: 512Mi}
  # Has the keys of `pod` below, which does not apply to the agent.
  pod:
    tolerations: [{operator: Exists}]
  # A Deployment with one replica, for buckets and for targets that belong to no node.
  central:
    enabled: false
    # Its agent.yaml. It inherits tenant, labels, tenants and global from agent.config. The parts of `kubernetes` are off.
    config: {}
    promtail: ""
    prometheus: ""
    extraRules: []
    # Workload identity for buckets.
    serviceAccountAnnotations: {}
    # For the queue, and the list of a bucket's finished files. Uninstalling deletes the claim.
    volume:
      size: 8Gi
      storageClass: ""
    resources:
      requests: {cpu: 100m, memory: 128Mi}
      limits: {cpu: 500m, memory: 512Mi}
    pod: {}

# Applies to all pods of the server. A service's own `pod` is merged over it.
pod:
  annotations: {}
  labels: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # Environment variables, in the format of a pod's container.
  env: []
  # Existing Secrets, mounted as /secrets/NAME/KEY. For passwords of notifications, set ruler.pod.secrets.
  secrets: []

# Jobs that run during an install, upgrade, rollback and uninstall (docs/operating/kubernetes/changes.md). Give Helm a --timeout
# that covers them.
hooks:
  # Before: refuses settings with which a pod would not start, missing Secrets, and `objects` that lead to another bucket.
  check: true
  # Before: `ouro drain` for the ingesters that are removed.
  drain: true
  # An entry of access.tokens with admin: true, to drain and flush with. Empty: the Secret NAME-hooks, which a hook creates.
  token: ""
  # Afterwards: `ouro rollout` enlarges volumes, and restarts ingesters one by one. Without it, Kubernetes restarts
  # those without `zones`, even while another one is down, and the supervisor restarts the others only on request.
  rollout: true
  # For the hooks' pods, for example to keep a sidecar out. They also get pod.nodeSelector and pod.tolerations.
  pod:
    annotations: {}
    labels: {}

# A small pod that looks after the ingesters when no hook runs (docs/operating/kubernetes/changes.md#the-supervisor). It gets hooks.pod.
supervisor:
  enabled: true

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

# Which requests of browsers are accepted (docs/operating/http.md). Agents and Grafana's server are not affected.
http:
  # Host names that clients use through a sidecar or another proxy within the pod. The names of the Services, the
  # Ingress and the HTTPRoute are always allowed.
  allowedHosts: []
  # Other origins whose web pages may send requests: https://grafana.example.org
  allowedOrigins: []
  # An existing Secret with tls.crt and tls.key for the names of both Services: all pods then serve HTTPS. An Ingress
  # needs its controller's annotation for HTTPS backends.
  tlsSecret: ""

# One host that sends pushes to the distributors and queries to the queriers. Routes for operators, such as /config, /flush
# and /compactor, are left out. OTLP over gRPC works only if the controller uses HTTP/2 to the pods (Traefik:
# serversscheme h2c); OTLP over HTTP always works.
ingress:
  enabled: false
  className: ""
  host: ""
  # Empty: no TLS.
  tlsSecret: ""
  # Merged over the chart's own: a proxy-body-size for ingress-nginx that fits limits.max_push_body.
  annotations: {}

# The same paths as an HTTPRoute of the Gateway API.
httpRoute:
  enabled: false
  # Such as [{name: public, namespace: gateways, sectionName: https}].
  parentRefs: []
  host: ""
  # That of the Gateway's listener, for links and sign-ins.
  scheme: https
  # The time limit of a request, such as 5m. Empty: the Gateway's own, which may end long queries after 15 s.
  timeout: ""
  annotations: {}

networkPolicy:
  # Restricts the port for members to the pods of this release.
  enabled: false
  # Who may push, query and scrape, as the `from` of a NetworkPolicy; empty: everybody.
  clients: []

monitoring:
  # Ouro watches itself, and needs no Prometheus for that (docs/operating/kubernetes/operating.md#monitoring).
  self:
    # All pods store their metrics, logs and spans in the tenant ouro.
    enabled: true
    # The rulers evaluate deploy/alerts/ouro.yaml on them.
    alerts: true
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
