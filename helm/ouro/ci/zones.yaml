# Seven ingesters in three zones, five of which form the control group; certificates from an existing issuer.
objects:
  url: s3://logs
  options: {region: eu-central-1, role_arn: "arn:aws:iam::1:role/ouro", web_identity_token_file: /var/run/secrets/token}
serviceAccount: {annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::1:role/ouro"}}
tls: {certManager: {issuer: {name: corporate, kind: ClusterIssuer}}}
distributor: {compression: zstd}
ingester:
  replicas: 7
  control: 5
  zones: [eu-1a, eu-1b, "3"]
  volume: {size: 100Gi, storageClass: fast}
