"""Runs the commands of docs/guides/coming-from.md under live traffic, and then checks each verdict of `ouro compare`.

Prometheus 2 stands for Mimir, and its snapshot for the bucket. With LOKI=/path/to/loki, the logs come from a Loki with
its default limits. Otherwise, another Ouro stands for it. The test itself writes what Loki's ruler would record.
"""

import itertools
import json
import os
import re
import signal
import subprocess
import textwrap
import time
from pathlib import Path

from tests.real.harness import Ouro, Story, ask, free_ports, install, repeating, request, wait_for
from tests.real.marks import mark
from tests.real.operations.manual import make_search_path, read_examples
from tests.real.operations.moving_logs import SECOND, TENANT, HoldingProxy, LogSender
from tests.real.queries.loki_comparison.servers import flush_loki, start_loki
from tests.real.senders.pushes import encode_series, push_line, push_series

pytestmark = mark.moving

PAGE = Path(__file__).resolve().parents[3] / "docs/guides/coming-from.md"
START = int(time.time()) // 60 * 60 - 3000
RULE_SECONDS = 5
# A rule has its true value only with the whole history, or with the data of all agents.
TRUE_VALUES = {"job:orders:count1d": 160, "job:orders:min1d": 160, "agents": 2, "job:lines:count1d": 600}
PROMETHEUS_CONFIG = "rule_files: [rules/shop.yaml]\n"
FILES = {
    "loki.yaml": "schema_config: {configs: [{from: 2020-10-24, store: tsdb, schema: v13}]}",
    "mimir.yaml": "limits: {max_global_series_per_user: 0}",
    "rules/shop.yaml": f"""groups: [{{name: shop, interval: {RULE_SECONDS}s, rules: [
        {{record: 'job:orders:count1d', expr: 'sum(count_over_time(orders[1d]))'}},
        {{record: "job:orders:min1d", expr: 'min_over_time(job:orders:count1d[1d])'}},
        {{record: agents, expr: 'count(last_over_time(up[1h]))'}}]}}]""",
    "loki-rules/lines.yaml": f"""groups: [{{name: lines, interval: {RULE_SECONDS}s, rules: [
        {{record: 'job:lines:count1d', expr: 'sum(count_over_time({{job="traced"}}[1d]))'}}]}}]""",
    "dashboards/shop.json": json.dumps({
        "templating": {"list": [{"name": "job", "type": "query", "query": "label_values(orders, job)", "current": {"value": "gone"}}]},
        "panels": [{"title": "Shop", "targets": [{"expr": expr} for expr in (
            'orders{job="$job"}', '{job="$job"} |= "order"', 'sum(count_over_time({job="$job"}[$__auto]))',
            '{service_name=~".+"}')]}],
    }),
    "pods.json": json.dumps({
        "templating": {"list": [{"name": "pod", "type": "query", "datasource": "Loki", "query": "label_values(pod)"}]},
        "panels": [{"title": "Pod", "targets": [{"expr": 'sum(rate({pod="$pod"}[1m]))'}]}],
    }),
}
# Loki splits each of these by level.
SPLIT_QUERIES = [
    "count_over_time(LINES[1m])", "rate(LINES[1m]) > 0.5", "bytes_over_time(LINES[1m])", "count(rate(LINES[1m]))",
    "max(bytes_rate(LINES[1m]))", "topk(2, count_over_time(LINES[1m]))",
    *(f"{call}LINES | logfmt order | unwrap order [1m])"
      for call in ("min_over_time(", "max_over_time(", "avg_over_time(", "quantile_over_time(0.9, ")),
]


class OldPrometheus:
    """Has a counter that begins near zero, and records the rules."""

    def __init__(self, story: Story) -> None:
        self.story = story
        self.url = f"http://127.0.0.1:{free_ports(1)[0]}"
        child = story.start("prometheus", "prometheus", f"--config.file={story.write('prometheus.yml', '{}')}", "--storage.tsdb.path=tsdb",
                            f"--web.listen-address={self.url.removeprefix('http://')}", "--web.enable-remote-write-receiver",
                            "--web.enable-admin-api", "--web.enable-lifecycle")
        story.ready(child, "Prometheus", lambda: request(f"{self.url}/-/ready")[0] == 200)

        samples = [(START + 15 * n, 8.0 + 10 * n) for n in range(160)]
        push_series(self.url, {}, [encode_series({"__name__": "orders", "job": "shop"}, samples)])
        self.push_up(START)
        self.reload(PROMETHEUS_CONFIG)

    def reload(self, config: str) -> None:
        self.story.write("prometheus.yml", config)
        status, text = request(f"{self.url}/-/reload", method="POST")
        self.story.check("Prometheus takes its configuration", status == 200, text)

    def push_up(self, at: float) -> None:
        push_series(self.url, {}, [encode_series({"__name__": "up", "job": job}, [(at, 1)]) for job in ("a", "b")])

    def send_live(self) -> None:
        self.push_up(time.time())
        # Late in the interval, and so after the time at which Ouro's ruler is due.
        due = time.time() // RULE_SECONDS * RULE_SECONDS - 1 / 64
        push_series(self.url, {}, [encode_series({"__name__": "job:lines:count1d"}, [(due, TRUE_VALUES["job:lines:count1d"])])])

    def fill_bucket(self) -> None:
        name = json.loads(request(f"{self.url}/api/v1/admin/tsdb/snapshot", method="POST")[1])["data"]["name"]
        (self.story.folder / "tsdb/snapshots" / name).rename(self.story.folder / "bucket/infra")


