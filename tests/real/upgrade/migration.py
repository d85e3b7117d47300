"""Saves every kind of document during an upgrade from $OURO_PREVIOUS, a release that keeps documents in the bucket.

The release saves first, then an old and a new querier side by side. Saves go on while the feature version rises, and the
queriers are killed in the migration. Every acknowledged save must remain, at its address, and a report with its bytes.
"""

import dataclasses
import itertools
import json
import os
import signal
import time
from pathlib import Path
from typing import Any

from tests.real.harness import Failed, Story, repeating, request, wait_for
from tests.real.upgrade.cluster import INGESTERS, MEMBERS, QUERIERS, RETRYABLE, MixedCluster, bearer
from tests.real.upgrade.documents import ALERTMANAGER, RULES, MockWebhook

API = "/api/v1/ouro"
DOCUMENTS_VERSION = 11
# A querier that is killed in a save can leave a claim, which stops others for 45 seconds.
SAVE_SECONDS = 150
# So many rounds fit into the quotas of a tenant.
ROUNDS_PER_TENANT = 20


@dataclasses.dataclass
class ExpectedAnswer:
    path: str
    headers: dict[str, str]
    text: str
    is_whole: bool = False
    status: int = 200

    def is_served_by(self, url: str) -> bool:
        status, text = request(url + self.path, headers=self.headers)
        if status != self.status or not (text == self.text if self.is_whole else self.text in text):
            raise ConnectionError(f"{status}: {text[:500]}")
        return True


class DocumentWriter:
    """Saves through one querier, and notes the answers that show each acknowledged save."""

    def __init__(self, cluster: MixedCluster, querier: str, name: str, tenant_prefix: str) -> None:
        self.cluster = cluster
        self.url = cluster.url(querier)
        self.name = name
        self.tenant_prefix = tenant_prefix
        self.tenant = f"{tenant_prefix}-0"
        self.rounds = 0
        self.expected: list[ExpectedAnswer] = []

    def headers(self) -> dict[str, str]:
        return bearer(self.cluster.admin_token) | {"X-Scope-OrgID": self.tenant, "Content-Type": "application/json"}

    def attempt(self, method: str, path: str, body: Any) -> tuple[int, str]:
        encoded = None if body is None else json.dumps(body).encode()
        status, text = request(self.url + path, headers=self.headers(), method=method, body=encoded)
        # A report cannot be closed while a shard has no leader.
        if status in RETRYABLE or status == 412:
            raise ConnectionError(f"{status}: {text}")
        if status >= 300:
            raise Failed(f"{method} {path} of {self.name} answered {status}: {text}")
        return status, text

    def send(self, method: str, path: str, body: Any = None) -> str:
        return str(wait_for(f"{method} {path} of {self.name}", lambda: self.attempt(method, path, body), SAVE_SECONDS)[1])

    def save(self, method: str, path: str, body: Any, text: str, shown_at: str = "") -> None:
        self.send(method, path, body)
        self.expected.append(ExpectedAnswer(shown_at or path, self.headers(), text))

    def save_round(self) -> None:
        self.tenant = f"{self.tenant_prefix}-{self.rounds // ROUNDS_PER_TENANT}"
        name = f"{self.name}-{self.rounds:04}"
        dashboard = f"{API}/dashboards/{name}"
        self.save("PUT", dashboard, {"title": "Draft"}, "Draft", f"{dashboard}/versions/1")
        self.save("PUT", dashboard, {"title": name}, name)
        self.save_search(name)
        self.save("POST", f"{API}/dismissals", {"application": name, "is_dismissed": True}, name)
        self.save("POST", f"{API}/errors/marks", {"application": name, "title": "GET / 500", "status": "ignored"}, name)
        self.save("POST", f"{API}/objectives", {"application": name, "objective": {"percent": 99.9, "days": 30}}, name)
        self.save_links(name)
        self.save_page(name)
        self.save_report(name)
        self.save_for_rulers(name)
        self.rounds += 1

    def save_search(self, name: str) -> None:
        self.save("PUT", f"{API}/searches/{name}", {"title": name, "query": '{a="b"}'}, name, f"{API}/searches")

    def save_links(self, name: str) -> None:
        link = {"title": name, "dashboard": {}, "queries": [], "range_seconds": 60, "expires": int(time.time()) + 86_400}
        kept, revoked = [json.loads(self.send("POST", f"{API}/links", link)) for _ in range(2)]
        self.send("DELETE", f"{API}/links/{revoked['id']}")
        self.expected.append(ExpectedAnswer(f"{API}/public/dashboard", {"X-Ouro-Link": kept["secret"]}, name))
        self.expected.append(ExpectedAnswer(f"{API}/public/dashboard", {"X-Ouro-Link": revoked["secret"]}, "", status=404))

    def save_page(self, name: str) -> None:
        """An installation has few pages, so each round replaces that of the last one."""
        managed = f"{API}/status-pages/{self.name}"
        public = f"/status/{self.name}/status.json"
        self.expected = [answer for answer in self.expected if answer.path not in (managed, public)]
        application = {"tenant": self.tenant, "application": "web", "name": f"Shop {name}"}
        self.save("PUT", managed, {"title": "Status", "applications": [application]}, f"Shop {name}")
        self.save("PUT", f"{managed}/notice", {"text": f"Notice {name}"}, f"Notice {name}", managed)
        self.expected.append(ExpectedAnswer(public, {}, f"Shop {name}"))

    def save_report(self, name: str) -> None:
        # An attempt without an answer may have closed the report, and its title cannot be used again.
        titles = (f"{name} {number}" for number in itertools.count())
        report: dict[str, Any] = {"month": "2024-03", "projects": [{"name": "Shop", "tenants": [self.tenant]}]}
        _, closed = wait_for(f"the report {name}", lambda: self.attempt("POST", f"{API}/reports", report | {"title": next(titles)}),
                             SAVE_SECONDS)
        path = f"{API}/reports/{json.loads(closed)['id']}"
        secret = json.loads(self.send("PUT", f"{path}/link"))["secret"]
        for choice in ["", "?format=csv"]:
            text = self.send("GET", path + choice)
            self.expected.append(ExpectedAnswer(path + choice, self.headers(), text, is_whole=True))
            self.expected.append(ExpectedAnswer(f"/reports/{secret}{choice}", {}, text, is_whole=True))

    def save_for_rulers(self, name: str) -> None:
        self.save("POST", f"{RULES}/shop", {"name": name, "rules": [{"alert": "Down", "expr": "up == 0"}]}, name)
        self.save("POST", f"{ALERTMANAGER}/silences", {"matchers": [{"name": "a", "value": name}], "endsAt": "2999-01-01T00:00:00Z"}, name)
        self.save("POST", "/api/v1/alerts/subscriptions", {"destination": {"kind": "receiver", "target": "mock"}, "application": name}, name)
        # A tenant has only one configuration, so each gets a tenant of its own.
        self.tenant = name
        config = {"route": {"receiver": name}, "receivers": [{"name": name}]}
        self.save("POST", "/api/v1/alerts", {"alertmanager_config": json.dumps(config)}, name)


