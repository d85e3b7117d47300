"""Checks the agent's part of the chart: its files, rights, mounts and token."""

import base64
import re
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml

from tests.deploy.manifests import expect, fits, of, sources, title
from tests.deploy.settings import Program

Json = dict[str, Any]
# Takes values and the existing objects.
Renderer = Callable[[Json, list[Json]], list[Json]]

FEATURES = ["logs", "cadvisor", "pod_state", "cluster_state", "annotated_pods", "monitors"]
# What the DaemonSet may read with only this feature: resources of the API, and folders of the node.
NEEDS = {
    "logs": ({"pods"}, {"/var/log/pods"}),
    "cadvisor": ({"pods", "nodes", "nodes/metrics"}, set()),
    "pod_state": ({"pods"}, {"/sys/fs/cgroup"}),
    "annotated_pods": ({"pods"}, set()),
    "cluster_state": ({"pods", "nodes", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs"}, set()),
    "monitors": ({"pods", "services", "servicemonitors", "podmonitors"}, set()),
    "events": ({"events", "pods", "deployments", "replicasets", "statefulsets", "daemonsets", "jobs"}, set()),
    "probes": ({"pods", "services", "ingresses"}, set()),
    "none": (set(), set()),
}


def is_of_agent(document: Json) -> bool:
    return str(document["metadata"]["labels"]["app.kubernetes.io/component"]).startswith("agent")


def agent_workloads(documents: list[Json]) -> list[Json]:
    return [workload for workload in of(documents, "DaemonSet", "Deployment") if is_of_agent(workload)]


def files_of(documents: list[Json], workload: Json) -> dict[str, str]:
    [config] = [config for config in of(documents, "ConfigMap") if config["metadata"]["name"] == workload["metadata"]["name"]]
    return dict(config["data"])


def check_agent_pods(documents: list[Json]) -> None:
    """Checks what holds for all values: the pods are confined, have their files, and are selected by the right objects."""
    for workload in agent_workloads(documents):
        where = title(workload)
        template = workload["spec"]["template"]
        [container] = template["spec"]["containers"]
        security = container["securityContext"]
        expect(where, security["readOnlyRootFilesystem"] and security["capabilities"]["drop"] == ["ALL"], f"runs with {security}")
        mounts = {mount["name"]: mount for mount in container["volumeMounts"]}
        expect(where, mounts.keys() == {volume["name"] for volume in template["spec"]["volumes"]}, "must mount exactly its volumes")
        writable = [name for name, mount in mounts.items() if not mount.get("readOnly")]
        expect(where, writable == ["data"], f"can write to {writable}")
        files = files_of(documents, workload)
        projected = [source.get("secret") or source["configMap"] for source in sources(template["spec"])]
        paths = {*files, *(item["path"] for source in projected for item in source.get("items", []))}
        named = set(re.findall(r"/etc/ouro/([\w.]+)", f"{files['agent.yaml']} {container['args']}"))
        expect(where, named == paths, f"names the files {named}, and has {paths}")
        labels = template["metadata"]["labels"]
        expect(where, fits(workload["spec"]["selector"]["matchLabels"], labels), "does not select its own pods")
        for service in of(documents, "Service"):
            is_wanted = is_of_agent(service) and workload["kind"] == "DaemonSet"
            expect(title(service), fits(service["spec"]["selector"], labels) == is_wanted, f"is wrong about the pods of {where}")
        for policy in of(documents, "NetworkPolicy"):
            clients = policy["spec"]["ingress"][-1].get("from", [{"podSelector": {"matchLabels": {}}}])
            selectors = [client["podSelector"]["matchLabels"] for client in clients if "podSelector" in client]
            expect(title(policy), any(fits(selector, labels) for selector in selectors), f"keeps {where} out")
    for role in of(documents, "ClusterRole"):
        for rule in role["rules"]:
            resources = rule.get("resources", [])
            is_harmless = set(rule["verbs"]) <= {"get", "list", "watch"} and not {"*", "secrets", "nodes/proxy"} & set(resources)
            expect(title(role), is_harmless, f"has the rule {rule}")


def check_agent_files(documents: list[Json], program: Program) -> int:
    """Runs `ouro agent --check` with the arguments and files of each workload. Returns their number."""
    workloads = agent_workloads(documents)
    for workload in workloads:
        folder = Path(tempfile.mkdtemp(dir=program.folder))
        for name, text in files_of(documents, workload).items():
            (folder / name).write_text(text)
        [container] = workload["spec"]["template"]["spec"]["containers"]
        program.run([*(arg.replace("/etc/ouro", str(folder)) for arg in container["args"]), "--check"], {"NODE_NAME": "node-1"})
    return len(workloads)


def rights_and_folders(documents: list[Json]) -> tuple[set[str], set[str]]:
    resources = {resource for role in of(documents, "ClusterRole") for rule in role["rules"] for resource in rule["resources"]}
    [spec] = [daemons["spec"]["template"]["spec"] for daemons in of(documents, "DaemonSet")]
    expect("the DaemonSet", spec["automountServiceAccountToken"] == bool(resources), "must have a token exactly if it has rights")
    return resources, {volume["hostPath"]["path"] for volume in spec["volumes"] if "hostPath" in volume and volume["name"] != "data"}


def check_least_rights(render: Renderer) -> None:
    def needs_of(only: str, **more: Any) -> tuple[set[str], set[str]]:
        features = {name: name == only for name in [*FEATURES, "events", "probes"]}
        return rights_and_folders(render({"agent": {"enabled": True, "config": {"kubernetes": features}, **more}}, []))

    for feature, needs in NEEDS.items():
        expect(f"the feature {feature}", needs_of(feature) == needs, f"gets {needs_of(feature)}")
    defaults, _ = rights_and_folders(render({"agent": {"enabled": True}}, []))
    expect("the defaults", "events" in defaults and "ingresses" not in defaults, f"get {defaults}")
    job = needs_of("none", prometheus="scrape_configs: [{job_name: a, kubernetes_sd_configs: [{role: 'endpoints'}]}]")
    expect("a job with the role endpoints", job == ({"pods", "services", "endpointslices"}, set()), f"gets {job}")
    expect("StatsD", needs_of("none", statsd={"enabled": True}) == ({"pods"}, set()), "must know the pods of its senders")


def check_token(render: Renderer) -> None:
    def token_of(documents: list[Json]) -> str:
        return "".join(base64.b64decode(secret["data"]["token"]).decode() for secret in of(documents, "Secret"))

    def templates(documents: list[Json]) -> list[Json]:
        return [workload["spec"]["template"] for workload in of(documents, "DaemonSet", "Deployment", "StatefulSet")]

    values: Json = {"access": {"mode": "tokens"}, "agent": {"enabled": True}}
    first = render(values, [])
    second = render(values, [])
    expect("the token", re.fullmatch("ouro_[0-9a-f]{16}_[0-9a-f]{64}", token_of(first)), "has another format than the server's")
    expect("two installations", token_of(first) != token_of(second), "have the same token")
    expect("a new token", templates(first) == templates(second), "restarts pods")
    expect("an upgrade", token_of(render(values, first)) == token_of(first), "changes the token")
    for config in of(first, "ConfigMap"):
        if "ouro.yaml" in config["data"]:
            entry = yaml.safe_load(config["data"]["ouro.yaml"])["access"]["tokens"]["ouro-agent"]
            expect(title(config), entry["rights"] == ["write"] and entry["all_tenants"], f"gives the agent {entry}")
    for more in ({"tokenSecret": "own"}, {"address": "https://other.example.org"}):
        expect(f"the agent with {more}", not token_of(render(values | {"agent": {"enabled": True} | more}, [])), "gets a new token")


def check_changes(render: Renderer) -> None:
    def changed_by(agent: Json) -> set[str]:
        before, after = (render({"agent": {"enabled": True} | values}, []) for values in ({}, agent))
        return {title(workload) for workload in of(after, "DaemonSet", "Deployment", "StatefulSet") if workload not in before}

    for change in ({"config": {"labels": {"cluster": "a"}}}, {"prometheus": "global: {}"}):
        expect(change, changed_by(change) == {"DaemonSet ouro-agent"}, f"restarts {changed_by(change)}")
    central = {"enabled": True, "config": {"kubernetes": {"cluster_state": {"elect": False}}}}
    documents = render({"agent": {"enabled": True, "central": central}}, [])
    [deployment] = of(agent_workloads(documents), "Deployment")
    section = yaml.safe_load(files_of(documents, deployment)["agent.yaml"])["kubernetes"]
    expect("the central agent", [name for name in FEATURES if section.get(name, True)] == ["cluster_state"], f"has {section}")
    expect("the defaults", not any(map(is_of_agent, render({}, []))), "have an agent")
    alone = render({"mode": "agent", "agent": {"address": "https://other.example.org"}}, [])
    expect("the mode agent", all(map(is_of_agent, alone)), f"has {[title(document) for document in alone]}")


def check_escapes(render: Renderer) -> None:
    """The DaemonSet always runs with --expand-env, which must not change a file unless `expandEnv` asks for that."""
    text = r"# \\ ${1}"
    for expands, wanted in ((False, [r"# \\\\ $${1}", r"# \\ $${1}"]), (True, [text, text])):
        documents = render({"agent": {"enabled": True, "expandEnv": expands, "promtail": text, "prometheus": text}}, [])
        [daemons] = of(documents, "DaemonSet")
        found = [files_of(documents, daemons)[name].strip() for name in ("promtail.yaml", "prometheus.yml")]
        expect(f"expandEnv: {expands}", found == wanted, f"gives {found}")


def check_agent(render: Renderer) -> None:
    check_escapes(render)
    check_least_rights(render)
    check_token(render)
    check_changes(render)
