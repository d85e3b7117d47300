"""Scenes with the commands of an operator."""

import json
import re

from tests.kubernetes.addresses import url_host
from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.commands import run, write
from tests.kubernetes.object_store import BUCKET, KEYS
from tests.kubernetes.release import Json, create_certificate
from tests.kubernetes.stage import Stage
from tests.real.harness import request


def helm_test(stage: Stage) -> None:
    """An install without cert-manager passes `helm test`, and watches itself."""
    release = stage.shared_release()
    output = release.helm("test", "ouro")
    release.check("helm test runs a test, which succeeds", re.search(r"Phase:\s+Succeeded", output), output)
    release.verify("helm test")
    check_own_monitoring(release)


def load_job(stage: Stage) -> None:
    """The image's load generator runs as the chart's Job, and finds all its lines."""
    release = stage.shared_release()
    _, created = release.call("POST", "/api/v1/ouro/tokens", {"name": "load", "tenants": ["load-0"], "rights": ["read", "write"]})
    release.kubectl("create secret generic ouro-load", f"--from-literal=token={json.loads(created)['token']}")
    values = ["loadtest.enabled=true", "loadtest.tokenSecret=ouro-load", "loadtest.flags={--for=40s,--scale=0.02}"]
    arguments = release.chart_arguments("--show-only=templates/loadtest.yaml", *values)
    job = run("helm", "template", f"--namespace={release.namespace}", *arguments)
    release.kubectl("apply -f", write(release.folder / "loadtest.yaml", job))

    def read_status() -> Json:
        return dict(json.loads(release.kubectl("get job ouro-loadtest --output=json"))["status"])

    release.wait_until("the end of the Job", lambda: read_status().keys() & {"succeeded", "failed"})
    report = release.kubectl("logs job/ouro-loadtest")
    write(release.folder / "loadtest.log", report)
    release.check("the Job succeeds", "succeeded" in read_status(), report)
    release.verify("the load")


def check_own_monitoring(release: ClusterRelease) -> None:
    def ask(path: str) -> Json:
        headers = {"Authorization": f"Bearer {release.admin_token}", "X-Scope-OrgID": "ouro"}
        status, text = request(f"{release.url('query')}/prometheus/api/v1/{path}", None, headers)
        if status != 200:
            raise OSError(f"{path} answered {status}: {text[:300]}")
        return dict(json.loads(text)["data"])

    def instances() -> set[str]:
        return {series["metric"]["instance"] for series in ask("query?query=ouro_build_info")["result"]}

    def rules() -> list[Json]:
        return [rule for group in ask("rules")["groups"] for rule in group["rules"]]

    pods = set(release.pods())
    release.wait_until("metrics of all pods", lambda: instances() >= pods)
    release.wait_until("a shipped rule to be evaluated", lambda: any(rule["health"] == "ok" for rule in rules()))
    # A group that was due while the ingesters started keeps that error for a minute.
    failing = [rule["lastError"] for rule in rules() if rule["health"] == "err" and "answered 503" not in rule["lastError"]]
    release.check("the tenant ouro has the metrics of all pods, and the shipped rules run on them", not failing, failing)
    report = release.try_ouro("doctor").stdout
    release.check("the doctor has no finding about that tenant", "tenant ouro" not in report and "ok  backups" in report, report)


def commands_with_tls(stage: Stage) -> None:
    """The commands of an operator work through the query Service, with HTTPS."""
    release = stage.new_release()
    create_certificate(release.folder, release.namespace)
    release.values["http"] = {"tlsSecret": "ouro-https"}
    release.install()
    release.start_writer()
    release.helm("test", "ouro")
    answer = release.call("POST", "/flush?wait=true")
    release.check("/flush succeeds", answer[0] == 204, answer)
    for command, expected in {"ring": "ouro-ingester-2", "shards": "logs-3", "compactor status": "merge", "doctor": "bucket"}.items():
        output = release.ouro(*command.split())
        release.check(f"ouro {command} succeeds", expected in output.lower(), output)
    check_backup(release)
    release.upgrade("ingester.replicas=4")
    release.wait_for_replicas(4)
    release.upgrade()
    release.wait_for_pods(3)
    release.verify("scaling from 3 to 4 to 3")


def check_backup(release: ClusterRelease) -> None:
    objects = release.values["objects"]
    settings = release.folder / "store.yaml"
    settings.write_text(json.dumps({"objects": {"url": objects["url"], "options": objects["options"] | KEYS}}))
    repository = f"s3://{BUCKET}/backups-of-{release.namespace}"
    release.ouro("backup", repository, "--config", settings)
    output = release.ouro("restore", repository, "--config", settings, "--check")
    release.check("ouro backup makes a backup that passes its check", True, output)


