# A FastAPI site, the agent and Ouro. The last two stand for Promtail, Prometheus, Loki and Grafana.
#
#   deploy/package && docker load < target/packages/ouro-*-image.tar
#   docker compose -f deploy/demo/compose.yaml up --detach
#
# Open http://127.0.0.1:3100/ui/?tenant=demo. Then break the site, and click its red tile:
#
#   RELEASE=42 SITE_SETTINGS=DEBUG=1 docker compose -f deploy/demo/compose.yaml up --detach
version: "3.8"

services:
  site:
    build: .
    ports: ["127.0.0.1:8000:8000"]
    environment: ["${SITE_SETTINGS:-DATABASE_URL=file::memory:}"]
    labels: {demo.application: meetup-site, demo.release: "${RELEASE:-41}"}
    # The site's only visitor, unless you open http://127.0.0.1:8000/events.
    healthcheck:
      test: [CMD, python, -c, "import urllib.request; urllib.request.urlopen('http://127.0.0.1:8000/events')"]
      interval: 2s

  agent:
    image: ouro:${OURO_VERSION:-0.4.0}
    command: [agent, --config, /etc/ouro/agent.yaml, --data, /data]
    # Docker's socket belongs to root.
    user: "0"
    read_only: true
    volumes:
      - ./agent.yaml:/etc/ouro/agent.yaml:ro
      - /var/run/docker.sock:/var/run/docker.sock:ro
      - agent:/data

  ouro:
    image: ouro:${OURO_VERSION:-0.4.0}
    command: [--listen, "0.0.0.0:3100", --access, open, --data, /data]
    # Access is open, so only this machine may reach it.
    ports: ["127.0.0.1:3100:3100"]
    volumes: ["ouro:/data"]

volumes:
  agent:
  ouro:
