# Settings of the service; `ouro --config /etc/ouro/ouro.yaml --print-settings` shows them all with what holds now.
# Data is in /var/lib/ouro. After a change: systemctl restart ouro

listen: 127.0.0.1:3100

# Every request needs a token or a sign-in. The first one: sudo ouro login --data /var/lib/ouro
access:
  mode: tokens

# How long rows are kept; without it for ever.
# limits:
#   retention: {logs: 30d, metrics: 365d, traces: 30d}
