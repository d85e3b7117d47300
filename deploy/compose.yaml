# A cluster of three zones on one machine, to try what a cluster does: three ingesters, one of each other service.
#
#   deploy/package image && docker load < target/packages/ouro-*-image.tar
#   docker compose -f deploy/compose.yaml up
#
# Push to http://127.0.0.1:3100, query http://127.0.0.1:3101, and look at http://127.0.0.1:3101/ring while you stop and
# start an ingester. All members share one volume: their certificates, the folder that stands for a bucket, and the
# folder of each ingester are in it. The settings are in deploy/compose, what differs between members stands here.
version: "3.8"

x-issue: &issue
  image: ouro:${OURO_VERSION:-0.4.0}
  # Until the authority is there.
  restart: on-failure
  depends_on: [authority]
  volumes: ["ouro:/data"]

x-member: &member
  image: ouro:${OURO_VERSION:-0.4.0}
  # Until its certificate is there.
  restart: on-failure
  stop_grace_period: 60s
  volumes: ["ouro:/data", "./compose:/etc/ouro:ro"]

services:
  # Says, from the second start on, that there is one; that is as it should be.
  authority:
    image: ouro:${OURO_VERSION:-0.4.0}
    command: [certs, init, --dir, /data/certs, --cluster, ouro]
    volumes: ["ouro:/data"]
  # New ones at each start, good for 90 days.
  certificate-ingester-0: {<<: *issue, command: [certs, issue, ingester, ingester-0, --dir, /data/certs]}
  certificate-ingester-1: {<<: *issue, command: [certs, issue, ingester, ingester-1, --dir, /data/certs]}
  certificate-ingester-2: {<<: *issue, command: [certs, issue, ingester, ingester-2, --dir, /data/certs]}
  certificate-distributor: {<<: *issue, command: [certs, issue, distributor, distributor, --dir, /data/certs]}
  certificate-querier: {<<: *issue, command: [certs, issue, querier, querier, --dir, /data/certs]}
  certificate-compactor: {<<: *issue, command: [certs, issue, compactor, compactor, --dir, /data/certs]}
  certificate-ruler: {<<: *issue, command: [certs, issue, ruler, ruler, --dir, /data/certs]}

  ingester-0:
    <<: *member
    command: [run, ingester, --config, /etc/ouro/ingester.yaml]
    environment:
      OURO_DATA: /data/ingester-0
      OURO_CLUSTER__MEMBER: ingester-0
      OURO_CLUSTER__ADVERTISE: "ingester-0:4100"
      OURO_CLUSTER__ZONE: a
      OURO_TLS__CERTIFICATE: /data/certs/ingester-0.crt
      OURO_TLS__KEY: /data/certs/ingester-0.key
  ingester-1:
    <<: *member
    command: [run, ingester, --config, /etc/ouro/ingester.yaml]
    environment:
      OURO_DATA: /data/ingester-1
      OURO_CLUSTER__MEMBER: ingester-1
      OURO_CLUSTER__ADVERTISE: "ingester-1:4100"
      OURO_CLUSTER__ZONE: b
      OURO_TLS__CERTIFICATE: /data/certs/ingester-1.crt
      OURO_TLS__KEY: /data/certs/ingester-1.key
  ingester-2:
    <<: *member
    command: [run, ingester, --config, /etc/ouro/ingester.yaml]
    environment:
      OURO_DATA: /data/ingester-2
      OURO_CLUSTER__MEMBER: ingester-2
      OURO_CLUSTER__ADVERTISE: "ingester-2:4100"
      OURO_CLUSTER__ZONE: c
      OURO_TLS__CERTIFICATE: /data/certs/ingester-2.crt
      OURO_TLS__KEY: /data/certs/ingester-2.key
  distributor:
    <<: *member
    command: [run, distributor, --config, /etc/ouro/distributor.yaml]
    ports: ["127.0.0.1:3100:3100"]
    environment:
      OURO_CLUSTER__MEMBER: distributor
      OURO_CLUSTER__ADVERTISE: "distributor:4100"
      OURO_CLUSTER__ZONE: a
      OURO_TLS__CERTIFICATE: /data/certs/distributor.crt
      OURO_TLS__KEY: /data/certs/distributor.key
  querier:
    <<: *member
    command: [run, querier, --config, /etc/ouro/querier.yaml]
    ports: ["127.0.0.1:3101:3100"]
    environment:
      OURO_CLUSTER__MEMBER: querier
      OURO_CLUSTER__ADVERTISE: "querier:4100"
      OURO_CLUSTER__ZONE: b
      OURO_TLS__CERTIFICATE: /data/certs/querier.crt
      OURO_TLS__KEY: /data/certs/querier.key
  compactor:
    <<: *member
    command: [run, compactor, --config, /etc/ouro/compactor.yaml]
    environment:
      OURO_DATA: /data/compactor
      OURO_CLUSTER__MEMBER: compactor
      OURO_CLUSTER__ADVERTISE: "compactor:4100"
      OURO_CLUSTER__ZONE: c
      OURO_TLS__CERTIFICATE: /data/certs/compactor.crt
      OURO_TLS__KEY: /data/certs/compactor.key
  ruler:
    <<: *member
    command: [run, ruler, --config, /etc/ouro/ruler.yaml]
    environment:
      OURO_CLUSTER__MEMBER: ruler
      OURO_CLUSTER__ADVERTISE: "ruler:4100"
      OURO_CLUSTER__ZONE: a
      OURO_TLS__CERTIFICATE: /data/certs/ruler.crt
      OURO_TLS__KEY: /data/certs/ruler.key

volumes:
  ouro:
