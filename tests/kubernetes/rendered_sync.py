"""Applies the output of `helm template` as Argo CD does: no template can look up objects, and every sync runs all hooks."""

import json
import re

from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.commands import run, wait_for
from tests.kubernetes.release import Json
from tests.real.harness import Failed

PHASES = {"pre-install": "before", "pre-upgrade": "before", "post-install": "after", "post-upgrade": "after"}


def render(release: ClusterRelease, *changes: str) -> list[Json]:
    manifests = run("helm", "template", f"--namespace={release.namespace}", *release.chart_arguments(*changes))
    printed = run("kubectl", "create", f"--namespace={release.namespace}", "--dry-run=client", "-ojson", "-f-", stdin=manifests.encode())
    return [json.loads(text) for text in re.findall(r"(?ms)^\{$.*?^\}$", printed)]


def annotation(item: Json, name: str) -> str:
    return str(item["metadata"].get("annotations", {}).get(f"helm.sh/{name}", ""))


def hook_weight(item: Json) -> int:
    return int(annotation(item, "hook-weight") or 0)


def apply(release: ClusterRelease, *items: Json) -> None:
    manifests = json.dumps({"apiVersion": "v1", "kind": "List", "items": items}).encode()
    run("kubectl", "apply", f"--namespace={release.namespace}", "-f-", stdin=manifests)


def wait_for_job(release: ClusterRelease, name: str) -> None:
    def conditions() -> set[str]:
        return set(release.kubectl(f"get job {name} --output=jsonpath={{.status.conditions[*].type}}").split())

    wait_for(f"the Job {name}", lambda: bool(conditions() & {"Complete", "Failed"}), seconds=600)
    if "Failed" in conditions():
        raise Failed(f"the hook {name} failed: {release.kubectl(f'logs job/{name}')}")


def run_hooks(release: ClusterRelease, items: list[Json], phase: str) -> None:
    hooks = [item for item in items if phase in map(PHASES.get, re.findall(r"[\w-]+", annotation(item, "hook")))]
    for weight in sorted(set(map(hook_weight, hooks))):
        wave = [hook for hook in hooks if hook_weight(hook) == weight]
        release.kubectl("delete --ignore-not-found", *(f"{hook['kind']}/{hook['metadata']['name']}" for hook in wave))
        apply(release, *wave)
        for job in (hook for hook in wave if hook["kind"] == "Job"):
            wait_for_job(release, job["metadata"]["name"])


def sync(release: ClusterRelease, ingesters: int, *changes: str) -> None:
    items = render(release, f"ingester.replicas={ingesters}", *changes)
    run_hooks(release, items, "before")
    apply(release, *(item for item in items if not annotation(item, "hook")))
    release.wait_for_pods(ingesters)
    run_hooks(release, items, "after")
