"""Compares the targets that the agent and Prometheus discover for each Kubernetes role. Works within the cluster's network."""

import json
import os
import re
from pathlib import Path

from tests.kubernetes.commands import run
from tests.kubernetes.release import kubectl
from tests.real.agent.discovered_targets import Json, TargetRecorder
from tests.real.agent.process import Agent
from tests.real.harness import TARGET, Story, wait_for

NAMESPACE = "discovery"
NODES = ("node-1", "node-2")
# Debian builds Prometheus without Kubernetes discovery, and conda-forge has no later version than this.
PROMETHEUS_PACKAGE = "prometheus=2.34"
PROMETHEUS = TARGET.resolve() / "prometheus-2.34/bin/prometheus"
# What that version does not have.
NEWER_JOBS = {"endpointslice": 14, "attached": 1}
NEWER_LABELS = re.compile("node_condition_.*|pod_container_(id|image)|service_port_number")
# The first is newer too. The others are notes of the controllers, which differ between an Endpoints object and its slice.
ENDPOINTS_LABELS = re.compile("pod_container_init|endpoints_label.*_kubernetes_io_(managed_by|skip_mirror)")
BUILT_IN_JOBS = ("logs", "cadvisor", "pod_state", "annotated_pods", "monitors")


def install_prometheus() -> None:
    """Must be called outside the cluster, which reaches no package."""
    if not PROMETHEUS.exists():
        run("micromamba", "create", "--yes", "--prefix", PROMETHEUS.parents[1], "--channel", "conda-forge", PROMETHEUS_PACKAGE)


def define_jobs(access: Json) -> dict[str, Json]:
    def job(role: str, **more: object) -> Json:
        return {"kubernetes_sd_configs": [{"role": role, "namespaces": {"names": [NAMESPACE]}, **access, **more}]}

    jobs = {role: job(role) for role in ("pod", "node", "service", "endpoints", "endpointslice", "ingress")}
    jobs["attached"] = job("pod", attach_metadata={"node": True}, selectors=[{"role": "pod", "label": "!empty"}])
    jobs["selected"] = job("endpoints", selectors=[{"role": "endpoints", "field": "metadata.name=web"}])
    jobs["apiserver"] = job("endpoints", namespaces={"names": ["default"]})
    return jobs


def start_node_agent(story: Story, recorder: TargetRecorder, name: str, kubernetes: Json) -> Agent:
    config = {"kubernetes": {**dict.fromkeys(BUILT_IN_JOBS, False), **kubernetes}, "metrics": recorder.scrape_configs(name, define_jobs({}))}
    return Agent(story, "--address", f"http://{recorder.address}", "--config", story.write(f"{name}.yaml", json.dumps(config)), name=name)


def check_node_agents(story: Story, recorder: TargetRecorder) -> None:
    def is_divided(job: str) -> bool:
        first, second = (recorder.targets(node, job) for node in NODES)
        return bool(first and second and not first & second and first | second == recorder.targets("agent", job))

    for job in ("pod", "node", "endpoints", "endpointslice"):
        wait_for(f"each target of {job} on exactly one node", lambda: is_divided(job))
        story.check(f"{job}: the agents of the nodes divide the targets", True)


def check_missing_right(story: Story, recorder: TargetRecorder) -> None:
    cluster = json.loads(kubectl("config view --minify --flatten -o json"))["clusters"][0]["cluster"]
    token = story.write("token", kubectl(f"-n {NAMESPACE} create token default"))
    authority = kubectl(f"-n {NAMESPACE} get configmap kube-root-ca.crt -o", r"jsonpath={.data.ca\.crt}")
    access = {"api_server": cluster["server"], "bearer_token_file": str(token), "tls_config": {"ca": authority}}
    agent = start_node_agent(story, recorder, "restricted", access)
    hint = f'list and watch on pods (API group "") in the namespace {NAMESPACE}'
    wait_for("the missing right on the status page", lambda: json.dumps(hint)[1:-1] in json.dumps(agent.status()))
    kubectl(f"-n {NAMESPACE} create role pods --verb=list,watch --resource=pods")
    kubectl(f"-n {NAMESPACE} create rolebinding pods --role=pods --serviceaccount={NAMESPACE}:default")
    wait_for("the targets", lambda: recorder.targets("restricted", "pod") == recorder.targets("agent", "pod"))
    story.check("an account without rights is told which to add, and works once it has them", True)


def compare(recorder: TargetRecorder, counts: dict[str, int]) -> None:
    for job, count in counts.items():
        patterns = [NEWER_LABELS] if job == "pod" else [NEWER_LABELS, ENDPOINTS_LABELS]
        recorder.compare(job, count, lambda name: any(pattern.fullmatch(name) for pattern in patterns))


def check_roles(story: Story) -> None:
    recorder = TargetRecorder()
    access = {"kubeconfig_file": os.environ["KUBECONFIG"]}
    jobs = define_jobs(access)
    recorder.start_prometheus(story, {name: job for name, job in jobs.items() if name not in NEWER_JOBS}, PROMETHEUS)
    recorder.start_agent(story, jobs)
    for node in NODES:
        start_node_agent(story, recorder, node, {**access, "node": node})
    compare(recorder, {"pod": 9, "node": 2, "service": 4, "endpoints": 14, "ingress": 3, "selected": 5, "apiserver": 1})
    for job, count in NEWER_JOBS.items():
        wait_for(f"{count} targets of {job}", lambda: len(recorder.targets("agent", job)) == count)
    story.check("attach_metadata adds the node", ("node_name", "node-2") in recorder.targets("agent", "attached").pop())
    check_node_agents(story, recorder)
    check_missing_right(story, recorder)
    kubectl(f"-n {NAMESPACE} scale statefulset web --replicas=1")
    compare(recorder, {"pod": 5, "endpoints": 9})


def main() -> None:
    with Story("kubernetes_discovery") as story:
        kubectl(f"create namespace {NAMESPACE}")
        try:
            kubectl(f"-n {NAMESPACE} wait --for=create serviceaccount/default")
            kubectl(f"-n {NAMESPACE} create -f", Path(__file__).with_name("discovery_workloads.yaml"))
            kubectl(f"-n {NAMESPACE} rollout status statefulset web --timeout=2m")
            check_roles(story)
        finally:
            kubectl(f"delete namespace {NAMESPACE} --wait=false")
