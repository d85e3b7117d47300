"""Checks what the chart renders beside objects that exist: those of an earlier version, or of another release."""

from collections.abc import Callable
from pathlib import Path

import helm_python as helm

from tests.deploy.api_server import ApiServer, Json
from tests.deploy.hooks import hook_command
from tests.deploy.manifests import expect, is_of_hook, of, pods

# Takes values and the existing objects.
Renderer = Callable[[Json, list[Json]], list[Json]]


def refusal(render: Renderer, values: Json, existing: list[Json]) -> str:
    try:
        render(values, existing)
    except helm.HelmError as error:
        return str(error)
    return ""


def check_upgrades(render: Renderer) -> None:
    before = render({}, [])
    expect("the same values", render({}, before) == before, "change something")
    fixed: list[tuple[Json, str]] = [
        ({"ingester": {"control": 1}}, "was formed by"),
        ({"ingester": {"volume": {"storageClass": "fast"}}}, "storageClass"),
        ({"cluster": {"name": "other"}}, "cluster.name"),
        ({"mode": "single"}, "mode is cluster"),
        ({"fullnameOverride": "logs"}, "fullnameOverride"),
    ]
    for values, words in fixed:
        expect(f"an upgrade with {values}", words in refusal(render, values, before), "is accepted")

    larger = render({"ingester": {"volume": {"size": "50Gi"}}}, before)
    old, new = (of(documents, "StatefulSet")[0]["spec"]["volumeClaimTemplates"] for documents in (before, larger))
    expect("a larger volume", old == new and "--volume-size=50Gi" in hook_command(larger, "rollout"), "must be left to the hook")

    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "keys"}}
    old, new = (render({"objects": {"secret": "keys"}}, [secret | {"data": {"token": key}}]) for key in ("YQ==", "Yg=="))
    restarted = {labels["app.kubernetes.io/component"] for workload, labels, _ in pods(new) if workload not in old}
    expect("a new key", restarted == {"ingester", "querier", "compactor"}, f"restarts {restarted}")


def check_tls_modes(chart: Path, base: Json) -> None:
    """Only an install asks the cluster for its APIs. A template that is rendered last ends it, and names the mode."""
    (chart / "templates/a.yaml").write_text('{{ fail (printf "the mode is %s" (include "ouro.tlsMode" .)) }}')
    cert_manager = {"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": {"name": "of-another-program"}}
    renewer = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "ouro-renew"}}
    cases: list[tuple[str, list[Json], str]] = [
        ("auto", [], "the mode is hook"),
        ("auto", [cert_manager], "the mode is certManager"),
        ("auto", [cert_manager, renewer], "the mode is hook"),
        ("certManager", [], "Install it, or set tls.mode=hook"),
    ]
    for mode, existing, words in cases:
        error = ""
        with ApiServer(existing) as api, helm.Config(namespace="monitoring", kubeconfig_content=api.kubeconfig) as config:
            try:
                config.install(chart, "ouro", base | {"tls": {"mode": mode}}, dry_run="server")
            except helm.HelmError as failure:
                error = str(failure)
        expect(f"tls.mode {mode} beside {existing}", words in error, f"gives {error!r}")


def check_neighbour(render: Renderer, other: list[Json]) -> None:
    """`other` is a release with the same values."""
    for name, url, key in [("ouro", "s3://b", "cluster.name"), ("b", "s3://logs", "objects.url"),
                           ("b", "s3://logs/ouro/", "objects.url"), ("b", "s3://logs/ouro2", "")]:
        error = refusal(render, {"cluster": {"name": name}, "objects": {"url": url}}, other)
        expect(f"a second release {name} at {url}", key in error if key else not error, f"gives {error!r}")
    leftovers = [item for item in other if is_of_hook(item)]
    expect("the hooks of a refused release", not refusal(render, {}, leftovers), "keep another one from being installed")
    own = render({}, [])
    shared = {item["metadata"]["name"] for item in own} & {item["metadata"]["name"] for item in other}
    expect("two releases", not shared, f"share {shared}")
    for item in of(own, "Service", "PodDisruptionBudget", "Deployment", "StatefulSet"):
        selector = item["spec"]["selector"].get("matchLabels", item["spec"]["selector"])
        expect(selector, not any(selector.items() <= labels.items() for _, labels, _ in pods(other)), "selects another release")
