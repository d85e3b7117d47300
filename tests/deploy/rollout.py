"""Runs the chart's rollout hook against a fake Kubernetes that enforces the hook's Role and replaces evicted pods."""

from collections.abc import Callable

from tests.deploy.api_server import ApiServer, Json, is_allowed
from tests.deploy.hooks import hook_command, hook_rules
from tests.deploy.manifests import expect, of
from tests.real.harness import Failed

# An evicted pod moves on by one phase with each listing.
NEXT_PHASE = {"evicted": "terminating", "terminating": "absent", "absent": "starting", "starting": "settling", "settling": "ready"}


class FakeCluster(ApiServer):
    """All pods are outdated, the last two are broken, and all volumes are too small."""

    def __init__(self, documents: list[Json]) -> None:
        super().__init__([])
        self.rules = hook_rules(documents, "rollout")
        sets = [item | {"status": {"updateRevision": "new"}} for item in of(documents, "StatefulSet")]
        self.labels = sets[0]["spec"]["selector"]["matchLabels"]
        self.phases = {f"{item['metadata']['name']}-{n}": "ready" for item in sets for n in range(item["spec"]["replicas"])}
        self.phases |= dict.fromkeys(sorted(self.phases)[-2:], "broken")
        self.claims: list[Json] = [
            {"kind": "PersistentVolumeClaim", "metadata": {"name": f"data-{pod}", "labels": self.labels},
             "spec": {"resources": {"requests": {"storage": "1Gi"}}}, "status": {"phase": "Bound"}}
            for pod in [*self.phases, "of-a-removed-ingester"]]
        self.sets = sets
        self.evicted: list[str] = []
        self.has_budget = False

    def pod(self, name: str, phase: str) -> Json:
        revision = "new" if name in self.evicted and phase != "terminating" else "old"
        metadata = {"name": name, "uid": name, "labels": self.labels | {"controller-revision-hash": revision},
                    "deletionTimestamp": "now" if phase == "terminating" else None}
        ready = {"type": "Ready", "status": str(phase in ("settling", "ready", "terminating"))}
        return {"kind": "Pod", "metadata": metadata, "status": {"conditions": [ready]}}

    def answer(self, method: str, path: list[str], labels: Json, body: Json) -> tuple[int, Json]:
        verb = {"GET": "list", "POST": "create", "PATCH": "patch"}[method]
        if not is_allowed(self.rules, verb, path):
            return 403, {"message": f"the Role does not allow to {verb} {path}"}
        if method == "POST":
            return self.evict(path[1])
        if path == ["statefulsets"]:
            self.phases = {name: NEXT_PHASE.get(phase, phase) for name, phase in self.phases.items()}
        for item in self.sets:
            own = [phase for name, phase in self.phases.items() if name.startswith(item["metadata"]["name"])]
            item["status"]["availableReplicas"] = own.count("ready")
        self.objects = self.sets + self.claims + [self.pod(*pod) for pod in self.phases.items() if pod[1] != "absent"]
        status, found = super().answer(method, path, labels, body)
        found.update(body)
        return status, found

    def evict(self, pod: str) -> tuple[int, Json]:
        if self.phases[pod] != "broken" and set(self.phases.values()) != {"ready"}:
            return 400, {"message": f"{pod} was evicted during {self.phases}"}
        if not self.has_budget:
            self.has_budget = True
            return 429, {}
        self.evicted.append(pod)
        self.phases[pod] = "evicted"
        return 201, {}


def check_rollout(documents: list[Json], run_program: Callable[[list[str]], str]) -> None:
    args = hook_command(documents, "rollout")
    with FakeCluster(documents) as cluster:
        run_program([*args, f"--address={cluster.url}", "--interval=1ms", "--timeout=1m"])
    expect("the rollout", sorted(cluster.evicted) == sorted(cluster.phases), f"evicted {cluster.evicted}")
    expect("the rollout", set(cluster.phases.values()) == {"ready"}, f"ended during {cluster.phases}")
    sizes = {claim["spec"]["resources"]["requests"]["storage"] for claim in cluster.claims[:-1]}
    expect("the rollout", sizes == {str(100 << 30)}, f"left volumes of {sizes}")

    with FakeCluster(documents) as cluster:
        cluster.rules = [rule for rule in cluster.rules if "patch" not in rule["verbs"]]
        try:
            output = run_program([*args, f"--address={cluster.url}", "--interval=1ms"])
        except Failed as error:
            output = str(error)
    expect("a refused volume", "cannot enlarge" in output and len(cluster.evicted) == len(cluster.phases), f"gives {output}")

    with FakeCluster(documents) as cluster:
        cluster.evicted = list(cluster.phases)
        output = run_program([*args, f"--address={cluster.url}", "--interval=1ms", "--timeout=10s"])
    expect("a rollout without outdated pods", "no pod has to be restarted" in output, f"waits for broken ones: {output}")
    expect("that rollout", "not ready yet: " + ", ".join(sorted(cluster.phases)[-2:]) in output, f"names no broken pod: {output}")
