# Settings of the service ouro-agent, which is off until `systemctl enable --now ouro-agent`.
# After a change: ouro agent --config /etc/ouro/agent.yaml --check && systemctl reload ouro-agent

address: http://127.0.0.1:3100
tenant: infra
# The service's copy of /etc/ouro/agent.token. Remove this line if the server needs no token.
token_file: /run/credentials/ouro-agent.service/token

journal: true
# Includes systemd's units, and the files *.prom in /var/lib/prometheus/node-exporter.
host_metrics: true

# The logs of containers. This needs Docker's socket, which is as powerful as root: run `systemctl edit ouro-agent`,
# and add SupplementaryGroups=docker under [Service].
# docker: true

# Files that the group adm can read.
# logs:
#   - job_name: nginx
#     static_configs: [{labels: {job: nginx, __path__: /var/log/nginx/*.log}}]

# metrics:
#   - job_name: shop
#     static_configs: [{targets: ["127.0.0.1:8000"]}]