def certificate_expiries(release: ClusterRelease) -> dict[str, float]:
    """Returns when the certificate expires that each pod uses."""
    expiries = {}
    for name, pod in release.pods().items():
        url = f"http://{url_host(pod['status']['podIP'])}:3100/metrics"
        metrics = request(url, headers={"Authorization": f"Bearer {release.admin_token}"})[1]
        [expiry] = re.findall(r"(?m)^ouro_tls_expires_seconds (\S+)$", metrics)
        expiries[name] = float(expiry)
    return expiries


def certificate_renewal(stage: Stage) -> None:
    """The chart renews its certificates, and running pods take them over."""
    release = stage.new_release()
    # Each certificate is due as soon as it is issued.
    release.install("tls.certManager.duration=1h", "tls.certManager.renewBefore=2h")
    release.start_writer()
    pods = release.pod_ids()
    first_expiry = max(certificate_expiries(release).values())
    release.kubectl("create job renewal --from=cronjob/ouro-renew")
    release.kubectl("wait job/renewal --for=condition=Complete --timeout=5m")
    # A new pod has the new files at once, while the others wait for their kubelet.
    pods -= {release.pods()["ouro-ingester-0"]["metadata"]["uid"]}
    release.replace_pods("ouro-ingester-0")
    release.verify("the start of a pod with a new certificate")
    release.wait_until("all pods to use new certificates", lambda: min(certificate_expiries(release).values()) > first_expiry)
    restarts = [pod["status"]["containerStatuses"][0]["restartCount"] for pod in release.pods().values()]
    release.check("all other pods take theirs without a restart", pods < release.pod_ids() and not any(restarts), restarts)
    release.verify("the renewal")


def lags(release: ClusterRelease) -> set[int | None]:
    return {replica["lag"] for group in release.ring()["groups"] for replica in group["replicas"] if replica["voter"]}


def destroy_ingesters(release: ClusterRelease, names: set[str]) -> None:
    """Deletes pods by force, with their volumes. The remaining replica has every line, so that a recovery must lose none."""
    writer = release.running_writer()
    writer.stop()
    release.wait_until("all replicas to catch up", lambda: lags(release) == {0})
    release.kubectl("delete persistentvolumeclaim --wait=false", *(f"data-{name}" for name in names))
    release.kubectl("delete pod --force --grace-period=0", *names)
    writer.start()


def recover(release: ClusterRelease, lost: str) -> None:
    """Checks that the group `lost` is named everywhere, and recovers it."""

    def is_named_by_ready() -> bool:
        text = release.call("GET", "/ready?verbose")[1]
        return "ouro recover" in text and lost in text

    release.wait_until(f"/ready?verbose to name {lost}", is_named_by_ready)
    shards = release.try_ouro("shards").stdout
    release.check(f"/ready?verbose and ouro shards name {lost}", re.search(rf"(?im)^.*{lost}\b.*majority|majority.*{lost}\b", shards), shards)
    plan = release.try_ouro("recover").stdout
    release.check("ouro recover prints a plan, and what may be lost", lost in plan and "lost" in plan, plan)
    [group] = [group for group in release.ring()["groups"] if group["name"] == lost]
    release.check("the plan changes nothing", not group["has_majority"], group)
    release.ouro("recover", "--yes")
    release.verify("ouro recover --yes")


def lost_majority(stage: Stage) -> None:
    """Two of a shard's three replicas are lost with their volumes."""
    release = stage.shared_release()
    release.upgrade("ingester.replicas=5")
    release.wait_for_replicas(5)
    voters = release.voters()
    # The control group keeps its majority.
    shard = min(name for name in voters if name.startswith("logs-") and not voters[name] <= voters["control"])
    destroy_ingesters(release, set(sorted(voters[shard], key=lambda name: name in voters["control"])[:2]))
    recover(release, shard)
    release.wait_for_pods(5)
    release.wait_for_replicas(5)
    release.upgrade()
    release.wait_for_pods(3)
    release.verify("scaling back to 3")
    release.wait_for_replicas(3)


def lost_control_group(stage: Stage) -> None:
    """Two of three ingesters are lost with their volumes, and with them the majority of every group."""
    release = stage.shared_release()
    destroy_ingesters(release, {"ouro-ingester-1", "ouro-ingester-2"})
    recover(release, "control")
    release.wait_for_pods(3)
    release.wait_for_replicas(3)
    release.replace_pods("ouro-ingester-0")
    release.verify("a restart of the remaining replica")
