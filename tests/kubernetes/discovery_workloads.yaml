# What discovery_story.py discovers.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: web}
spec:
  serviceName: peers
  replicas: 2
  podManagementPolicy: Parallel
  selector: {matchLabels: {app.kubernetes.io/name: web}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: web, empty: ""}
      annotations: {prometheus.io/scrape: "true", note: "größer \"als\" {}"}
    spec:
      terminationGracePeriodSeconds: 1
      initContainers:
        - {name: prepare, image: "busybox:1", args: ["true"]}
      containers:
        - name: web
          image: busybox:1
          args: [sleep, "3600"]
          ports: [{name: http, containerPort: 8080}, {name: admin, containerPort: 8081}]
          resources: {requests: {cpu: 1m, memory: 0.5Mi}}
        - {name: sidecar, image: "busybox:1", args: [sleep, "3600"]}
---
# It never becomes ready.
apiVersion: v1
kind: Pod
metadata: {name: unready, labels: {app.kubernetes.io/name: web}}
spec:
  nodeName: node-2
  terminationGracePeriodSeconds: 1
  containers:
    - name: web
      image: busybox:1
      args: [sleep, "3600"]
      ports: [{name: http, containerPort: 8080}]
      readinessProbe: {initialDelaySeconds: 3600, tcpSocket: {port: 8080}}
---
apiVersion: v1
kind: Service
metadata: {name: web, labels: {team: shop}, annotations: {prometheus.io/port: "8080"}}
spec:
  selector: {app.kubernetes.io/name: web}
  ports: [{name: http, port: 80, targetPort: http, appProtocol: http}]
---
apiVersion: v1
kind: Service
metadata: {name: peers}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: web}
  ports: [{port: 7000, protocol: UDP}]
---
apiVersion: v1
kind: Service
metadata: {name: database}
spec: {type: ExternalName, externalName: database.test, ports: [{port: 5432}]}
---
# Its endpoint names no node, and has the address of node-1.
apiVersion: v1
kind: Service
metadata: {name: machine}
spec: {ports: [{port: 9100}]}
---
apiVersion: v1
kind: Endpoints
metadata: {name: machine}
subsets: [{addresses: [{ip: 10.244.0.11}], ports: [{port: 9100}]}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  ingressClassName: traefik
  tls: [{hosts: ["*.shop.test"]}]
  rules:
    - host: www.shop.test
      http:
        paths:
          - {path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
    - host: shop.test
