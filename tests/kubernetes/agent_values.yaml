# Added to the profile `small`, which requires tokens.
http: {tlsSecret: ouro-https}
agent:
  enabled: true
  statsd: {enabled: true, hostPort: true}
  otlp: {enabled: true, hostPort: true}
  config:
    global: {scrape_interval: 5s}
    kubernetes:
      # The kubelets of the test cluster sign their own certificates.
      cadvisor: {tls_config: {insecure_skip_verify: true}}
      probes: {namespaces: [pyladies, broken], interval: 5s}
  central:
    enabled: true
    prometheus: |
      scrape_configs:
        - job_name: services
          metrics_path: /metrics.txt
          kubernetes_sd_configs: [{role: service, namespaces: {names: [pyladies]}}]
          relabel_configs:
            # The group must not be taken for a variable.
            - {source_labels: [__meta_kubernetes_service_name], regex: "(?P<name>.+)", replacement: "${name}", target_label: service}
