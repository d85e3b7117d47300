"""Checks what an install does without being asked: it watches itself, survives a node, and backs up or says that it does not."""

from collections.abc import Callable

import yaml

from tests.deploy.api_server import Json
from tests.deploy.manifests import expect, of, pods, title, valid

Renderer = Callable[[Json], list[Json]]
BACKUP = {"backup": {"url": "s3://backups/ouro"}}
ON_A_VOLUME = {"mode": "single", "objects": {"url": ""}}


def settings_of(documents: list[Json], role: str) -> Json:
    [config] = [config for config in of(documents, "ConfigMap") if config["metadata"]["name"].endswith(f"-{role}")]
    return dict(yaml.safe_load(config["data"]["ouro.yaml"]))


def job_pod(documents: list[Json], name: str) -> Json:
    [job] = [job for job in of(documents, "Job", "CronJob") if job["metadata"]["name"].endswith(f"-{name}")]
    return dict(job["spec"].get("jobTemplate", job)["spec"]["template"]["spec"])


def check_node_loss(documents: list[Json], notes: str) -> None:
    """For the values of a cluster."""
    for workload, labels, spec in pods(documents):
        role = labels.get("app.kubernetes.io/component")
        if role not in ("ruler", "querier", "distributor"):
            continue
        expect(title(workload), workload["spec"].get("replicas", 2) >= 2, "is lost with one node")
        is_hard = any(spread["whenUnsatisfiable"] == "DoNotSchedule" for spread in spec["topologySpreadConstraints"])
        expect(title(workload), is_hard if role == "ruler" else "podAntiAffinity" in spec["affinity"], "may run on one node")
    expect("the notes", "ONE LOST NODE" not in notes, "warn of a single replica")


def check_backup(documents: list[Json], values: Json, notes: str) -> None:
    """For the values of a server."""
    is_scheduled = bool(values["backup"]["url"])
    expect("the notes", ("NO BACKUP" in notes) != is_scheduled, "must warn exactly if no backup is scheduled")
    if not is_scheduled:
        return
    job = job_pod(documents, "backup")
    server = of(documents, "StatefulSet")[0]["spec"]["template"]["spec"]
    access = [(spec["serviceAccountName"], spec["containers"][0].get("envFrom")) for spec in (job, server)]
    expect("the backup", access[0] == access[1], f"and the server reach the store with {access}")


def check_own_monitoring(render: Renderer) -> None:
    cases: list[tuple[Json, bool, object]] = [
        ({}, True, ["ouro"]),
        ({"tenants": {"ouro": {"rules": {"shipped": {"only": []}}}}}, True, {"only": ["ouro"]}),
        ({"tenants": {"ouro": {"rules": {"shipped": ["application"]}}}}, True, ["application", "ouro"]),
        ({"monitoring": {"self": {"alerts": False}}}, True, []),
        ({"monitoring": {"self": {"enabled": False}}}, False, []),
        ({"ruler": {"settings": {"observe": {"push_url": "http://other"}}}}, True, []),
        ({"pod": {"env": [{"name": "OURO_OBSERVE__PUSH_URL", "value": "http://other"}]}}, True, []),
    ]
    for values, stores, shipped in cases:
        documents = render(values)
        members = [spec for _, labels, spec in pods(documents) if labels["app.kubernetes.io/name"] == "ouro"]
        found = {{"name": "OURO_OBSERVE__IN_CLUSTER", "value": "true"} in spec["containers"][0]["env"] for spec in members}
        expect(values, found == {stores}, f"sets observe.in_cluster: {found}")
        tenant = settings_of(documents, "ruler").get("tenants", {}).get("ouro", {})
        expect(values, tenant.get("rules", {}).get("shipped", []) == shipped, f"gives the tenant ouro {tenant}")


def check_volume_jobs(render: Renderer) -> None:
    """Only a pod without a bucket shares its volume, and only a restore writes to it."""
    cases: list[tuple[Json, str, list[bool]]] = [
        ({"mode": "single"}, "backup", []),
        (ON_A_VOLUME, "backup", [True]),
        (ON_A_VOLUME | {"restore": {"enabled": True, "flags": ["--check"]}}, "restore", []),
        (ON_A_VOLUME | {"restore": {"enabled": True}}, "restore", [False]),
    ]
    for values, name, read_only in cases:
        documents = render(BACKUP | values)
        valid([item for item in documents if item["metadata"]["name"] in (f"ouro-{name}", "data-ouro-0")])
        mounts = job_pod(documents, name)["containers"][0]["volumeMounts"]
        expect(values, [mount["readOnly"] for mount in mounts if mount["name"] == "data"] == read_only, f"mounts {mounts}")


def check_safe_install(render: Renderer) -> None:
    check_own_monitoring(render)
    check_volume_jobs(render)