class MigrationChecks:
    def __init__(self, story: Story, cluster: MixedCluster) -> None:
        self.story = story
        self.cluster = cluster
        self.writers: list[DocumentWriter] = []

    def add_writer(self, querier: str, tenant_prefix: str) -> DocumentWriter:
        self.writers.append(DocumentWriter(self.cluster, querier, f"writer-{len(self.writers)}", tenant_prefix))
        return self.writers[-1]

    def verify(self, situation: str) -> None:
        """Both queriers add to the documents of one tenant, and then both must show all saves so far."""
        for querier in QUERIERS:
            self.add_writer(querier, "shared").save_round()
        expected = [answer for writer in self.writers for answer in writer.expected]
        for querier, answer in itertools.product(QUERIERS, expected):
            what = f"{situation}: {answer.status} with {answer.text[:40]!r} at {answer.path} of {querier}"
            wait_for(what, lambda: answer.is_served_by(self.cluster.url(querier)), SAVE_SECONDS)
        print(f"  ok  {situation} ({len(expected)} answers of each querier)", flush=True)

    def block_migration(self) -> Path:
        """Puts a file where the bodies of one tenant need a folder. The migration stops there, after the writers' tenants."""
        writer = self.add_writer(QUERIERS[1], "remote")
        writer.save_search("blocked")
        objects = self.story.folder / "objects"
        [released] = (objects / "searches").glob(f"{writer.tenant}-*")
        obstacle: Path = objects / "documents" / released.name
        obstacle.parent.mkdir(exist_ok=True)
        obstacle.touch()
        return obstacle

    def has_record(self, kind: str) -> bool:
        return f'"kind":"{kind}"' in self.cluster.call(INGESTERS[0], "GET", "/snapshot")

    def interrupt_migration(self) -> None:
        """Replaces the last old member. The version may rise as soon as that has left, or only when it has returned."""
        cluster = self.cluster
        obstacle = self.block_migration()
        old = cluster.children[QUERIERS[1]]
        old.process.terminate()

        def has_begun() -> bool:
            if cluster.children[QUERIERS[1]] is old and not old.lives():
                cluster.spawn(QUERIERS[1], self.story.ouro_path)
            return self.has_record("migrated-searches")

        wait_for("the start of the migration", has_begun, SAVE_SECONDS)
        # Either of them may be the one that migrates.
        for querier in QUERIERS:
            cluster.children[querier].end(signal.SIGKILL)
        self.story.check("the queriers are killed in the migration", not self.has_record("migration"), "it was over")

        obstacle.unlink()
        for querier in QUERIERS:
            cluster.start(querier, self.story.ouro_path)
        wait_for("the end of the migration", lambda: self.has_record("migration"), SAVE_SECONDS)

    def finish_upgrade(self) -> None:
        # Each has its own tenants, because the release loses one of two concurrent saves of marks or objectives.
        first, second = [self.add_writer(querier, querier) for querier in QUERIERS]
        with repeating(first.save_round), repeating(second.save_round):
            wait_for("saves through both queriers", lambda: first.rounds and second.rounds)
            self.interrupt_migration()


def test_migration() -> None:
    story = Story("migration")
    previous = Path(os.environ.get("OURO_PREVIOUS", "")).resolve()
    if not previous.is_file():
        raise Failed("set OURO_PREVIOUS to the program of the previous release; .ci/previous-release builds it")
    with story:
        cluster = MixedCluster(story, previous, MockWebhook().url)
        checks = MigrationChecks(story, cluster)
        checks.verify("all members are old")
        cluster.replace([QUERIERS[0]], story.ouro_path)
        checks.verify("an old and a new querier work with old ingesters")
        cluster.replace([name for name in MEMBERS if name not in QUERIERS], story.ouro_path)
        checks.verify("only one querier is old")
        versions = cluster.feature_versions()
        story.check("the old querier holds the version back", max(versions) < DOCUMENTS_VERSION, versions)

        checks.finish_upgrade()
        checks.verify("the documents are migrated")
        panicked = {child.name for child in story.children if "panicked" in child.output()}
        story.check("no member has panicked", not panicked, panicked)