class MoveShell:
    """Runs commands with the reader's variables."""

    def __init__(self, story: Story, loki: str, mimir: str) -> None:
        self.story = story
        self.env = {"PATH": make_search_path(story), "LOKI": loki, "MIMIR": mimir, "BLOCKS": "bucket", "TENANT": "infra"}

    def check(self, what: str, script: str, code: int = 0, expected: str = "") -> str:
        """Returns the last line of the output."""
        done = subprocess.run(["sh", "-ec", script], cwd=self.story.folder, env=self.env, capture_output=True, text=True, timeout=600)
        with (self.story.folder / "commands.log").open("a") as log:
            log.write(f"$ {script}\n{done.stdout}{done.stderr}")
        self.story.check(what, done.returncode == code and expected in done.stdout, f"{done.returncode}\n{done.stdout}{done.stderr}")
        return done.stdout.rstrip().rpartition("\n")[2]

    def compare_with(self, flags: str, code: int, expected: str) -> None:
        command = 'ouro compare --old-metrics-url "$MIMIR" --old-logs-url "$LOKI" --tenant infra'
        self.check(f"{flags}: {expected}", f"{command} {flags}", code, expected)

    def compare(self, query: str, code: int, expected: str, flags: str = "") -> None:
        self.compare_with(f"--query '{query}' {flags}".strip(), code, expected)


def format_time(seconds: float) -> str:
    return time.strftime("%FT%TZ", time.gmtime(seconds))


def start_old_logs(story: Story) -> LogSender:
    program = os.environ.get("LOKI")
    if program:
        url = start_loki(story, program, default_limits=True)
    else:
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        config = story.write("levels.yaml", "limits: {discover: {pushes: true}}")
        child = story.start("loki", story.ouro_path, "--config", config, "--data", "loki", "--listen", url.removeprefix("http://"))
        story.ready(child, "the old store of logs", lambda: request(f"{url}/ready")[0] == 200)

    sender = LogSender(url)
    sender.send_history(START)
    if program:
        flush_loki(url)
    return sender


def kill_import(shell: MoveShell, commands: str, proxy: HoldingProxy, ouro: Ouro) -> None:
    child = shell.story.start("import", "sh", "-c", f"exec {commands.strip()}", env=shell.env)
    shell.story.ready(child, "the middle of the import", proxy.is_holding.is_set, 300)
    child.end(signal.SIGKILL)
    ouro.child.end(signal.SIGKILL)

    proxy.is_released.set()
    ouro.start()


def run_steps(shell: MoveShell, prometheus: OldPrometheus, logs: LogSender, proxy: HoldingProxy) -> Ouro:
    page = PAGE.read_text()
    _values, conversion, listing, cutover, metric_import, log_import, comparison, handover = [
        example.commands for example in read_examples(page)]

    shell.check("the limits are converted", conversion)
    ouro: Ouro = shell.story.ouro("--config", "ouro.yaml")
    shell.env["OURO_ADDRESS"] = ouro.url
    shell.compare("rate(orders[15s])", 1, "Ouro has nothing")
    shell.env["RECORDED"] = shell.check("the recorded series are listed", listing)

    remote_write = textwrap.dedent(re.findall(r"(?s)```yaml\n( *remote_write:.*?)```", page)[0])
    # Debian's Prometheus does not send the headers of a remote write.
    remote_write = remote_write.replace("http://127.0.0.1:3100", HoldingProxy(ouro.url).url)
    prometheus.reload(PROMETHEUS_CONFIG + remote_write.replace("RECORDED", shell.env["RECORDED"]))
    logs.urls = [*logs.urls, ouro.url]
    wait_for("remote write", lambda: len(read_samples(f"{ouro.url}/prometheus", 'up{job="a"}')) > 4)
    shell.env["CUTOVER"] = shell.check("the agents write to both", f'{cutover}echo "$CUTOVER"')

    # A reader is slower than the evaluations that are under way.
    noted = time.time()
    wait_for("newer samples", lambda: all(max(read_samples(prometheus.url, name), default=0) > noted for name in TRUE_VALUES))
    prometheus.fill_bucket()
    shell.check("the metrics are imported", metric_import)

    kill_import(shell, log_import, proxy, ouro)
    shell.compare('sum(rate({job="pods"}[1m])) > 1000', 1, "DIFFERENT")
    shell.check("the import of logs is run again", log_import)
    shell.check("the answers agree", comparison, 0, "0 failed. The answers")
    shell.check("the rules are handed over", handover)
    return ouro


