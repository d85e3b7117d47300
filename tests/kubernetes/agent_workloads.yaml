# What the tenants of agent_story.py run.
apiVersion: v1
kind: ConfigMap
metadata: {namespace: pyladies, name: site}
data:
  metrics.txt: |
    # TYPE site_visits_total counter
    site_visits_total 17
---
apiVersion: apps/v1
kind: Deployment
metadata: {namespace: pyladies, name: site}
spec:
  selector: {matchLabels: {app: site}}
  template:
    metadata:
      labels: {app: site}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080", prometheus.io/path: /metrics.txt}
    spec:
      nodeName: node-2
      containers:
        - name: web
          image: busybox:1
          args: [sh, -c, "httpd -p 8080 -h /www; while :; do echo 'GET /events 200'; sleep 1; done"]
          ports: [{name: web, containerPort: 8080}]
          resources: {limits: {cpu: 100m, memory: 64Mi}}
          volumeMounts: [{name: www, mountPath: /www}]
      volumes: [{name: www, configMap: {name: site}}]
---
apiVersion: v1
kind: Service
metadata: {namespace: pyladies, name: site, labels: {app: site}}
spec:
  selector: {app: site}
  ports: [{name: web, port: 80, targetPort: web}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {namespace: pyladies, name: site}
spec:
  selector: {matchLabels: {app: site}}
  endpoints: [{port: web, path: /metrics.txt, relabelings: [{targetLabel: by, replacement: service-monitor}]}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {namespace: pyladies, name: site}
spec:
  selector: {matchLabels: {app: site}}
  podMetricsEndpoints: [{port: web, path: /metrics.txt, relabelings: [{targetLabel: by, replacement: pod-monitor}]}]
---
# Nothing listens at its port. It sends StatsD to its node's address.
apiVersion: v1
kind: Pod
metadata:
  namespace: pyladies
  name: worker
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8081"}
spec:
  nodeName: node-2
  containers:
    - name: worker
      image: bash:1
      args: [-c, "exec 3<> <(:); while :; do echo 'mails:1|c|#namespace:mallory' > /dev/udp/$NODE/8125; read -t 1 -u 3; done"]
      env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]
---
# Writes numbered lines until /state/stop exists.
apiVersion: v1
kind: Pod
metadata: {namespace: counting, name: counter}
spec:
  nodeName: node-2
  containers:
    - name: counter
      image: busybox:1
      args: [sh, -c, "n=0; until [ -e /state/stop ]; do n=$$((n+1)); echo $n; usleep 100000; done; echo end; sleep 3600"]
      volumeMounts: [{name: state, mountPath: /state}]
  volumes: [{name: state, emptyDir: {}}]
---
# Its namespace has the name of Ouro's own tenant.
apiVersion: v1
kind: Pod
metadata: {namespace: ouro, name: namesake}
spec:
  nodeName: node-1
  containers: [{name: namesake, image: "busybox:1", args: [sh, -c, "echo a line of the namesake; sleep 3600"]}]
---
# Logs the requests that it gets, and answers with labels that name another tenant.
apiVersion: v1
kind: ConfigMap
metadata: {namespace: mallory, name: exporter}
data:
  answer: |
    while read -r line && [ ${#line} -gt 1 ]; do echo "$line" > /proc/1/fd/1; done
    body='forged{namespace="pyladies",tenant="pyladies"} 1'
    printf 'HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s\n' $((${#body} + 1)) "$body"
---
apiVersion: v1
kind: Pod
metadata:
  namespace: mallory
  name: exporter
  labels: {app: exporter}
spec:
  nodeName: node-2
  containers:
    - name: exporter
      image: busybox:1
      args: [nc, -ll, -p, "8080", -e, /busybox, sh, /scripts/answer]
      ports: [{name: web, containerPort: 8080}]
      volumeMounts: [{name: scripts, mountPath: /scripts}]
  volumes: [{name: scripts, configMap: {name: exporter}}]
---
# One container of the forum runs. The other needs a key that the Secret lacks.
apiVersion: v1
kind: Secret
metadata: {namespace: broken, name: forum}
---
apiVersion: v1
kind: Pod
metadata: {namespace: broken, name: forum-0, labels: {app: forum}}
spec:
  nodeName: node-2
  containers:
    - {name: proxy, image: "busybox:1", args: [sh, -c, "echo waiting; sleep 3600"]}
    - name: web
      image: busybox:1
      env: [{name: DATABASE_URL, valueFrom: {secretKeyRef: {name: forum, key: DATABASE_URL}}}]
---
apiVersion: v1
kind: Service
metadata: {namespace: broken, name: forum}
spec:
  selector: {app: forum}
  ports: [{port: 80}]
---
apiVersion: v1
kind: Service
metadata: {namespace: broken, name: alias}
spec: {type: ExternalName, externalName: site.pyladies.svc.cluster.local, ports: [{port: 80}]}
---
# Fits no node.
apiVersion: v1
kind: Pod
metadata: {namespace: broken, name: giant}
spec:
  containers: [{name: giant, image: "busybox:1", resources: {requests: {cpu: "9000"}}}]
