"""Runs the hooks `prepare` and `renew` against a fake Kubernetes that enforces their Roles. As with Argo CD, no lookup helps."""

import base64
from collections.abc import Callable

from tests.deploy.api_server import ApiServer, Json, is_allowed
from tests.deploy.hooks import events_of, hook_command, hook_rules, written_by_hooks
from tests.deploy.manifests import expect, of, title
from tests.deploy.settings import Program
from tests.real.harness import Failed

Renderer = Callable[[Json], list[Json]]

# Values that the hook must refuse, and words of its message.
REFUSED: list[tuple[Json, str]] = [
    ({"limits": {"ingestion_rat": "1MiB"}}, "did you mean `ingestion_rate`"),
    ({"pod": {"env": [{"name": "OURO_LOG__FORMAT", "value": "song"}]}}, "song"),
    ({"objects": {"secret": "misspelled"}}, "objects.options.acess_id"),
    ({"ruler": {"rules": {"a": [{"name": "g", "rules": [{"record": "r", "expr": "sum("}]}]}}}, "ruler: rule file rules.yaml of a"),
    ({"ruler": {"pod": {"secrets": ["mail"]}}}, "ruler: the Secret mail does not exist"),
    ({"agent": {"enabled": True, "config": {"labls": {}}}}, "labls"),
    ({"cluster": {"name": "other"}, "hooks": {"check": False}}, 'cluster.name is "ouro"'),
    ({"ingester": {"zones": ["a", "b", "c"]}}, "the control group was formed by"),
    ({"ingester": {"volume": {"storageClass": "fast"}}}, "storageClass"),
    ({"mode": "agent", "agent": {"address": "http://other"}}, "mode is cluster"),
]


class HookCluster(ApiServer):
    def __init__(self, program: Program) -> None:
        keys = {"acess_id": base64.b64encode(b"a").decode()}
        super().__init__([{"kind": "Secret", "metadata": {"name": "misspelled"}, "data": keys}])
        self.program = program
        self.rules: list[Json] = []
        self.written: list[Json] = []
        self.printed = ""

    def answer(self, method: str, path: list[str], labels: Json, body: Json) -> tuple[int, Json]:
        verbs = {"GET": ["get" if path[1:] else "list"], "PUT": ["update"], "PATCH": ["patch", "create"]}[method]
        if not all(is_allowed(self.rules, verb, path) for verb in verbs):
            return 403, {"message": f"the Role does not allow to {verbs} {path}"}
        if method == "GET":
            return super().answer(method, path, labels, body)
        body["metadata"]["resourceVersion"] = "1"
        self.written.append(body)
        self.apply([body])
        return 200, body

    def apply(self, documents: list[Json]) -> None:
        self.objects = list({title(item): item for item in self.objects + documents}.values())

    def run_hook(self, documents: list[Json], name: str, *flags: str) -> str:
        """Returns the error, or nothing."""
        self.apply([item for item in documents if events_of(item)])
        self.rules = hook_rules(documents, name)
        self.written = []
        replaced = tuple(flag.partition("=")[0] for flag in flags)
        args = [arg.replace("=/data", f"={self.program.folder}") for arg in hook_command(documents, name) if not arg.startswith(replaced)]
        try:
            self.printed = self.program.run([*args, *flags, f"--address={self.url}"])
        except Failed as error:
            return str(error)
        return ""


def check_prepare(render: Renderer, program: Program) -> None:
    with HookCluster(program) as cluster:
        first = render({})
        error = cluster.run_hook(first, "prepare")
        expect("the first install", not error, f"gives {error}")
        expect("the first install", sorted(map(title, cluster.written)) == sorted(written_by_hooks(first)), "writes other objects")
        labels = [item["metadata"]["labels"] for item in cluster.written]
        expect("Argo CD", all(label == {"ouro/release": "ouro"} for label in labels), f"may prune objects with {labels}")
        cluster.apply(first)

        for values, words in REFUSED:
            error = cluster.run_hook(render(values), "prepare")
            expect(f"an upgrade with {values}", words in error and not cluster.written, f"gives {error!r}")
        for values, count in [({}, 0), ({"access": {"mode": "tokens"}, "agent": {"enabled": True}}, 5),
                              ({"limits": {"ingestion_rat": "1MiB"}, "hooks": {"check": False}}, 5)]:
            error = cluster.run_hook(render(values), "prepare")
            is_recorded = len(of(cluster.written, "ConfigMap")) == len(cluster.written) == count
            expect(f"an upgrade with {values}", not error and is_recorded, f"gives {error!r}, and writes {len(cluster.written)} objects")

        # The hook has neither the agent's token nor the folders of its node. Nor will the agent have /var/log/apache.
        jobs = [{"job_name": name, "static_configs": [{"labels": {"__path__": f"/var/log/{name}/*.gone"}}]} for name in ("nginx", "apache")]
        agent = {"enabled": True, "hostPaths": ["/var/log/nginx"], "config": {"host_metrics": True, "logs": jobs}}
        error = cluster.run_hook(render({"access": {"mode": "tokens"}, "agent": agent}), "prepare")
        warnings = [line for line in cluster.printed.splitlines() if "warning" in line]
        expect("the agent's files", not error and len(warnings) == 1 and "apache" in warnings[0], f"give {error!r} and {warnings}")

        for flags, count in [([], 0), (["--renew-before=2160h"], 5)]:
            error = cluster.run_hook(first, "renew", *flags)
            expect(f"a renewal with {flags}", not error and len(cluster.written) == count, f"gives {error!r}")
