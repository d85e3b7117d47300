#!/usr/bin/env python3
"""Runs the commands of docs/guides/coming-from.md, and then checks each verdict of `ouro compare`.

Prometheus 2 stands for Mimir, and its snapshot for the bucket. Another Ouro stands for Loki.
"""

import json
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from harness import Story, free_ports, install, request
from operations.manual import make_search_path, read_examples
from senders.pushes import encode_series, push_line, push_series

PAGE = Path(__file__).resolve().parents[3] / "docs/guides/coming-from.md"
TENANT = {"X-Scope-OrgID": "infra"}
START = int(time.time()) // 60 * 60 - 3000
FILES = {
    "loki.yaml": "{limits_config: {retention_period: 744h}, compactor: {retention_enabled: true}}",
    "mimir.yaml": "limits: {max_global_series_per_user: 0}",
    "rules/shop.yaml": "groups: [{name: shop, rules: [{record: 'job:orders:rate', expr: 'sum(rate(orders[5m]))'}]}]",
    "dashboards/shop.json": json.dumps({
        "templating": {"list": [{"name": "job", "type": "query", "query": "label_values(orders, job)", "current": {"value": "gone"}}]},
        "panels": [{"title": "Shop", "targets": [{"expr": expr} for expr in (
            'orders{job="$job"}', '{job="$job"} |= "order"', 'sum(count_over_time({job="$job"}[$__auto]))')]}],
    }),
}


def start_prometheus(story: Story) -> str:
    """Starts it with a counter that begins near zero, and puts a snapshot into `bucket/infra`."""
    url = f"http://127.0.0.1:{free_ports(1)[0]}"
    child = story.start("prometheus", "prometheus", f"--config.file={story.write('prometheus.yml', '{}')}", "--storage.tsdb.path=tsdb",
                        f"--web.listen-address={url.removeprefix('http://')}", "--web.enable-remote-write-receiver", "--web.enable-admin-api")
    story.ready(child, "Prometheus", lambda: request(f"{url}/-/ready")[0] == 200)
    samples = [(START + 15 * n, 8.0 + 10 * n) for n in range(160)]
    push_series(url, {}, [encode_series({"__name__": "orders", "job": "shop"}, samples)])

    name = json.loads(request(f"{url}/api/v1/admin/tsdb/snapshot", method="POST")[1])["data"]["name"]
    (story.folder / "tsdb/snapshots" / name).rename(story.folder / "bucket/infra")
    return url


def main() -> None:
    story = Story("moving", __doc__)
    install({"prometheus": "prometheus"})
    with story:
        for folder in ("rules", "dashboards", "bucket"):
            (story.folder / folder).mkdir()
        for name, text in FILES.items():
            story.write(name, text)

        loki = f"http://127.0.0.1:{free_ports(1)[0]}"
        child = story.start("loki", story.ouro_path, "--data", "loki", "--listen", loki.removeprefix("http://"))
        story.ready(child, "the old store of logs", lambda: request(f"{loki}/ready")[0] == 200)
        push_line(loki, TENANT, {"job": "shop"}, START + 1, "order 1")
        env = {"PATH": make_search_path(story), "LOKI": loki, "MIMIR": start_prometheus(story), "BLOCKS": "bucket", "TENANT": "infra"}

        def check(what: str, script: str, code: int, expected: str) -> None:
            done = subprocess.run(["sh", "-ec", script], cwd=story.folder, env=env, capture_output=True, text=True, timeout=120)
            story.check(what, done.returncode == code and expected in done.stdout, f"{done.returncode}\n{done.stdout}{done.stderr}")

        def compare(query: str, code: int, expected: str) -> None:
            command = 'ouro compare --old-metrics-url "$MIMIR" --old-logs-url "$LOKI" --tenant infra'
            check(f"{query}: {expected}", f"{command} --query '{query}'", code, expected)

        _values, conversion, *steps = [example.commands for example in read_examples(PAGE.read_text())]
        check("the limits are converted", conversion, 0, "")
        ouro = story.ouro("--config", "ouro.yaml")
        env["OURO_ADDRESS"] = ouro.url
        compare("rate(orders[15s])", 1, "Ouro has nothing")
        check("the other steps end with equal answers", "".join(steps), 0, "0 different, 0 empty, 0 failed")

        compare("count_over_time(orders[1m])", 0, "start of a window")
        compare("rate(orders[15s])", 2, "start of a window")
        compare("sum(rate(orders[5m]))", 0, "near zero")
        compare("orders atan2 2", 0, "after atan2")
        compare("missing", 2, "1 empty")
        compare("rate(", 2, "1 failed")

        push_series(f"{ouro.url}/prometheus", TENANT, [encode_series({"__name__": "orders", "job": "shop"}, [(START + 20, 19.0)])])
        push_line(ouro.url, TENANT, {"job": "shop"}, START + 2, "planted")
        compare("sum(rate(orders[5m]))", 1, "DIFFERENT")
        compare('{job="shop"}', 1, 'the old system has nothing, Ouro has "planted"')
        push_line(loki, TENANT, {"job": "late"}, START // 600 * 600 + 1, "late")
        end = time.strftime("%FT%TZ", time.gmtime(START // 600 * 600 + 2))
        command = f"""ouro compare --old-logs-url "$LOKI" --tenant infra --step 10m --to {end} --query '{{job="late"}}'"""
        check("lines after the last step count", command, 1, "Ouro has nothing")


if __name__ == "__main__":
    main()
