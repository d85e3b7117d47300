"""Pushes generated series into Ouro and Debian's Prometheus, and compares their answers to generated queries.

The same seed gives the same cases. To look for new differences:

    pytest tests/real/queries/promql.py --seed 7 --queries 10000
"""

import json
from typing import Any

from tests.real.harness import Story, difference, free_ports, install, request
from tests.real.marks import mark
from tests.real.queries.promql_cases import CaseGenerator
from tests.real.senders.pushes import encode_series, push_series

pytestmark = mark.promql


def start_prometheus(story: Story) -> str:
    address = f"127.0.0.1:{free_ports(1)[0]}"
    child = story.start("prometheus", "prometheus", f"--config.file={story.write('prometheus.yml', '{}')}", "--storage.tsdb.path=tsdb",
                        f"--web.listen-address={address}", "--web.enable-remote-write-receiver")
    story.ready(child, "Prometheus", lambda: request(f"http://{address}/-/ready")[0] == 200)
    return f"http://{address}"


def evaluate(url: str, form: dict[str, Any]) -> tuple[int, Any]:
    status, text = request(f"{url}/api/v1/{'query' if 'time' in form else 'query_range'}", form)
    return status, json.loads(text)


def test_promql(options) -> None:
    story = Story("promql")
    install({"prometheus": "prometheus"})
    with story:
        ouro = f"{story.ouro().url}/prometheus"
        prometheus = start_prometheus(story)
        generator = CaseGenerator(options.seed)
        series = [encode_series(labels, samples) for labels, samples in generator.series()]
        for url in (ouro, prometheus):
            push_series(url, {}, series)
        differences = []
        with_series = 0
        for _ in range(options.queries):
            form = {"query": generator.query(), **generator.times()}
            wanted_status, wanted = evaluate(prometheus, form)
            status, answer = evaluate(ouro, form)
            # 422 is a query that cannot be evaluated, such as one with ambiguous matches.
            if status != wanted_status or status not in (200, 422):
                differences.append(f"{form}: {status} {answer.get('error')}, wanted {wanted_status} {wanted.get('error')}")
            elif status == 200:
                with_series += bool(wanted["data"]["result"])
                if why := difference(wanted["data"], answer["data"]):
                    differences.append(f"{form}: {why}")
        report = "\n  ".join([f"{len(differences)} differ:", *differences[:30]])
        story.check(f"{options.queries} queries of seed {options.seed} have the same answers", not differences, report)
        story.check(f"{with_series} answers have series", with_series > options.queries / 2, "empty answers prove little")
