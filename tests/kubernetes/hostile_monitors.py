"""Monitors by which the tenant `mallory` tries to write to `pyladies`, to read its metrics, and to get the agent's tokens."""

from tests.kubernetes.release import Json

OTHER_TENANT = [{"targetLabel": name, "replacement": "pyladies"} for name in ("__tenant_id__", "__meta_kubernetes_namespace", "namespace")]
OTHER_TARGET = [
    {"targetLabel": "__address__", "replacement": "site.pyladies.svc:80"},
    {"targetLabel": "__metrics_path__", "replacement": "/metrics.txt"},
]
# The endpoints by the names of their monitors. Each has its name as its path.
ENDPOINTS: dict[str, Json] = {
    "honored-labels": {"honorLabels": True},
    "relabeled-target": {"relabelings": OTHER_TENANT},
    "relabeled-series": {"metricRelabelings": OTHER_TENANT},
    "other-address": {"relabelings": OTHER_TARGET},
    "account-token": {"bearerTokenFile": "/var/run/secrets/kubernetes.io/serviceaccount/token"},
    "push-token": {"bearerTokenFile": "/etc/ouro/token"},
}


def monitor(kind: str, name: str, spec: Json) -> Json:
    return {"apiVersion": "monitoring.coreos.com/v1", "kind": kind, "metadata": {"namespace": "mallory", "name": name}, "spec": spec}


def hostile_objects() -> list[Json]:
    own = {"app": "exporter"}
    metadata = {"namespace": "mallory", "name": "exporter", "labels": own}
    ports = [{"name": "web", "port": 8080}]
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"selector": own, "ports": ports}}
    of_others = {"namespaceSelector": {"any": True}, "selector": {"matchLabels": {"app": "site"}}}
    objects = [service, monitor("PodMonitor", "of-others", of_others | {"podMetricsEndpoints": [{"port": "web", "path": "/metrics.txt"}]})]
    for name, endpoint in ENDPOINTS.items():
        spec = {"selector": {"matchLabels": own}, "endpoints": [{"port": "web", "path": f"/{name}"} | endpoint]}
        objects.append(monitor("ServiceMonitor", name, spec))
    return objects
