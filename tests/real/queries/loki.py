"""Pushes generated lines into Ouro and a real Loki, and compares their answers to generated queries.

LOKI is the path of Loki's program, or the URL of a running Loki. That one must be a single process with `auth_enabled`
and `querier.multi_tenant_queries_enabled`. It gets two new tenants, and is flushed.

The same seed gives the same cases. To look for new differences:

    LOKI=/path/to/loki pytest tests/real/queries/loki.py --seed 7 --queries 10000
"""

import os
import time
from concurrent.futures import ThreadPoolExecutor

from tests.real.harness import ROOT, Failed, Story
from tests.real.marks import mark
from tests.real.queries.loki_comparison.answers import Answer, find_difference
from tests.real.queries.loki_comparison.cases import Case, CaseGenerator
from tests.real.queries.loki_comparison.known_differences import KNOWN_DIFFERENCES, KnownDifference
from tests.real.queries.loki_comparison.lines import generate_streams
from tests.real.queries.loki_comparison.servers import LogServer, flush_loki, start_loki

pytestmark = mark.loki

DIFFERENCES_PAGE = "docs/reference/query-languages.md"


class Comparison:
    """Compares the servers in one state of their storage. Each request is sent once."""

    def __init__(self, loki: LogServer, ouro: LogServer) -> None:
        self.loki, self.ouro = loki, ouro
        self.answers: dict[tuple[str, str], Answer] = {}
        # The names of the known differences without which a case fails.
        self.seen: set[str] = set()

    def ask(self, server: LogServer, case: Case) -> Answer:
        key = server.url, str(case)
        if key not in self.answers:
            self.answers[key] = server.ask(case)
        return self.answers[key]

    def compare(self, case: Case, known: list[KnownDifference]) -> str | None:
        for difference in known:
            if difference.avoid:
                case = difference.avoid(case)

        reworded = case
        for difference in known:
            if difference.reword:
                reworded = difference.reword(reworded)

        want, got = self.ask(self.loki, reworded), self.ask(self.ouro, case)
        for difference in known:
            if difference.mask:
                want, got = difference.mask(case, want), difference.mask(case, got)
        return find_difference(case, want, got)

    def find_unknown_difference(self, case: Case) -> str | None:
        if not self.compare(case, []):
            return None
        if why := self.compare(case, KNOWN_DIFFERENCES):
            return f"{case}\n    {why}"

        for difference in KNOWN_DIFFERENCES:
            others = [other for other in KNOWN_DIFFERENCES if other is not difference]
            if difference.name not in self.seen and self.compare(case, others):
                self.seen.add(difference.name)
        return None

    def run(self, state: str, cases: list[Case]) -> list[str]:
        """Returns the unknown differences, and prints a summary."""
        with ThreadPoolExecutor(3) as pool:
            unknown = [f"{state}: {why}" for why in pool.map(self.find_unknown_difference, cases) if why]

        equal = sum(not self.compare(case, []) for case in cases)
        print(f"  {state}: {equal} equal, {len(cases) - equal - len(unknown)} with known differences, {len(unknown)} with others")
        return unknown


def test_loki(options) -> None:
    peer = os.environ.get("LOKI")
    if not peer:
        raise Failed("there is no Loki to compare with; set LOKI to the path of its program, or to the URL of a running one")

    with Story("loki") as story:
        page = (ROOT / DIFFERENCES_PAGE).read_text()
        unlisted = [difference.name for difference in KNOWN_DIFFERENCES if f"| {difference.name} |" not in page]
        story.check(f"{DIFFERENCES_PAGE} lists the known differences", not unlisted, f"it lacks {unlisted}")

        prefix = f"compared-{time.time_ns()}-"
        process = story.ouro()
        ouro = LogServer(process.url, prefix)
        loki = LogServer(peer.rstrip("/") if "://" in peer else start_loki(story, peer), prefix)

        # Loki refuses old lines, and splits queries at full hours. So all times lie within the previous hour.
        start_seconds = int(time.time()) // 3600 * 3600 - 3000
        for server in (loki, ouro):
            for tenant in ("a", "b"):
                server.push(tenant, generate_streams(f"{options.seed}{tenant}", start_seconds))
        generator = CaseGenerator(options.seed, start_seconds)
        cases = [generator.case() for _ in range(options.queries)]

        before = Comparison(loki, ouro)
        unknown = before.run("before the flush", cases)
        process.flush()
        flush_loki(loki.url)
        after = Comparison(loki, ouro)
        after.seen = before.seen
        unknown += after.run("after the flush", cases)

        if unseen := [difference.name for difference in KNOWN_DIFFERENCES if difference.name not in after.seen]:
            print(f"  these known differences did not occur: {', '.join(unseen)}")
        report = story.write("differences.txt", "".join(f"{why}\n" for why in unknown))
        excerpt = "\n  ".join([f"{len(unknown)} are in {report}:", *unknown[:30]])
        story.check(f"{options.queries} queries of seed {options.seed} have only known differences", not unknown, excerpt)

        with_results = sum(after.ask(ouro, case).has_results() for case in cases)
        story.check(f"{with_results} answers have results", with_results > options.queries / 2, "empty answers prove little")
