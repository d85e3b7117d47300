# One pod, nothing else; limits of a single tenant by its own settings.
mode: single
single:
  settings: {tenants: {team-a: {shards: 2}}, observe: {enabled: false}}
backup: {url: s3://backups/ouro, secret: backup-store}
ruler:
  rules: {team-a: [{name: up, rules: [{record: "job:up:sum", expr: "sum by (job) (up)"}]}]}
networkPolicy: {enabled: true}
ingress: {enabled: true, host: ouro.example.org}
monitoring: {serviceMonitor: {enabled: true}}
access: {mode: tokens, settings: {public_metrics: true}}
