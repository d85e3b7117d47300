"""Scenes that install or uninstall a release."""


from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.commands import run, wait_for
from tests.kubernetes.object_store import start_minio, store_values
from tests.kubernetes.release import kubectl
from tests.kubernetes.stage import Stage
from tests.real.harness import ROOT

ROLES = ["distributor", "ingester", "querier", "compactor", "ruler"]


def reinstall(stage: Stage) -> None:
    """`helm uninstall`, deleted claims, and a new install. The lines and the writer's token are still there."""
    release = stage.shared_release()
    release.helm("uninstall", "ouro")
    wait_for("all pods to end", lambda: not release.pods())
    release.kubectl("delete persistentvolumeclaims --all --timeout=5m")
    release.install()
    release.verify("the new install")
    release.replace_pods("ouro-ingester-0")
    release.verify("a restart")


def deleted_namespace(stage: Stage) -> None:
    """`kubectl delete namespace` ends, and a new install continues from the bucket."""
    release = stage.shared_release()
    # With pods that have a long grace period, Kubernetes may wait for its next look at all namespaces.
    kubectl(f"delete namespace {release.namespace} --timeout=8m")
    release.check("the namespace is gone", True)
    release.create_namespace()
    release.install()
    release.verify("the new install")


def check_advice(release: ClusterRelease, advice: str) -> None:
    """Installs a release that cannot work. Helm says what to set, and so do the ingesters if it goes on. An uninstall ends."""
    outcome = release.try_helm("install", *release.chart_arguments())
    release.check(f"Helm prints {advice}", advice in outcome.stdout, outcome.stdout)
    if outcome.returncode == 0:
        wait_for(f"an ingester to log {advice}", lambda: advice in release.logs("ingester"))
    release.helm("uninstall", "ouro", "--wait", "--timeout=3m")
    wait_for("all pods to end", lambda: not release.pods())
    release.check("an uninstall removes all pods", True)


def plain_http_store(stage: Stage) -> None:
    """An http:// endpoint without allow_http: the error names that option."""
    release = stage.new_release()
    del release.values["objects"]["options"]["allow_http"]
    check_advice(release, "allow_http")


def self_signed_store(stage: Stage) -> None:
    """The store's certificate is an authority, as `openssl req -x509` makes it, and objects.ca names it."""
    release = stage.new_release()
    certificate = release.folder / "public.crt"
    new_key = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=minio".split()
    extensions = ["-addext", f"subjectAltName=IP:{stage.host}", "-addext", "basicConstraints=critical,CA:TRUE"]
    run(*new_key, *extensions, "-keyout", release.folder / "private.key", "-out", certificate)
    endpoint = start_minio(stage.story, stage.host, certificates=release.folder)
    release.kubectl("create configmap minio-ca", f"--from-file=ca.crt={certificate}")
    release.values["objects"] = store_values(endpoint, release.namespace) | {"ca": {"configMap": "minio-ca"}}
    release.install()
    release.start_writer()
    release.ouro("flush")
    release.verify("a flush")


def unready_pods(stage: Stage) -> None:
    """While no ingester can start, no pod prints that it is ready."""
    release = stage.new_release()
    release.helm("install", *release.chart_arguments("ingester.pod.nodeSelector.disk=none"))

    def has_failed_probes() -> bool:
        events = release.objects("events", "--field-selector=reason=Unhealthy")
        probed = {event["involvedObject"]["name"] for event in events if "503" in event["message"]}
        return bool(probed) and probed >= release.pods().keys() - release.pods("ingester").keys()

    wait_for("the other pods to answer their probes", has_failed_probes)
    for role in sorted(set(ROLES) - {"ingester"}):
        logs = release.logs(role)
        release.check(f"no {role} prints that it is ready", logs and "is ready" not in logs, logs)
    release.upgrade()
    wait_for("every role to print that it is ready", lambda: all("is ready" in release.logs(role) for role in ROLES))
    release.sign_in()
    release.start_writer()


def zone_from_label(stage: Stage) -> None:
    """`zoneFrom: label` on a Kubernetes that does not set that label."""
    release = stage.new_release()
    release.install("ingester.zoneFrom=label")
    release.start_writer()
    release.wait_for_replicas(3)


def zones(stage: Stage) -> None:
    """With a StatefulSet for each zone: scaling from 3 to 6 together with a restart, and its rollback."""
    release = stage.new_release()
    release.values["ingester"] = {"zones": ["zone-1", "zone-2", "zone-3"]}
    release.install()
    release.start_writer()
    pods = release.pod_ids("ingester")
    release.upgrade("ingester.replicas=6", "ingester.pod.annotations.upgraded=yes")
    release.wait_for_pods(6, replacing=pods)
    release.wait_for_replicas(6)
    release.verify("the upgrade")
    pods = release.pod_ids("ingester")
    release.helm("rollback", "ouro", "--wait")
    release.wait_for_pods(3, replacing=pods)
    release.verify("the rollback")


def install_previous_release(release: ClusterRelease, commit: str) -> None:
    """Early charts need cert-manager or given certificates."""
    archive = release.folder / "chart.tar"
    # The chart has links to files in deploy.
    run("git", "-C", ROOT, "archive", f"--output={archive}", commit, "helm/ouro", "deploy")
    run("tar", "--extract", "--file", archive, "--directory", release.folder)
    certificates = release.folder / "certificates"
    release.ouro("certs", "init", "--dir", certificates)
    for role in ROLES:
        release.ouro("certs", "issue", role, role, "--dir", certificates)
        files = {"ca.crt": "ca.crt", "tls.crt": f"{role}.crt", "tls.key": f"{role}.key"}
        release.kubectl(f"create secret generic own-{role}", *(f"--from-file={key}={certificates / name}" for key, name in files.items()))
    release.values["tls"] = {"mode": "secret", "secrets": {role: f"own-{role}" for role in ROLES}}
    current_chart = release.chart
    release.chart = release.folder / "helm/ouro"
    release.install("image.tag=previous")
    release.chart = current_chart


def previous_release(stage: Stage) -> None:
    """An upgrade from the chart and the program of the previous release, and then scaling up and down."""
    release = stage.new_release()
    commit = run(ROOT / ".ci/previous-release", "--print-commit").strip()
    install_previous_release(release, commit)
    release.start_writer()
    pods = release.pod_ids()
    release.upgrade()
    release.wait_for_pods(3, replacing=pods)
    release.verify("the upgrade")
    release.helm("test", "ouro")
    release.upgrade("ingester.replicas=5")
    release.wait_for_replicas(5)
    release.helm("rollback", "ouro", "--wait")
    release.wait_for_pods(3)
    release.verify("scaling from 3 to 5, and its rollback")
