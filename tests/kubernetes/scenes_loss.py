"""Scenes in which volumes or a node are lost for good, and an operator follows the manual."""

import contextlib
import json
import os
import re
import signal
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from tests.kubernetes.alert_probe import AlertProbe
from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.manual_steps import follow, read_steps
from tests.kubernetes.release import Json, kubectl
from tests.kubernetes.stage import SPARE_NODE, Stage
from tests.real.harness import Failed, request

PAGE = "kubernetes/lost-nodes.md"
# A change that was acknowledged to a person is in the bucket after this time.
MAX_COPY_SECONDS = 30
# ruler.lease is 30 s. The rest is for the probe's own period, and for a busy machine.
MAX_ALERT_GAP_SECONDS = 90


def find_processes(cgroup: str) -> list[int]:
    """Returns the processes below a cgroup of this name. Only those of the test's Kubernetes are visible here."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cgroup"):
        with contextlib.suppress(OSError):
            if re.search(rf"(?m)/{re.escape(cgroup)}(/|$)", file.read_text()):
                found.append(int(file.parent.name))
    if not found:
        raise Failed(f"no process is in the cgroup {cgroup}")
    return found


def send_signal(processes: list[int], number: signal.Signals) -> None:
    for pid in processes:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def crash_ingesters(release: ClusterRelease) -> None:
    """Kills all ingesters, and deletes their volumes. They are suspended first, or they would flush on SIGTERM."""
    pods = release.pods("ingester")
    processes = [pid for pod in pods.values() for pid in find_processes(f"pod{pod['metadata']['uid']}")]
    send_signal(processes, signal.SIGSTOP)
    release.kubectl("delete persistentvolumeclaim --wait=false", *(f"data-{name}" for name in pods))
    release.kubectl("delete pod --force --grace-period=0", *pods)
    send_signal(processes, signal.SIGKILL)
    phases = lambda: [pod["status"]["phase"] for pod in release.pods("ingester").values()]
    release.wait_until("Kubernetes to replace them", lambda: phases() == ["Running"] * len(pods))


def create(release: ClusterRelease, method: str, path: str, body: Json) -> Json:
    status, text = release.call(method, f"/api/v1/ouro/{path}", body)
    if status >= 300:
        raise Failed(f"{method} {path}: {status} {text}")
    return dict(json.loads(text or "{}"))


def grant_access(release: ClusterRelease) -> dict[str, tuple[str, int]]:
    """Returns credentials that only the control group knows, each with the status that a query must get."""
    reader = {"tenants": ["team-0"], "rights": ["read"]}
    token = create(release, "POST", "tokens", {"name": "grafana", **reader})["token"]
    revoked = create(release, "POST", "tokens", {"name": "leaked", **reader})["token"]
    release.ouro("tokens", "revoke", revoked.split("_")[1])
    invitation = create(release, "POST", "people", {"name": "Ada", **reader})["link"].partition("invitation=")[2]
    key = json.loads(request(f"{release.url('query')}/auth/invitation/accept", {"token": invitation})[1])["key"]
    create(release, "PUT", "groups/on-call", reader)
    return {"a token works": (token, 200), "a person's key works": (key, 200), "a revoked token stays revoked": (revoked, 401)}


class CheckList:
    """Goes on after a failed check, because the setup of these scenes takes minutes."""

    def __init__(self, release: ClusterRelease) -> None:
        self.release = release
        self.failed: list[str] = []

    def run(self, what: str, check: Callable[[], object]) -> None:
        """`check` raises an error, or returns what it has found."""
        try:
            self.release.check(f"{what}: {check()}", True)
        except (Failed, OSError) as error:
            print(f"  FAILED      {what}: {error}", flush=True)
            self.failed.append(what)

    def finish(self) -> None:
        if self.failed:
            raise Failed("; ".join(self.failed))


def check_status(release: ClusterRelease, token: str, expected: int) -> int:
    """503 is no verdict: the member has not reached the control group yet."""
    statuses = []

    def is_answered() -> bool:
        statuses.append(request(f"{release.url('query')}/loki/api/v1/labels", None, {"Authorization": f"Bearer {token}"})[0])
        return bool(statuses[-1] != 503)

    release.wait_until("an answer", is_answered)
    if statuses[-1] != expected:
        raise Failed(f"the status is {statuses[-1]}")
    return expected


def check_listed(release: ClusterRelease, kind: str, name: str) -> str:
    status, text = release.call("GET", f"/api/v1/ouro/{kind}")
    if f'"{name}"' not in text:
        raise Failed(f"{status} {text[:300]}")
    return name


def check_access(checks: CheckList, credentials: dict[str, tuple[str, int]], when: str) -> None:
    release = checks.release
    for what, (token, status) in credentials.items():
        checks.run(f"{when}, {what}", partial(check_status, release, token, status))
    for kind, name in {"tokens": "writer", "people": "Ada", "groups": "on-call"}.items():
        checks.run(f"{when}, the {kind} are listed", partial(check_listed, release, kind, name))


def check_doctor(release: ClusterRelease) -> str:
    release.wait_until("the doctor to find no problem", lambda: release.try_ouro("doctor").returncode <= 1)
    return " ".join(re.findall(r"(?m)\[\w+\]$|^\d+ problems.*", release.try_ouro("doctor").stdout))


def lost_volumes(stage: Stage) -> None:
    """Under load, all ingesters are killed and their volumes deleted. The manual brings back lines, tokens and people."""
    release = stage.new_release()
    release.install()
    release.start_writer()
    writer = release.running_writer()
    credentials = grant_access(release)
    time.sleep(MAX_COPY_SECONDS)
    flushed = [list(lines.acknowledged) for lines in writer.tenants]
    release.ouro("flush")
    release.verify("a flush")

    crash_ingesters(release)
    release.check("all ingesters are killed, and their volumes deleted", True)
    follow(release, read_steps(PAGE, "Recover from the loss of all volumes"))
    release.use_token_of_hooks()

    checks = CheckList(release)
    checks.run("every flushed line is back", lambda: writer.verify_only(flushed, release.admin_token))
    check_access(checks, credentials, "after the recovery")
    checks.run("the writer continues with its token", writer.verify)
    checks.run("the doctor finds no problem", lambda: check_doctor(release))
    # The running members may still have their own copy of the credentials.
    release.replace_pods(*release.pods("querier"))
    check_access(checks, credentials, "on a new querier")
    checks.finish()


def lost_node(stage: Stage) -> None:
    """A node stops for good. Alerts continue, and the manual replaces its ingester."""
    release = stage.new_release()
    with AlertProbe(release, stage.host) as probe:
        for role in ("ruler", "querier", "distributor"):
            release.values.setdefault(role, {})["replicas"] = 2
        release.install()
        release.start_writer()
        nodes = {role: {pod["spec"]["nodeName"] for pod in release.pods(role).values()} for role in ("ruler", "querier", "distributor")}
        release.check("no role that alerts need is on a single node", all(len(own) == 2 for own in nodes.values()), nodes)
        probe.wait_for_alerts()

        # kube-proxy runs as node-1.
        node = max(sorted(nodes["ruler"] - {"node-1"}), key=lambda node: sum(node in own for own in nodes.values()))
        [ingester] = [name for name, pod in release.pods("ingester").items() if pod["spec"]["nodeName"] == node]
        # A machine that loses power closes no connection either.
        processes = find_processes(node)
        send_signal(processes, signal.SIGSTOP)
        gap = probe.wait_for_alerts()
        lost = ", ".join(role for role, own in nodes.items() if node in own)
        release.check(f"without {node} ({lost}), each tenant is notified of a new alert after {gap:.0f} s", gap < MAX_ALERT_GAP_SECONDS)

    send_signal(processes, signal.SIGKILL)
    kubectl("uncordon", SPARE_NODE)
    follow(release, read_steps(PAGE, "Replace a lost node"), {"NODE=node-2": f"NODE={node}", "=ouro-ingester-1": f"={ingester}"})
    release.wait_for_pods(3)
    release.wait_for_replicas(3)
    found = release.pods()[ingester]["spec"]["nodeName"]
    release.check("the ingester has its replicas on the new node", found == SPARE_NODE, found)
    release.verify("the replacement")
    release.check(f"the doctor finds no problem: {check_doctor(release)}", True)
