"""Compares Ouro with Prometheus by different clients: promtool, remote read, and readers of Parquet files.

One Prometheus scrapes itself and remote-writes into Ouro. promtool must print the same for both. A second one,
with Ouro as its `remote_read`, must answer queries like the first. Streamed remote reads must return the same series.
DuckDB and Polars must find the same samples in a Parquet file of `ouro export`. All this is checked from heads, and from
segments after a flush.
"""

import datetime
import json
import subprocess
import time

from tests.real.harness import Failed, Story, ask, difference, free_ports, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.queries.streamed import remote_read
from tests.real.senders.scraper import Scraper

pytestmark = mark.clients

# promtool sends no tenant header, and this is the tenant of such requests.
TENANT = "anonymous"
# The verdicts and figures that Ouro adds to a tenant.
ADDED_METRICS = "ouro_application_.+"
READER = """
global: {{scrape_interval: 1h}}
remote_read:
  - url: {ouro}/prometheus/api/v1/read
    read_recent: true
"""
QUERIES = ['up', 'prometheus_tsdb_head_series', 'rate(prometheus_http_requests_total[10s])',
           'sum by (handler) (prometheus_http_requests_total{code=~"2.."})', 'absent(nothing)',
           'max_over_time(process_resident_memory_bytes{job!="x"}[10s])']

READERS = ("duckdb>=1.4,<3", "polars>=2,<3")
# Prints the number of samples and the sum of their times, by metric and job.
COUNT = """
import duckdb, json, polars, sys
rows = duckdb.sql(f"select name, labels['job'], count(*), sum(epoch_ms(timestamp))::bigint from '{sys.argv[1]}' group by all")
print(json.dumps(sorted(rows.fetchall())))
found = polars.read_parquet(sys.argv[1]).group_by("name", job=polars.col("labels").map.get("job")).agg(
    count=polars.len(), times=polars.col("timestamp").dt.epoch("ms").sum())
print(json.dumps(sorted(found.rows())))
"""


def promtool(*args):
    done = subprocess.run(["promtool", "query", *args], capture_output=True, text=True, timeout=60)
    if done.returncode != 0:
        raise Failed(f"promtool query {' '.join(args)}: {done.stderr or done.stdout}")
    return sorted(done.stdout.splitlines())


def compare_promtool(story, prometheus, ouro, start, end, where):
    times = (f"--start={start}", f"--end={end}")
    for what, args in (
        ("instant", lambda url: ("instant", f"--time={end}", url, "up")),
        ("range", lambda url: ("range", *times, "--step=2s", url, "sum(prometheus_http_requests_total)")),
        ("series", lambda url: ("series", *times, "--match=up", "--match=go_goroutines", url)),
        ("labels", lambda url: ("labels", *times, url, "handler")),
    ):
        want, got = promtool(*args(prometheus)), promtool(*args(f"{ouro}/prometheus"))
        story.check(f"promtool query {what} prints the same {where}", want and want == got, f"{got}, wanted {want}")


def compare_remote_read(story, prometheus, reader, start, end, where):
    wrong = []
    for query in QUERIES:
        for path, at in (("query", {"time": end}), ("query_range", {"start": start, "end": end, "step": 2})):
            sides = [ask(f"{url}/api/v1/{path}", {"query": query, **at}) for url in (prometheus, reader)]
            why = "Prometheus has no series" if not sides[0]["result"] else difference(*sides)
            if why:
                wrong.append(f"{path} {query}: {why}")
    story.check(f"{len(QUERIES)} queries by remote read are the same {where}", not wrong, "\n  ".join(wrong))


