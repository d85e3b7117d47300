"""Checks the manifests of the chart's hooks, and what the pods of the server need for them."""

import re

import yaml

from tests.deploy.api_server import Json, is_allowed
from tests.deploy.manifests import expect, fits, is_of_hook, of, pods, title


def hook_pods(documents: list[Json]) -> list[tuple[Json, Json]]:
    """Returns each Job, CronJob and Pod, and the supervisor, with its pod template."""
    owners = filter(is_of_hook, of(documents, "Job", "CronJob", "Deployment"))
    jobs = [(job, job["spec"].get("jobTemplate", job)["spec"]["template"]) for job in owners]
    return jobs + [(pod, pod) for pod in of(documents, "Pod")]


def hook_command(documents: list[Json], name: str) -> list[str]:
    """Returns the arguments of a hook, without those for the connection to Kubernetes."""
    [pod] = [pod for owner, pod in hook_pods(documents) if owner["metadata"]["name"].endswith(f"-{name}")]
    return [arg for arg in pod["spec"]["containers"][0]["args"] if not arg.startswith(("--address", "--token-file", "--ca-file"))]


def hook_rules(documents: list[Json], name: str) -> list[Json]:
    [role] = [role for role in of(documents, "Role") if role["metadata"]["name"].endswith(f"-{name}")]
    return list(role["rules"])


def written_by_hooks(documents: list[Json]) -> list[str]:
    kinds = {"secrets": "Secret", "configmaps": "ConfigMap"}
    rules = [rule for rule in hook_rules(documents, "prepare") if "create" in rule["verbs"]]
    return [f"{kinds[rule['resources'][0]]} {name}" for rule in rules for name in rule["resourceNames"]]


def events_of(document: Json) -> str | None:
    events: str | None = document["metadata"].get("annotations", {}).get("helm.sh/hook")
    return events


def check_hooks(documents: list[Json]) -> None:
    for role in filter(is_of_hook, of(documents, "Role")):
        for rule in role["rules"]:
            is_harmless = rule["verbs"] == ["list"] and not {"secrets", "configmaps"} & set(rule["resources"])
            expect(title(role), is_harmless or rule.get("resourceNames"), f"has a rule for all objects: {rule}")
    accounts = {account["metadata"]["name"]: account for account in of(documents, "ServiceAccount")}
    for owner, pod in hook_pods(documents):
        where = title(owner)
        # Nothing of the release exists before an install, nor after one that was refused.
        if (events_of(owner) or "").startswith("pre-"):
            expect(where, events_of(accounts[pod["spec"]["serviceAccountName"]]) == events_of(owner), "lacks its own account")
        labels = pod["metadata"]["labels"]
        expect(where, not any(fits(service["spec"]["selector"], labels) for service in of(documents, "Service")), "gets requests")
        for policy in of(documents, "NetworkPolicy"):
            clients = policy["spec"]["ingress"][-1].get("from", [{"podSelector": {"matchLabels": {}}}])
            selectors = [client["podSelector"]["matchLabels"] for client in clients if "podSelector" in client]
            expect(title(policy), any(fits(selector, labels) for selector in selectors), f"keeps {where} out")


def check_supervisor(documents: list[Json], values: Json) -> None:
    is_manual = "--only-on-request" in hook_command(documents, "supervisor")
    expect("the supervisor", is_manual != values["hooks"]["rollout"], "ignores hooks.rollout")
    rules = hook_rules(documents, "supervisor")
    for workload in of(documents, "StatefulSet"):
        name = workload["metadata"]["name"]
        added_pod = f"{name}-{workload['spec']['replicas'] + 1}"
        for verb, path in [("patch", ["statefulsets", name, "scale"]), ("create", ["pods", added_pod, "eviction"])]:
            expect("the supervisor", is_allowed(rules, verb, path), f"may not {verb} {path}")


def check_stops(documents: list[Json], values: Json) -> None:
    """Checks how pods stop, and from which settings they may start again."""
    for workload, labels, spec in pods(documents):
        where = title(workload)
        expect(where, "--fallback-config" in spec["containers"][0]["args"], "cannot restart after a mistake in its ConfigMap")
        if labels["app.kubernetes.io/component"] != "ingester":
            continue
        is_rolled_by_hook = workload["spec"]["updateStrategy"]["type"] == "OnDelete"
        expect(where, is_rolled_by_hook == bool(values["hooks"]["rollout"] or values["ingester"]["zones"]), "has the wrong strategy")
        [config] = [config for config in of(documents, "ConfigMap") if config["metadata"]["name"].endswith("-ingester")]
        timeout = yaml.safe_load(config["data"]["ouro.yaml"])["ingester"]["stop_timeout"]
        seconds = sum(int(number) * {"h": 3600, "m": 60, "s": 1}[unit] for number, unit in re.findall(r"(\d+)(\w)", timeout))
        expect(where, 0 < spec["terminationGracePeriodSeconds"] - seconds <= 300, f"must be killed soon after {timeout}")
