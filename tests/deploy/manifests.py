"""Checks the rendered manifests of the chart: their schemas, and that everything they refer to exists."""

import functools
import json

import kubernetes_validate.utils
import yaml

from tests.real.harness import Failed

# The oldest Kubernetes that Chart.yaml allows, and the newest that `kubernetes_validate` knows.
KUBERNETES = ["1.30", kubernetes_validate.latest_version()]
# API groups of other programs, whose schemas are not available here.
FOREIGN = ("cert-manager.io/", "monitoring.coreos.com/", "gateway.networking.k8s.io/")
# The package would parse megabytes of schemas for each manifest.
kubernetes_validate.utils.schema_contents = functools.cache(kubernetes_validate.utils.schema_contents)


def valid(documents):
    """Checks manifests against the schemas of Kubernetes. Returns how many were checked."""
    own = [document for document in documents if not document["apiVersion"].startswith(FOREIGN)]
    for document in own:
        validate_once(json.dumps(document))
    return len(own)


@functools.cache
def validate_once(text):
    """Many manifests are the same with all values, and a validation is slow."""
    document = json.loads(text)
    for version in KUBERNETES:
        try:
            kubernetes_validate.validate(document, version, strict=True)
        except (kubernetes_validate.ValidationError, kubernetes_validate.SchemaNotFoundError) as error:
            place = ".".join(map(str, getattr(error, "path", [])))
            raise Failed(f"{title(document)} by Kubernetes {version}: {place}: {error.message}") from error


def is_of_hook(document):
    return document["metadata"]["labels"]["app.kubernetes.io/component"] == "hook"


def title(document):
    return f"{document['kind']} {document['metadata']['name']}"


def of(documents, *kinds):
    return [document for document in documents if document["kind"] in kinds]


def pods(documents):
    """Yields (workload, labels of its pods, spec of its pods)."""
    for workload in of(documents, "Deployment", "StatefulSet"):
        template = workload["spec"]["template"]
        yield workload, template["metadata"]["labels"], template["spec"]


def sources(spec):
    """Returns the sources of the projected volume, which has all files of a pod."""
    [volume] = [volume for volume in spec["volumes"] if "projected" in volume]
    return volume["projected"]["sources"]


def fits(selector, labels):
    return selector.items() <= labels.items()


class Names:
    """The objects that manifests may refer to: those of the chart and its hooks, and existing ones that are named in its values."""

    def __init__(self, documents, values, written):
        """`written` has the titles of the objects that hooks create."""
        self.keys = {title(d): set(d["data"]) for d in of(documents, "ConfigMap", "Secret")}
        self.keys |= {title(d): set() for d in of(documents, "ServiceAccount", "Service")}
        self.keys |= {name: {"ouro.yaml", "token", "ca.crt", "tls.crt", "tls.key"} for name in written}
        issued = [d["spec"]["secretName"] for d in of(documents, "Certificate")]
        given, ca = values["tls"]["secrets"].values(), values["objects"]["ca"]
        self.keys |= {f"Secret {name}": {"ca.crt", "tls.crt", "tls.key"} for name in [*issued, *given, values["http"]["tlsSecret"]]}
        self.keys |= {f"Secret {token['secret']}": {token["key"]} for token in values["access"]["tokens"].values()}
        self.keys[f"Secret {values['access']['oidcSecret']}"] = {"client_secret"}
        self.keys[f"Secret {values['encryptionSecret']}"] = {"keys"}
        self.keys[f"Secret {values['mail']['passwordSecret']}"] = {"password"}
        self.keys |= {f"Secret {ca['secret']}": {ca["key"]}, f"ConfigMap {ca['configMap']}": {ca["key"]}}
        self.keys[f"Secret {values['objects']['secret']}"] = set()
        self.keys[f"ServiceAccount {values['serviceAccount']['name']}"] = set()

    def need(self, where, kind, name, keys=()):
        found = self.keys.get(f"{kind} {name}")
        if not name or found is None or not set(keys) <= found:
            raise Failed(f"{where} refers to {kind} {name!r} with the keys {[*keys]}; it has {found}")


