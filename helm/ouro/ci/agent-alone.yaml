# A cluster that sends only its logs and StatsD to another one.
mode: agent
agent:
  address: https://ouro.example.org
  tokenSecret: ouro-token
  ca: {configMap: corporate-ca, key: root.pem}
  config:
    kubernetes: {cadvisor: false, pod_state: false, annotated_pods: false, monitors: false}
  statsd: {enabled: true, hostPort: true}
  hostNetwork: true
