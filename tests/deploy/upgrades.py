"""Checks what the chart renders beside objects that exist: those of an earlier version, or of another release."""

from collections.abc import Callable

import helm_python as helm
from api_server import Json
from manifests import expect, of, pods, valid

# Takes values and the existing objects.
Renderer = Callable[[Json, list[Json]], list[Json]]


def refusal(render: Renderer, values: Json, existing: list[Json]) -> str:
    try:
        render(values, existing)
    except helm.HelmError as error:
        return str(error)
    return ""


def hook_arguments(documents: list[Json]) -> list[str]:
    jobs = of(documents, "Job")
    valid(jobs)
    return [arg for job in jobs for arg in job["spec"]["template"]["spec"]["containers"][0]["args"]]


def check_upgrades(render: Renderer) -> None:
    five = {"replicas": 5}
    before = render({"ingester": five}, [])
    expect("the same values", render({"ingester": five}, before) == before, "change something")
    expect("a second control group", "was formed by" in refusal(render, {"ingester": {"control": 1}}, before), "is accepted")

    larger = render({"ingester": five | {"volume": {"size": "50Gi"}}}, before)
    old, new = (of(documents, "StatefulSet")[0]["spec"]["volumeClaimTemplates"] for documents in (before, larger))
    expect("a larger volume", old == new and "--volume-size=50Gi" in hook_arguments(larger), "must be left to the hook")

    access = {"mode": "tokens", "tokens": {"sre": {"secret": "sre", "key": "token", "admin": True}}}
    expect("a drain without a token", "hooks.token" in refusal(render, {"access": access}, before), "is accepted")
    drain = hook_arguments(render({"access": access, "hooks": {"token": "sre"}, "http": {"tlsSecret": "https"}}, before))
    words = [arg for arg in drain if not arg.startswith("--")]
    expect("scaling down", words == ["drain", "ouro-ingester-3", "ouro-ingester-4"], f"runs {drain}")

    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}}
    old, new = (render({"objects": {"secret": "keys"}}, [secret | {"data": {"token": key}}]) for key in ("YQ==", "Yg=="))
    restarted = {labels["app.kubernetes.io/component"] for workload, labels, _ in pods(new) if workload not in old}
    expect("a new key", restarted == {"ingester", "querier", "compactor"}, f"restarts {restarted}")


def check_neighbour(render: Renderer, other: list[Json]) -> None:
    """`other` is a release with the same values."""
    for name, url, key in [("ouro", "s3://b", "cluster.name"), ("b", "s3://logs", "objects.url"),
                           ("b", "s3://logs/ouro/", "objects.url"), ("b", "s3://logs/ouro2", "")]:
        error = refusal(render, {"cluster": {"name": name}, "objects": {"url": url}}, other)
        expect(f"a second release {name} at {url}", key in error if key else not error, f"gives {error!r}")
    own = render({}, [])
    shared = {item["metadata"]["name"] for item in own} & {item["metadata"]["name"] for item in other}
    expect("two releases", not shared, f"share {shared}")
    for item in of(own, "Service", "PodDisruptionBudget", "Deployment", "StatefulSet"):
        selector = item["spec"]["selector"].get("matchLabels", item["spec"]["selector"])
        expect(selector, not any(selector.items() <= labels.items() for _, labels, _ in pods(other)), "selects another release")
