apiVersion: v2
name: ouro
description: A multi-tenant store for logs, metrics and traces that speaks the APIs of Loki, Prometheus and Tempo
type: application
version: 0.4.0
appVersion: 0.4.0
# preStop.sleep, which an image without a shell needs, is there from 1.30 on.
kubeVersion: ">=1.30.0-0"