def workloads(documents, names):
    """Checks that all objects exist that pods refer to, and that workloads select their own pods."""
    for workload, labels, spec in pods(documents):
        where, [container] = title(workload), spec["containers"]
        names.need(where, "ServiceAccount", spec["serviceAccountName"])
        for source in sources(spec):
            (kind, source), = source.items()
            kind = {"configMap": "ConfigMap", "secret": "Secret"}[kind]
            names.need(where, kind, source["name"], [item["key"] for item in source["items"]])
        for source in container.get("envFrom", []):
            names.need(where, "Secret", source["secretRef"]["name"])
        ports = {port["name"] for port in container["ports"]}
        probed = {container["startupProbe"]["tcpSocket"]["port"], container["readinessProbe"]["httpGet"]["port"]}
        expect(where, probed <= ports, f"probes the ports {probed}, but has {ports}")
        volumes = {volume["name"] for volume in spec["volumes"]}
        volumes |= {claim["metadata"]["name"] for claim in workload["spec"].get("volumeClaimTemplates", [])}
        expect(where, {mount["name"] for mount in container["volumeMounts"]} == volumes, f"must mount exactly {volumes}")
        expect(where, fits(workload["spec"]["selector"]["matchLabels"], labels), "does not select its own pods")
        for spread in spec.get("topologySpreadConstraints", []):
            expect(where, fits(spread["labelSelector"]["matchLabels"], labels), "spreads others than its own pods")
        if workload["kind"] == "StatefulSet":
            names.need(where, "Service", workload["spec"]["serviceName"])


def others(documents, names):
    """Checks that titles are unique, and that everything that refers to pods, Services or issuers finds some."""
    titles = [title(document) for document in documents]
    expect("the chart", len(titles) == len(set(titles)), f"has two manifests of the same name: {sorted(titles)}")
    for service in of(documents, "Service"):
        chosen = [spec for _, labels, spec in pods(documents) if fits(service["spec"]["selector"], labels)]
        expect(title(service), chosen, "selects no pods")
        for port in service["spec"]["ports"]:
            served = all(port["targetPort"] in {p["name"] for p in spec["containers"][0]["ports"]} for spec in chosen)
            expect(title(service), served, f"uses the port {port['targetPort']}, which some of its pods do not have")
    for selecting in of(documents, "PodDisruptionBudget", "NetworkPolicy"):
        selector = selecting["spec"].get("selector") or selecting["spec"]["podSelector"]
        chosen = [1 for _, labels, _ in pods(documents) if fits(selector["matchLabels"], labels)]
        expect(title(selecting), chosen, "selects no pods")
    for monitor in of(documents, "ServiceMonitor"):
        selector = monitor["spec"]["selector"]["matchLabels"]
        chosen = [s for s in of(documents, "Service") if fits(selector, s["metadata"]["labels"])]
        expect(title(monitor), len(chosen) == 1, f"selects {len(chosen)} Services")
    for ingress in of(documents, "Ingress"):
        for path in ingress["spec"]["rules"][0]["http"]["paths"]:
            names.need(title(ingress), "Service", path["backend"]["service"]["name"])
    scaled = {scaler["spec"]["scaleTargetRef"]["name"] for scaler in of(documents, "HorizontalPodAutoscaler")}
    unsized = {d["metadata"]["name"] for d in of(documents, "Deployment") if "replicas" not in d["spec"]}
    expect("the chart", scaled == unsized, f"has autoscalers for {scaled}, and no replicas for {unsized}")
    issuers = {d["metadata"]["name"] for d in of(documents, "Issuer")}
    for certificate in of(documents, "Certificate"):
        issuer = certificate["spec"]["issuerRef"]
        there = issuer["kind"] == "ClusterIssuer" or issuer["name"] in issuers
        expect(title(certificate), there, f"has the issuer {issuer['name']}, but the chart has only {issuers}")


def expect(where, holds, complaint):
    if not holds:
        raise Failed(f"{where} {complaint}")


def control(documents):
    """Checks that the first members of the control group are ingesters, in as many zones as possible."""
    names = {}
    for workload in of(documents, "StatefulSet"):
        for n in range(workload["spec"]["replicas"]):
            names[f"{workload['metadata']['name']}-{n}"] = workload["metadata"]["name"]
    [settings] = [d for d in of(documents, "ConfigMap") if d["metadata"]["name"].endswith("-ingester")]
    first = yaml.safe_load(settings["data"]["ouro.yaml"])["ingester"]["placement"]["control"]
    expect("the control group", set(first) <= set(names), f"starts with {first}, but the ingesters are {list(names)}")
    zones, sets = {names[name] for name in first}, set(names.values())
    expect("the control group", len(zones) == min(len(first), len(sets)), f"starts in the zones {zones} of {sets}")


def rolls(documents):
    """Checks that upgrades replace pods one by one and never run fewer than configured. Compactors may pause."""
    for workload in of(documents, "Deployment"):
        if workload["metadata"]["labels"]["app.kubernetes.io/component"] == "compactor":
            continue
        strategy = workload["spec"]["strategy"]
        gap = strategy.get("rollingUpdate", {}).get("maxUnavailable")
        expect(title(workload), strategy["type"] == "RollingUpdate" and gap == 0, f"is upgraded by {strategy}")
