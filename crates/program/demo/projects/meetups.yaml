template: _project.yaml
rules: [_alerts.yaml]
# The report leaves out the calls to `accounts`, which is no service. Only the metric reaches back through last month.
services:
  meetup-site:
    requests: {source: metric, metric: http_server_request_duration_seconds, applications: [meetup-site]}
    probe: {targets: ["https://meetup-site.example.org/events"]}
    resources: {tenant: platform, namespaces: [meetup-site]}
  conference-site:
    requests: {source: metric, metric: http_server_request_duration_seconds, applications: [conference-site]}
    probe: {targets: ["https://conference-site.example.org/"]}
    resources: {tenant: platform, namespaces: [conference-site]}
