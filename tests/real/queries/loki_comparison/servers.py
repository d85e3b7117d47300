"""Starts a Loki, and sends the same requests to Loki or Ouro."""

import json
import urllib.parse
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.real.harness import Failed, Story, free_ports, meter, request, wait_for
from tests.real.queries.loki_comparison.answers import Answer, read_answer
from tests.real.queries.loki_comparison.cases import Case
from tests.real.senders.pushes import post


@dataclass(frozen=True)
class LogServer:
    url: str
    # Begins the names of the tenants, so that one Loki can serve many runs.
    tenant_prefix: str

    def push(self, tenant: str, streams: list[dict[str, Any]]) -> None:
        headers = {"Content-Type": "application/json", "X-Scope-OrgID": self.tenant_prefix + tenant}
        post(f"{self.url}/loki/api/v1/push", json.dumps({"streams": streams}).encode(), headers)

    def ask(self, case: Case) -> Answer:
        params = dict(case.params)
        if case.query:
            params["match[]" if case.route == "series" else "query"] = case.query
        headers = {"X-Scope-OrgID": "|".join(self.tenant_prefix + tenant for tenant in case.tenants)}
        if case.categorizes_labels:
            headers["X-Loki-Response-Encoding-Flags"] = "categorize-labels"

        status, text = request(f"{self.url}/loki/api/v1/{case.route}?{urllib.parse.urlencode(params)}", headers=headers)
        return read_answer(case, status, text)


def start_loki(story: Story, program: str, default_limits: bool = False) -> str:
    """Starts one process with a folder as its store. Returns its URL.

    With `default_limits`, its limits, caches and retries stay at Loki's defaults.
    """
    http_port, grpc_port = free_ports(2)
    folder = story.folder / "loki"
    config = {
        "auth_enabled": True,
        "analytics": {"reporting_enabled": False},
        "tracing": {"enabled": False},
        "server": {"http_listen_address": "127.0.0.1", "http_listen_port": http_port, "log_level": "error",
                   "grpc_listen_address": "127.0.0.1", "grpc_listen_port": grpc_port},
        "common": {"instance_addr": "127.0.0.1", "path_prefix": str(folder), "replication_factor": 1,
                   "ring": {"kvstore": {"store": "inmemory"}, "instance_addr": "127.0.0.1"},
                   "storage": {"filesystem": {"chunks_directory": f"{folder}/chunks", "rules_directory": f"{folder}/rules"}}},
        "schema_config": {"configs": [{"from": "2020-10-24", "store": "tsdb", "object_store": "filesystem", "schema": "v13",
                                       "index": {"prefix": "index_", "period": "24h"}}]},
        "storage_config": {"use_thanos_objstore": False},
        "ingester": {"lifecycler": {"min_ready_duration": "0s"}, "flush_check_period": "1s"},
        "querier": {"multi_tenant_queries_enabled": True},
        # A repeated query must read the flushed lines. A retry only repeats an error.
        "query_range": {"cache_results": False, "cache_index_stats_results": False, "cache_volume_results": False,
                        "cache_series_results": False, "cache_label_results": False, "max_retries": 0},
        "limits_config": {"max_query_series": 10_000},
    }
    if default_limits:
        del config["query_range"]
        del config["limits_config"]

    child = story.start("loki", Path(program).resolve(), "-config.file", story.write("loki.json", json.dumps(config)))
    url = f"http://127.0.0.1:{http_port}"
    story.ready(child, "Loki", lambda: request(f"{url}/ready")[0] == 200, 120)
    return url


def flush_loki(url: str) -> None:
    status, text = request(f"{url}/flush", method="POST")
    if status != 204:
        raise Failed(f"Loki's /flush answered {status}: {text}")
    wait_for("Loki to drop its flushed chunks", lambda: meter(url, "loki_ingester_memory_chunks") == 0, 120)
