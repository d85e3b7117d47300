"""Upgrades a cluster under load from the previous release, whose program is $OURO_PREVIOUS, and rolls it back on the way.

After each step, tokens, rules and silences are changed through every member that serves them, every role must do its
work, and every acknowledged row must be read back exactly once. `.ci/run upgrade` builds both programs.
"""

import contextlib
import os
from collections.abc import Callable
from concurrent.futures import Future
from pathlib import Path

from tests.real.harness import Failed, Story, meter, repeating, wait_for
from tests.real.upgrade.cluster import COMPACTOR, DISTRIBUTORS, INGESTERS, QUERIERS, RULERS, MixedCluster
from tests.real.upgrade.documents import Documents, MockWebhook
from tests.real.upgrade.load import STREAMS, TenantLoad

# Members without state. While only the first ones are upgraded, both programs serve each API side by side.
FIRST_STATELESS = [DISTRIBUTORS[0], QUERIERS[0], RULERS[0], COMPACTOR]
OTHER_STATELESS = [DISTRIBUTORS[1], QUERIERS[1], RULERS[1]]


class ClusterChecks:
    def __init__(self, story: Story, cluster: MixedCluster, webhook: MockWebhook) -> None:
        self.story = story
        self.cluster = cluster
        self.documents = Documents(cluster, webhook)
        self.loads = [TenantLoad(cluster, one.tenant, one.token) for one in self.documents.lasting]
        self.tasks: list[Future[None]] = []
        # That of the previous release, until all members are new.
        self.feature_version: float | None = None

    def start_load(self, stack: contextlib.ExitStack) -> None:
        for load in self.loads:
            self.tasks.append(stack.enter_context(repeating(load.push_batch)))
            self.tasks.append(stack.enter_context(repeating(load.check_counts)))

    def read_progress(self) -> dict[str, float]:
        """Returns a counter for the work of each role. It raises the error of a push or query that has failed."""
        for task in self.tasks:
            if task.done():
                task.result()
        url = self.cluster.url
        ingesters = [name for name in INGESTERS if name in self.cluster.children]
        return {
            **{f"requests of {load.tenant} to {name}": load.served[name] for load in self.loads for name in DISTRIBUTORS + QUERIERS},
            **{f"evaluations on {name}": meter(url(name), "ouro_rule_evaluations_total") or 0 for name in RULERS},
            "flushes": sum(meter(url(name), "ouro_flush_segments_total") or 0 for name in ingesters),
            "merges": meter(url(COMPACTOR), "ouro_compactor_jobs_total") or 0,
        }

    def verify(self, situation: str) -> None:
        before = self.read_progress()
        self.documents.change()
        self.documents.check()
        for work, count in before.items():
            wait_for(f"more {work}", lambda: self.read_progress()[work] > count)
        self.check_rows()
        versions = self.cluster.feature_versions()
        if self.feature_version is None:
            self.feature_version = max(versions)
        leader = self.cluster.control_leader()
        release = "previous" if self.cluster.programs[leader] == self.cluster.previous else "current"
        what = f"{situation} (feature version {self.feature_version:.0f}, {release} control leader)"
        self.story.check(what, versions == {self.feature_version}, f"the ingesters have the versions {versions}")

    def check_rows(self) -> None:
        for load in self.loads:
            for querier in QUERIERS:
                load.check_rows(querier)


def read_supported_version(story: Story) -> float:
    """A single process commits the highest feature version of its program before it is ready."""
    single = story.ouro()
    version = single.meter("ouro_feature_version")
    single.child.end()
    if not version:
        raise Failed(f"a single process reports the feature version {version}")
    return float(version)


def check_page_mail(story: Story, cluster: MixedCluster, expected: str) -> None:
    """An old querier that rewrites a page would turn its mail off."""
    path = "/api/v1/ouro/status-pages/main"
    panel = {"tenant": "pages", "title": "Top", "metric": "m", "top": {"label": "project", "days": 7, "limit": 5}}
    try:
        cluster.call(QUERIERS[0], "PUT", path, body={"title": "Status", "offers_mail": True, "panels": [panel]})
        answer = cluster.call(QUERIERS[0], "GET", path)
    except Failed as error:
        answer = str(error)
    story.check(f"a page that offers mail gets {expected}", expected in answer, answer)


def upgrade_all_but_one_ingester(story: Story, cluster: MixedCluster, verify: Callable[[str], None]) -> list[str]:
    """Returns the upgraded members. The control group is led by the old ingester first, and then by a new one."""
    cluster.replace(FIRST_STATELESS, story.ouro_path)
    verify("new members work with old ingesters")
    check_page_mail(story, cluster, "until all members are upgraded")
    old = cluster.control_leader()
    upgraded = [name for name in INGESTERS if name != old]
    cluster.replace(upgraded, story.ouro_path)
    verify("old and new members work with old and new ingesters")
    cluster.replace(OTHER_STATELESS, story.ouro_path)
    verify("only one ingester is old")
    outdated = cluster.ring(upgraded[0])["outdated"]
    story.check("the ring names the old ingester", outdated == [old], outdated)
    cluster.stop(old)
    verify("the old ingester is down")
    cluster.start(old, cluster.previous)
    verify("the old ingester is back")
    return FIRST_STATELESS + upgraded + OTHER_STATELESS


def finish_upgrade(story: Story, cluster: MixedCluster, checks: ClusterChecks, version: float) -> None:
    cluster.replace(INGESTERS, story.ouro_path)
    checks.verify("old members work with new ingesters")
    cluster.replace(FIRST_STATELESS + OTHER_STATELESS, story.ouro_path)
    wait_for(f"feature version {version:.0f}", lambda: cluster.feature_versions() == {version})
    checks.feature_version = version
    checks.verify("all members are new")
    check_page_mail(story, cluster, '"offers_mail":true')
    # A member without state that is down for long is forgotten. It can then return with the previous release.
    cluster.replace(FIRST_STATELESS, cluster.previous)
    checks.verify("old members without state return after the version has risen")
    cluster.replace(FIRST_STATELESS, story.ouro_path)
    checks.verify("all members are new again")


def test_rolling() -> None:
    story = Story("upgrade")
    previous = Path(os.environ.get("OURO_PREVIOUS", "")).resolve()
    if not previous.is_file():
        raise Failed("set OURO_PREVIOUS to the program of the previous release; .ci/previous-release builds it")
    with story:
        version = read_supported_version(story)
        webhook = MockWebhook()
        cluster = MixedCluster(story, previous, webhook.url)
        checks = ClusterChecks(story, cluster, webhook)
        with contextlib.ExitStack() as stack:
            checks.start_load(stack)
            checks.verify("all members are old")
            upgraded = upgrade_all_but_one_ingester(story, cluster, checks.verify)
            cluster.replace(upgraded[::-1], previous)
            checks.verify("all members are rolled back")
            finish_upgrade(story, cluster, checks, version)
        checks.check_rows()
        rows = sum(len(load.batch_times) for load in checks.loads) * STREAMS
        print(f"  ok  {rows} lines and as many samples are read back exactly once")
        panicked = {child.name for child in story.children if "panicked" in child.output()}
        story.check("no member has panicked", not panicked, panicked)
