"""A bucket of MinIO reaches its quota. Rows expire all the same, and flushes then resume without the loss of a line.

MinIO learns the size of a bucket from a scan, so this takes minutes.
"""

import base64
import json
import os
import subprocess
import time

from tests.real.harness import Story, ask, install, request, wait_for
from tests.real.marks import mark
from tests.real.senders.pushes import push_line
from tests.real.stores.minio import Minio, install_minio
from tests.real.stores.object_stores import ALLOW_HTTP, REGION, S3_KEYS, TENANT, Server, expect_success

pytestmark = [mark.full_bucket, mark.needs("micromamba")]

QUOTA_BYTES = 1 << 20
SCAN_SECONDS = 400


def is_full(minio: Minio) -> bool:
    try:
        minio.send("PUT", "ouro/room", b"1")
    except subprocess.CalledProcessError:
        return True
    return False


def start_server(story: Story, minio: Minio, retention: str) -> Server:
    objects = {"url": "s3://ouro/live", "options": S3_KEYS | ALLOW_HTTP | {"endpoint": minio.url}}
    compactor = {"interval": "2s", "grace": "5s", "segment_age": "1s"}
    server = Server(story, "ouro", {"objects": objects, "compactor": compactor, "limits": {"retention": {"logs": retention}}})
    server.wait_until_ready()
    return server


def flush(server: Server) -> bool:
    return bool(request(f"{server.url}/flush?wait=true", method="POST")[0] == 204)


def test_full_bucket() -> None:
    install({"curl": "curl"})
    program = install_minio()
    if program is None:
        raise SystemExit("full_bucket: installing MinIO needs micromamba")
    with Story("full_bucket") as story:
        minio = Minio(story, program, REGION)
        minio.send("PUT", "ouro")
        server = start_server(story, minio, "7d")
        for row in range(20):
            line = base64.b64encode(os.urandom(QUOTA_BYTES // 10)).decode()
            push_line(server.url, TENANT, {"job": "old"}, time.time() - 2 * 86400 + row, line)
        wait_for("the flush", lambda: flush(server))

        quota = json.dumps({"quota": QUOTA_BYTES, "size": QUOTA_BYTES, "quotatype": "hard"})
        minio.administer("set-bucket-quota", {"bucket": "ouro"}, quota.encode())
        wait_for("a full bucket", lambda: is_full(minio), SCAN_SECONDS)
        push_line(server.url, TENANT, {"job": "new"}, time.time(), "pushed while the bucket is full")
        server.child.end()

        server = start_server(story, minio, "1d")
        story.check("the bucket is still full", is_full(minio))
        confirm = ["compactor", "expired", "--confirm", "--of", TENANT["X-Scope-OrgID"]]
        expect_success(story, "a shorter retention is confirmed", *confirm, "--address", server.url)
        wait_for("room in the bucket", lambda: not is_full(minio), SCAN_SECONDS)
        wait_for("the flush", lambda: flush(server))

        streams = ask(f"{server.url}/loki/api/v1/query_range", {"query": '{job=~".+"}', "since": "3d"}, TENANT)["result"]
        lines = [value[1] for stream in streams for value in stream["values"]]
        story.check("only the expired lines are gone", lines == ["pushed while the bucket is full"], len(lines))
