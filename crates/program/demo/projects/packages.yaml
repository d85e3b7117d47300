template: _project.yaml
# The demo adds this file: deploy/rules/pypi-downloads.yaml with its own selector.
log_rules: [_downloads.yaml]
services:
  package-index:
    requests: {source: metric, metric: http_server_request_duration_seconds, applications: [package-index]}
    probe: {targets: ["https://package-index.example.org/"]}
    resources: {tenant: platform, namespaces: [package-index]}
