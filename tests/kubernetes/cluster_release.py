"""A release of the chart in mode cluster, with tokens, in a namespace of its own. Works within the cluster's network."""

import base64
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.kubernetes.commands import run, wait_for
from tests.kubernetes.line_writer import LineWriter
from tests.kubernetes.object_store import KEYS
from tests.kubernetes.release import Json, kubectl
from tests.real.harness import ROOT, Failed, request

CHART = ROOT / "helm/ouro"
VALUES = Path(__file__).resolve().with_name("cluster_values.yaml")
Outcome = subprocess.CompletedProcess[str]


def is_ready(pod: Json) -> bool:
    conditions = {condition["type"]: condition["status"] for condition in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and not is_terminating(pod)


def is_terminating(pod: Json) -> bool:
    return "deletionTimestamp" in pod["metadata"]


def capture(*command: str | Path, env: dict[str, str] | None = None) -> Outcome:
    """Runs a command that may fail. Its error output is part of `stdout`."""
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=env)


def output_of(outcome: Outcome) -> str:
    if outcome.returncode:
        raise Failed(f"{' '.join(map(str, outcome.args))} exited with code {outcome.returncode}: {outcome.stdout}")
    return outcome.stdout


class ClusterRelease:
    def __init__(self, namespace: str, folder: Path, program: Path) -> None:
        self.namespace = namespace
        self.folder = folder
        self.program = program
        self.chart = CHART
        # Every install and upgrade gets these, so an upgrade without changes returns to them.
        self.values: Json = {}
        self.writer: LineWriter | None = None
        self.admin_token = ""
        self.begun = time.monotonic()
        folder.mkdir()

    # ---------------------------------------------------------------- Helm

    def chart_arguments(self, *changes: str) -> list[str]:
        """`changes` are flags, or KEY=VALUE for --set."""
        file = self.folder / "values.json"
        file.write_text(json.dumps(self.values))
        flags = [change if change.startswith("--") else f"--set={change}" for change in changes]
        return ["ouro", str(self.chart), f"--values={VALUES}", f"--values={file}", *flags]

    def try_helm(self, action: str, *arguments: str) -> Outcome:
        outcome = capture("helm", action, f"--namespace={self.namespace}", "--timeout=10m", *arguments)
        with (self.folder / "helm.log").open("a") as log:
            print("$", *outcome.args, file=log)
            print(outcome.stdout, file=log)
        return outcome

    def helm(self, action: str, *arguments: str) -> str:
        return output_of(self.try_helm(action, *arguments))

    def install(self, *changes: str) -> None:
        self.helm("install", *self.chart_arguments("--wait", *changes))
        self.sign_in()

    def try_upgrade(self, *changes: str) -> Outcome:
        return self.try_helm("upgrade", *self.chart_arguments(*changes))

    def upgrade(self, *changes: str) -> None:
        output_of(self.try_upgrade("--wait", *changes))

    # ---------------------------------------------------------------- Kubernetes

    def kubectl(self, command: str, *more: str | Path) -> str:
        return kubectl(f"--namespace={self.namespace} {command}", *more)

    def create_namespace(self) -> None:
        kubectl(f"create namespace {self.namespace}")
        self.kubectl("create secret generic minio", *(f"--from-literal={name}={value}" for name, value in KEYS.items()))

    def objects(self, kinds: str, *more: str) -> list[Json]:
        return list(json.loads(self.kubectl(f"get {kinds} --output=json", *more))["items"])

    def pods(self, role: str = "") -> dict[str, Json]:
        """Returns the pods of one role or of all, by name. Those of hooks are left out."""
        selector = "app.kubernetes.io/name=ouro" + (f",app.kubernetes.io/component={role}" if role else "")
        return {pod["metadata"]["name"]: pod for pod in self.objects("pods", f"--selector={selector}")}

    def pod_ids(self, role: str = "") -> set[str]:
        return {pod["metadata"]["uid"] for pod in self.pods(role).values()}

    def logs(self, role: str) -> str:
        """For a pod that has not started, the text has the error of kubectl."""
        selector = f"--selector=app.kubernetes.io/component={role}"
        return capture("kubectl", f"--namespace={self.namespace}", "logs", selector, "--tail=-1").stdout

    def wait_for_pods(self, ingesters: int, replacing: set[str] | None = None) -> None:
        """Waits until there are that many ingesters, all pods are ready, and none has one of the ids `replacing`."""

        def is_settled() -> bool:
            pods = self.pods()
            return (
                sum(name.startswith("ouro-ingester-") for name in pods) == ingesters
                and all(map(is_ready, pods.values()))
                and not any(pod["metadata"]["uid"] in (replacing or ()) for pod in pods.values())
            )

        wait_for(f"{ingesters} ingesters, and all pods to be ready", is_settled)

    def replace_pods(self, *names: str) -> None:
        """Deletes pods at once, and waits until their successors are ready."""
        pods = self.pods()
        ingesters = len(self.pods("ingester"))
        self.kubectl("delete pod --wait=false", *names)
        self.wait_for_pods(ingesters, replacing={pods[name]["metadata"]["uid"] for name in names})

    # ---------------------------------------------------------------- Ouro

    def url(self, service: str) -> str:
        scheme = "https" if "tlsSecret" in self.values.get("http", {}) else "http"
        return f"{scheme}://ouro-{service}.{self.namespace}.svc:3100"

    def sign_in(self) -> None:
        """Gets a token of the administrator, as the chart's notes say."""
        pod = min(self.pods("ingester") or self.pods("single"))
        self.admin_token = self.kubectl(f"exec {pod} -- /ouro login --data /data --print-token").strip()
        path = "/ready" if self.values.get("mode") == "single" else "/ring"
        self.wait_until("the query Service", lambda: self.call("GET", path)[0] == 200)

    def use_token_of_hooks(self) -> None:
        """A sign-in does not survive the loss of the control group."""
        self.admin_token = base64.b64decode(self.kubectl("get secret ouro-hooks --output=jsonpath={.data.token}")).decode()

    def call(self, method: str, path: str, body: Json | None = None) -> tuple[int, str]:
        """Sends a request of the administrator to the query Service."""
        headers = {"Authorization": f"Bearer {self.admin_token}", "Content-Type": "application/json", "Accept": "application/json"}
        status, text = request(self.url("query") + path, None, headers, method, json.dumps(body).encode() if body else None)
        return status, text

    def try_ouro(self, *arguments: str | Path) -> Outcome:
        """Runs a command of the administrator against the query Service."""
        variables = {"OURO_ADDRESS": self.url("query"), "OURO_TOKEN": self.admin_token}
        if self.url("query").startswith("https:"):
            variables["OURO_CA_FILE"] = str(self.folder / "ca.crt")
        return capture(self.program, *arguments, env=variables | {"PATH": os.environ["PATH"]})

    def ouro(self, *arguments: str | Path) -> str:
        return output_of(self.try_ouro(*arguments))

    def ring(self) -> Json:
        """Raises OSError if there is no answer, which `wait_until` tolerates."""
        status, text = self.call("GET", "/ring")
        if status != 200:
            raise OSError(f"/ring answered {status}: {text[:300]}")
        return dict(json.loads(text))

    def voters(self) -> dict[str, set[str]]:
        """Returns the ingesters that vote in each Raft group."""
        return {group["name"]: {one["member"] for one in group["replicas"] if one["voter"]} for group in self.ring()["groups"]}

    def wait_for_replicas(self, ingesters: int) -> None:
        """Waits until each group has a leader and three active voters, and all ingesters hold some."""

        def is_settled(group: Json) -> bool:
            voters = [replica for replica in group["replicas"] if replica["voter"]]
            return bool(group["leader"]) and not group["moving"] and [voter["active"] for voter in voters] == [True] * 3

        def is_spread() -> bool:
            return all(map(is_settled, self.ring()["groups"])) and len(set().union(*self.voters().values())) == ingesters

        self.wait_until(f"replicas on {ingesters} ingesters", is_spread)

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        """Network errors count as false, because a Service may still route to a pod that has gone."""

        def holds() -> bool:
            try:
                return bool(condition())
            except OSError:
                return False

        wait_for(what, holds)

    # ---------------------------------------------------------------- checks

    def start_writer(self) -> None:
        """The writer's token is made by the API, so it exists only in the control group."""
        status, text = self.call("POST", "/api/v1/ouro/tokens", {"name": "writer", "all_tenants": True, "rights": ["read", "write"]})
        if status >= 300:
            raise Failed(f"creating the writer's token: {status} {text}")
        self.writer = LineWriter(self.url("push"), self.url("query"), json.loads(text)["token"])
        self.writer.start()
        self.verify("the install")

    def running_writer(self) -> LineWriter:
        assert self.writer, "the scene has not started a writer"
        return self.writer

    def verify(self, stage: str) -> None:
        """Checks that pushes succeed, and that no acknowledged line is missing."""
        try:
            self.check(f"after {stage}: {self.running_writer().verify()}", True)
        except Failed as error:
            raise Failed(f"after {stage}: {error}") from None

    def check(self, what: str, holds: object, found: object = "") -> None:
        if not holds:
            raise Failed(f"expected that {what}; found: {found}")
        print(f"  ok  {time.monotonic() - self.begun:4.0f} s  {what}", flush=True)

    def describe(self) -> str:
        """Saves the logs of all pods, and returns the state of pods and shards."""
        for pod in self.objects("pods"):
            name = pod["metadata"]["name"]
            (self.folder / f"{name}.log").write_text(capture("kubectl", f"--namespace={self.namespace}", "logs", name).stdout)
        (self.folder / "events.log").write_text(self.kubectl("events"))
        return f"{self.kubectl('get pods --output=wide')}{self.try_ouro('shards').stdout}The logs are in {self.folder}."

    def discard(self) -> None:
        """Removes the release without its hooks, and without waiting for ingesters."""
        if self.writer:
            self.writer.stop()
        self.kubectl("delete statefulsets,deployments,cronjobs,jobs --all --cascade=orphan")
        self.kubectl("delete replicasets --all --cascade=orphan")
        self.kubectl("delete pods --all --grace-period=1 --wait=false")
        run("kubectl", "delete", "namespace", self.namespace, "--wait=false")