def read_samples(url: str, selector: str) -> dict[float, float]:
    result = ask(f"{url}/api/v1/query", {"query": f"{selector}[1h]"}, TENANT)["result"]
    return {at: float(value) for series in result for at, value in series["values"]}


def check_recorded(story: Story, name: str, old_url: str, ouro: Ouro, handover: float) -> None:
    def read_without_gap() -> dict[float, float]:
        samples = read_samples(f"{ouro.url}/prometheus", name)
        has_gap = any(later - at >= 2 * RULE_SECONDS for at, later in itertools.pairwise(sorted(samples)))
        # The backfill begins after two intervals.
        return {} if has_gap or max(samples) < handover + 3 * RULE_SECONDS else samples

    samples = wait_for(f"{name} to continue without a gap", read_without_gap)
    story.check(f"{name} has only true values", set(samples.values()) == {TRUE_VALUES[name]}, samples)

    old = read_samples(old_url, name)
    last_copied = max(at for at in samples if at in old and at < handover)
    old_intervals = {at // RULE_SECONDS for at in old}
    before = [at for at in samples if at <= last_copied and at // RULE_SECONDS in old_intervals]
    offsets_after = {round(at * 1000) % (RULE_SECONDS * 1000) for at in samples if at > last_copied}
    has_one_writer = before == [at for at in old if at <= last_copied] and len(offsets_after) == 1
    story.check(f"{name} has one writer at a time", has_one_writer, f"{list(old)} became {list(samples)}")


def check_equal_data(shell: MoveShell) -> None:
    shell.compare("count_over_time(orders[1m])", 0, "start of a window")
    shell.compare("rate(orders[15s])", 2, "start of a window")
    shell.compare("sum(rate(orders[5m]))", 0, "near zero")
    shell.compare("orders atan2 2", 0, "after atan2")
    shell.compare("missing", 2, "1 empty")
    shell.compare("rate(", 2, "1 failed")

    queries = [query.replace("LINES", '{service_name=~"shop|till"}') for query in SPLIT_QUERIES]
    shell.story.write("split.txt", "\n".join([*queries, '{service_name="till"} | logfmt']))
    shell.compare_with('--queries split.txt --to "$CUTOVER"', 0, "The answers agree.")
    shell.compare('{job="shop"}', 2, "only the 10 lines", "--limit 10")
    shell.compare_with("--dashboard pods.json", 0, "9 of 599 other values")


def check_unequal_data(shell: MoveShell, loki: str, ouro: Ouro) -> None:
    push_series(f"{ouro.url}/prometheus", TENANT, [encode_series({"__name__": "orders", "job": "shop"}, [(START + 20, 19.0)])])
    shell.compare("sum(rate(orders[5m]))", 1, "DIFFERENT")
    shell.compare("orders", 1, "samples, Ouro has")

    push_line(ouro.url, TENANT, {"job": "shop"}, START + 2, "planted")
    shell.compare('{job="shop"}', 1, 'the old system has nothing, Ouro has "planted"')
    shell.compare('count(rate({job="shop"}[1m]))', 1, "lines, Ouro has")

    # After more than 5,000 equal lines, and for a value of the variable that is not tried.
    push_line(loki, TENANT, {"job": "pods", "pod": "pod-1"}, START + 700, "lost")
    shell.compare('{job="pods"}', 1, 'the old system has "lost", Ouro has nothing')
    shell.compare_with("--dashboard pods.json", 1, 'pod="pod-1"')

    push_line(loki, TENANT, {"job": "late"}, START // 600 * 600 + 1, "after the last step")
    shell.compare('{job="late"}', 1, "Ouro has nothing", f"--step 10m --to {format_time(START // 600 * 600 + 2)}")


def test_moving() -> None:
    story = Story("moving")
    install({"prometheus": "prometheus"})
    with story:
        for folder in ("rules", "loki-rules", "dashboards", "bucket"):
            (story.folder / folder).mkdir()
        for name, text in FILES.items():
            story.write(name, text)

        prometheus = OldPrometheus(story)
        logs = start_old_logs(story)
        proxy = HoldingProxy(logs.urls[0], marker=f'["{(START + 200) * SECOND}"')
        shell = MoveShell(story, proxy.url, prometheus.url)

        with repeating(logs.send_live), repeating(prometheus.send_live):
            ouro = run_steps(shell, prometheus, logs, proxy)
            handover = time.time()
            for name in TRUE_VALUES:
                check_recorded(story, name, prometheus.url, ouro, handover)

        wrong = logs.find_wrong_lines(ouro.url)
        story.check(f"Ouro has each of {len(logs.sent)} lines once", not wrong, f"{len(wrong)} differ: {wrong[:10]}")
        check_equal_data(shell)
        check_unequal_data(shell, logs.urls[0], ouro)
