"""Checks what the chart does about access: all roles have the same mode, and the notes tell the truth."""

import re
from collections.abc import Callable
from typing import Any

import yaml

from tests.deploy.manifests import expect, is_of_hook, of, title

Json = dict[str, Any]


def check_access(documents: list[Json], notes: str, mode: str) -> None:
    for config in of(documents, "ConfigMap"):
        if "ouro.yaml" not in config["data"]:
            continue
        found = yaml.safe_load(config["data"]["ouro.yaml"]).get("access", {}).get("mode", "open")
        expect(title(config), found == mode, f"has access.mode {found}")
    expect("the notes", ("ACCESS IS OPEN" in notes) == (mode == "open"), "must warn exactly if access is open")
    pods = [f"{workload['metadata']['name']}-0" for workload in of(documents, "StatefulSet")]
    for pod in re.findall(r"exec (\S+) -- /ouro login", notes):
        expect("the notes", pod in pods, f"name the pod {pod}, which is not among {pods}")


def check_restarts(render: Callable[[Json], list[Json]]) -> None:
    """Checks that a new team restarts no pod, and a new mode all of them."""
    def pods(values: Json) -> list[Json]:
        return [workload["spec"]["template"] for workload in of(render(values), "Deployment", "StatefulSet") if not is_of_hook(workload)]

    team = {"access": {"settings": {"groups": {"new": {"admin": True}}}}, "tenants": {"new": {"shards": 2}}}
    expect("a new team", pods(team) == pods({}), "restarts pods")
    expect("a new limit", pods({"limits": {"max_series": 5}}) == pods({}), "restarts pods")
    expect("a new mode", not any(pod in pods({}) for pod in pods({"access": {"mode": "tokens"}})), "leaves pods running")