def compare_streamed(story, prometheus, ouro, start, end, where):
    wrong, total = [], 0
    for matchers in ([("__name__", "=~", ".+"), ("__name__", "!~", ADDED_METRICS)], [("__name__", "=~", ".*_bucket"), ("le", "!=", "+Inf")]):
        sides = [remote_read(f"{url}/api/v1/read", matchers, start, end)
                 for url in (prometheus, f"{ouro}/prometheus")]
        # A response may contain series without samples in the time range. Leave them out.
        want, got = [[(labels, samples) for labels, samples in side if samples] for side in sides]
        total += len(want)
        if got != sorted(got, key=lambda one: one[0]):
            wrong.append(f"{matchers}: series are not sorted")
        if want != got:
            missing = [one for one in want if one not in got][:2]
            wrong.append(f"{matchers}: {len(got)} series, wanted {len(want)}; {missing} are missing")
    story.check(f"{total} streamed series are the same {where}", total > 100 and not wrong, "\n  ".join(wrong))


def compare_exported(story, python, prometheus, ouro, start, end, where):
    want = {}
    for labels, samples in remote_read(f"{prometheus}/api/v1/read", [("__name__", "=~", ".+")], start, end):
        counted = want.setdefault((dict(labels)["__name__"], dict(labels)["job"]), [0, 0])
        counted[0] += len(samples)
        counted[1] += sum(time for time, _ in samples)
    want = sorted([*key, *counted] for key, counted in want.items() if counted[0])
    file = story.folder / "samples.parquet"
    at = lambda seconds, millis: f"{datetime.datetime.fromtimestamp(seconds, datetime.UTC):%Y-%m-%dT%H:%M:%S}.{millis:03}Z"
    scraped = f'{{__name__=~".+", __name__!~"{ADDED_METRICS}"}}'
    # The end of a remote read is inclusive, and that of an export is not.
    ouro.client("export", scraped, "--from", at(start, 0), "--to", at(end, 1), "--force", "--parquet", str(file),
                tenant=TENANT)
    done = subprocess.run([python, "-c", COUNT, file], capture_output=True, text=True, timeout=60)
    found = dict(zip(("DuckDB", "Polars"), map(json.loads, done.stdout.splitlines())))
    for reader in ("DuckDB", "Polars"):
        wrong = [one for one in found.get(reader, []) if one not in want][:3]
        story.check(f"{reader} finds {sum(one[2] for one in want)} exported samples {where}", found.get(reader) == want,
                    f"{wrong} {done.stderr}")


def test_clients() -> None:
    story = Story("clients")
    python = virtual_environment(*READERS)
    with story:
        ouro = story.ouro()
        scraper = Scraper(story, ouro, TENANT, {"prometheus": (None, '{zone: "a"}')})
        [port] = free_ports(1)
        config = story.write("reader.yml", READER.format(ouro=ouro.url))
        url = f"http://127.0.0.1:{port}"
        child = story.start("reader", "prometheus", f"--config.file={config}",
                            f"--storage.tsdb.path={story.folder}/reader", f"--web.listen-address=127.0.0.1:{port}")
        story.ready(child, "the reader", lambda: request(f"{url}/-/ready")[0] == 200)
        wait_for("the first scrape", lambda: ask(f"{scraper.url}/api/v1/query", {"query": "up == 1"})["result"])
        # Send each kind of request once before the compared time range. Prometheus has metrics for each of its
        # handlers, and lists their labels whatever the range is.
        now = int(time.time())
        for at in ("query?query=up", f"query_range?query=up&start={now}&end={now}&step=1", "series?match[]=up",
                   "label/job/values", "labels"):
            request(f"{scraper.url}/api/v1/{at}")
        remote_read(f"{scraper.url}/api/v1/read", [("__name__", "=", "up")], now - 1, now)
        start = int(time.time()) + 12
        end = start + 8
        wait_for("everything to be shipped", lambda: time.time() > end and scraper.shipped(end))
        for where in ("from heads", "from segments"):
            compare_promtool(story, scraper.url, ouro.url, start, end, where)
            compare_remote_read(story, scraper.url, url, start, end, where)
            compare_streamed(story, scraper.url, ouro.url, start, end, where)
            compare_exported(story, python, scraper.url, ouro, start, end, where)
            ouro.flush()
