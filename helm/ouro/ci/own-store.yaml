# An S3 server with path-style URLs and its own certificate authority; zones from the pods' label.
objects:
  url: s3://ouro
  options: {endpoint: "https://rustfs.storage.svc:9000", virtual_hosted_style_request: "false"}
  secret: rustfs-keys
  ca: {configMap: rustfs-ca, key: root.pem}
backup: {url: s3://backups/ouro}
ingester: {zoneFrom: label, stopTimeout: 1h30m}
hooks: {check: false, rollout: false}
