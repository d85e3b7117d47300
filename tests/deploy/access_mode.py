"""Checks what the chart does about access: all roles have the same mode, and the notes tell the truth."""

import re
from collections.abc import Callable
from typing import Any

import helm_python as helm
import yaml

from tests.deploy.manifests import expect, is_of_hook, of, title
from tests.real.harness import Failed

Json = dict[str, Any]


def check_access(documents: list[Json], notes: str, mode: str) -> None:
    for config in of(documents, "ConfigMap"):
        if "ouro.yaml" not in config["data"]:
            continue
        found = yaml.safe_load(config["data"]["ouro.yaml"])["access"]["mode"]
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
    expect("a new mode", not any(pod in pods({}) for pod in pods({"access": {"mode": "open"}})), "leaves pods running")


def check_open_only_on_request(render: Callable[[Json, list[Json]], list[Json]]) -> None:
    """`render` takes values and the objects that exist."""
    is_open = {"access": {"mode": "open"}}
    for values in [{}, {"mode": "single"}]:
        check_access([item for item in render(values, []) if not is_of_hook(item)], "", "tokens")
        installed = of(render(values | is_open, []), "ConfigMap")
        render(values | is_open, installed)
        try:
            render(values, installed)
        except helm.HelmError as error:
            expect("an upgrade without access.mode", "this installation is open" in str(error), f"fails with {error}")
        else:
            raise Failed("an upgrade without access.mode locks the senders of an open installation out")
