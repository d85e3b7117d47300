"""Ouro keeps its objects in real stores: MinIO for S3, and Azurite for Azure.

Each store goes through flushes, a compaction, a lost disk, a backup and a restore. MinIO grants only the rights that
docs/operating/object-store.md lists, and is behind a proxy that refuses bulk deletes. The usual mistakes in the settings of a
store must give errors that say what to set. On MinIO, a damaged repository is mended, and restored by the manual's steps.
"""

import base64
import contextlib
import http.client
import http.server
import json
import os
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.real.harness import ROOT, Story, ask, free_ports, install, request, wait_for
from tests.real.marks import mark
from tests.real.operations.manual import read_examples
from tests.real.senders.pushes import encode_series, post, push_line, push_series
from tests.real.stores.azurite import ACCOUNT, ACCOUNT_KEY, Azurite, install_azurite
from tests.real.stores.minio import S3_PASSWORD, S3_USER, Minio, install_minio

pytestmark = [mark.object_stores, mark.needs("micromamba")]

Options = dict[str, str]
TENANT = {"X-Scope-OrgID": "team"}
REGION = "eu-central-1"
S3_KEYS = {"region": REGION, "access_key_id": S3_USER, "secret_access_key": S3_PASSWORD}
AZURE_KEYS = {"account_name": ACCOUNT, "account_key": ACCOUNT_KEY}
ALLOW_HTTP = {"allow_http": "true"}
# Together they compress to 9 MB, which is more than one part of an upload.
LARGE_LINES, LARGE_LINE_ENTROPY = 300, 30_000


def run(story: Story, *args: object, env: Options | None = None) -> tuple[int, str]:
    """Runs `ouro ARGS` without the variables of this machine, which may have credentials. Returns its exit code and output."""
    done = subprocess.run([story.ouro_path, *map(str, args)], env={"HOME": str(story.folder), **(env or {})}, cwd=story.folder,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    return done.returncode, done.stdout


def expect_success(story: Story, what: str, *args: object) -> None:
    code, text = run(story, *args)
    story.check(what, code == 0, text)


def expect_error(story: Story, what: str, result: tuple[int, str], words: list[str]) -> None:
    code, text = result
    has_secret = S3_PASSWORD in text or ACCOUNT_KEY in text
    story.check(what, code != 0 and not has_secret and all(word in text for word in words), f"wanted {words} in: {text}")


class Server:
    """A single process with a new data folder."""

    def __init__(self, story: Story, name: str, settings: dict[str, Any]) -> None:
        self.config = story.write(f"{name}.yaml", json.dumps({"data": name, **settings}))
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.url = f"http://{address}"
        command = [story.ouro_path, "--config", self.config, "--listen", address]
        self.child = story.start(name, *command, env={"HOME": str(story.folder)})
        self.story = story

    def wait_until_ready(self) -> None:
        self.story.ready(self.child, "/ready", lambda: request(f"{self.url}/ready")[0] == 200)

    def count_requests(self, operation: str, outcome: str) -> float:
        pattern = rf'ouro_object_store_requests_total\{{operation="{operation}",outcome="{outcome}"\}} (\S+)'
        return sum(map(float, re.findall(pattern, request(f"{self.url}/metrics")[1])))

    def read_rows(self) -> tuple[list[str], int, float]:
        """Returns the short lines, the bytes of the large ones, and the sample."""
        logs = f"{self.url}/loki/api/v1"
        streams = ask(f"{logs}/query_range", {"query": '{job="short"}', "since": "1h"}, TENANT)["result"]
        [large] = ask(f"{logs}/query", {"query": 'sum(bytes_over_time({job="large"} != "?" [1h]))'}, TENANT)["result"]
        [sample] = ask(f"{self.url}/prometheus/api/v1/query", {"query": "last_over_time(answer[1h])"}, TENANT)["result"]
        lines = sorted(value[1] for stream in streams for value in stream["values"])
        return lines, int(float(large["value"][1])), float(sample["value"][1])


# ---------------------------------------------------------------- the life of a bucket

def push_rows(server: Server, at: float) -> None:
    for line in ("kept", "secret"):
        push_line(server.url, TENANT, {"job": "short"}, at, line)
    push_series(server.url, TENANT, [encode_series({"__name__": "answer"}, [(at, 42)])])
    values = [[str(int(at * 1e9) + row), base64.b64encode(os.urandom(LARGE_LINE_ENTROPY)).decode()] for row in range(LARGE_LINES)]
    body = json.dumps({"streams": [{"stream": {"job": "large"}, "values": values}]}).encode()
    post(f"{server.url}/loki/api/v1/push", body, TENANT | {"Content-Type": "application/json"})


def check_lifecycle(story: Story, name: str, bucket: str, options: Options) -> None:
    def settings(prefix: str, **compactor: str) -> dict[str, Any]:
        limits = {"deletion": True, "ingestion_rate": "100MiB", "ingestion_burst": "100MiB"}
        return {"objects": {"url": f"{bucket}/{prefix}", "options": options}, "limits": limits, "compactor": compactor}

    want = (["kept"], LARGE_LINES * LARGE_LINE_ENTROPY * 4 // 3, 42)
    at = time.time() - 60
    first = Server(story, f"{name}-first", settings("live", interval="500ms", segment_age="1s", delete_delay="1s", grace="3s"))
    first.wait_until_ready()
    push_rows(first, at)
    wait_for("the flush", lambda: request(f"{first.url}/flush?wait=true", method="POST")[0] == 204)
    story.check(f"{name}: a large segment is uploaded in parts", first.count_requests("part", "done") >= 2)

    status, text = request(f"{first.url}/loki/api/v1/delete", {"query": '{job="short"} |= "secret"', "start": int(at) - 1}, TENANT)
    story.check(f"{name}: a delete request is accepted", status == 204, text)
    wait_for("the delete request", lambda: "processed" in request(f"{first.url}/loki/api/v1/delete", headers=TENANT)[1])
    [segment] = re.findall(r'bytes=\d{7,} segment="([^"]+)"', first.child.output())
    wait_for("a delete", lambda: first.count_requests("delete", "done"))
    wait_for("the removal of the segment", lambda: "is not in the store" in run(story, "inspect", segment, "--config", first.config)[1])
    story.check(f"{name}: the compactor deletes objects", first.count_requests("delete", "failed") == 0)
    expect_success(story, f"{name}: ouro verify", "verify", "--config", first.config)
    expect_success(story, f"{name}: ouro backup", "backup", f"{bucket}/backups", "--config", first.config, "--address", first.url)
    first.child.end()

    second = Server(story, f"{name}-second", settings("live"))
    target = story.write(f"{name}-target.yaml", json.dumps(settings("restored")))
    expect_success(story, f"{name}: ouro restore", "restore", f"{bucket}/backups", "--config", target)
    restored = Server(story, f"{name}-restored", settings("restored"))
    for what, server in (("the restored bucket", restored), ("a process with an empty disk", second)):
        server.wait_until_ready()
        rows = server.read_rows()
        story.check(f"{name}: {what} has all rows but the deleted one", rows == want, rows)
        server.child.end()


@contextlib.contextmanager
def proxy_without_bulk_deletes(port: int) -> Iterator[str]:
    """Yields the URL of a proxy for a store on this machine."""
    class Forwarder(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.command == "POST" and "?delete" in self.path:
                self.send_error(501)
                return
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as store:
                store.request(self.command, self.path, body, dict(self.headers))
                answer = store.getresponse()
                self.send_response_only(answer.status)
                for header, value in answer.getheaders():
                    if header.lower() != "transfer-encoding":
                        self.send_header(header, value)
                # The client may have given up.
                with contextlib.suppress(ConnectionError):
                    self.end_headers()
                    self.wfile.write(answer.read())

        def log_message(self, *_: object) -> None:
            pass

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Forwarder) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{proxy.server_port}"
        proxy.shutdown()


def keys_with_documented_rights(minio: Minio) -> Options:
    [policy] = re.findall(r"(?s)```json\n(.*?)```", (ROOT / "docs/operating/object-store.md").read_text())
    answer = minio.assume_role(policy)
    tags = {"access_key_id": "AccessKeyId", "secret_access_key": "SecretAccessKey", "session_token": "SessionToken"}
    return {option: re.findall(f"<{tag}>(.*?)<", answer)[0] for option, tag in tags.items()}


# ---------------------------------------------------------------- a damaged repository

def damage_repository(minio: Minio, copies: list[str]) -> None:
    """Flips a bit in the rows of the first copy, cuts the second, removes the third, and flips a bit in each manifest."""
    flipped, cut, removed = copies[:3]
    for name in [flipped, *minio.list_objects("backups", "ouro/backup-manifests/")]:
        data = bytearray(minio.read_object(name))
        data[50] ^= 1
        minio.send("PUT", name, bytes(data))
    minio.send("PUT", cut, minio.read_object(cut)[:100])
    minio.send("DELETE", removed)


def check_damaged_repository(story: Story, minio: Minio) -> None:
    def settings(prefix: str) -> dict[str, Any]:
        return {"objects": {"url": f"s3://ouro/{prefix}", "options": S3_KEYS | ALLOW_HTTP | {"endpoint": minio.url}}}

    def back_up(server: Server) -> tuple[int, str]:
        return run(story, "backup", "s3://backups/ouro", "--config", server.config, "--address", server.url, "--keep", 1)

    minio.send("PUT", "backups")
    lost = Server(story, "lost", settings("lost"))
    lost.wait_until_ready()
    for number in range(5):
        push_line(lost.url, TENANT, {"job": "orders"}, time.time(), f"order {number}")
        wait_for("the flush", lambda: request(f"{lost.url}/flush?wait=true", method="POST")[0] == 204)
    story.check("the first backup is complete", "is complete" in back_up(lost)[1])
    segments = json.loads(request(f"{lost.url}/snapshot")[1])["catalog"]["segments"]
    own = [name for name, entry in segments.items() if "/logs-" in name and any(part["tenant"] == "team" for part in entry["tenants"])]
    copies = [minio.list_objects("backups", f"ouro/backup-objects/{name}")[0] for name in own]

    damage_repository(minio, copies)
    code, text = back_up(lost)
    story.check("the next one mends the repository", code == 0 and "is mended" in text and "is complete" in text, text)
    story.check("and replaces the first", "is deleted" in text, text)
    expect_success(story, "which then passes its check", "restore", "s3://backups/ouro", "--config", lost.config, "--check")
    lost.child.end()

    damage_repository(minio, copies)
    story.write("ouro.yaml", json.dumps(settings("salvaged")))
    section = (ROOT / "docs/operating/backup.md").read_text().split("### Restore from a damaged repository")[1]
    check, restore, finish = (run(story, *step.commands.split()[1:]) for step in read_examples(section))
    expect_error(story, "the manual's check names the lost rows", check, [f"logs of tenant team: {name}" for name in own[1:3]])
    expect_error(story, "its restore stops before the end", restore, ["--allow-missing"])
    story.check("its last step finishes the restore", finish[0] == 0 and "is restored" in finish[1], finish)

    salvaged = Server(story, "salvaged", settings("salvaged"))
    salvaged.wait_until_ready()
    form = {"query": '{job="orders"}', "since": "1h", "partial_response": "true"}
    answer = json.loads(request(f"{salvaged.url}/loki/api/v1/query_range", form, TENANT)[1])
    count = sum(len(stream["values"]) for stream in answer["data"]["result"])
    # The flipped bit may lie in Ouro's own lines, which can share the segment.
    story.check("only the named rows are lost", 2 <= count == 5 - finish[1].count("logs of tenant team"), (answer, finish))
    story.check("the query warns of them", bool(answer.get("warnings")), answer)
    push_line(salvaged.url, TENANT, {"job": "orders"}, time.time(), "a later order")
    code, text = back_up(salvaged)
    story.check("flushes and backups go on", code == 1 and "is written, but lacks rows" in text, text)
    salvaged.child.end()


# ---------------------------------------------------------------- mistakes

def write_settings(story: Story, url: str, options: Options) -> Path:
    path: Path = story.write("mistake.yaml", json.dumps({"objects": {"url": url, "options": options, "timeout": "10s"}}))
    return path


def check_plain_http(story: Story, endpoint: str) -> None:
    words = [endpoint, 'objects.options.allow_http to "true"']
    for url, keys, option, variable in [("s3://ouro", S3_KEYS, "endpoint", "AWS_ENDPOINT_URL"),
                                        ("az://ouro", AZURE_KEYS, "endpoint", "AZURE_STORAGE_ENDPOINT"),
                                        ("gs://ouro", {"bearer_token": "unused"}, "base_url", "GOOGLE_BASE_URL")]:
        config = write_settings(story, url, keys | {option: endpoint})
        expect_error(story, f"{url}: --check refuses plain HTTP", run(story, "--config", config, "--check"), words)
        config = write_settings(story, url, keys)
        result = run(story, "--config", config, "--check", env={variable: endpoint})
        expect_error(story, f"{url}: also in {variable}", result, words)
    config = write_settings(story, "s3://ouro", S3_KEYS | {"endpoint": endpoint})
    expect_error(story, "the start refuses it too", run(story, "--config", config, "--listen", "127.0.0.1:0"), words)


def check_refusals(story: Story, minio: Minio, azurite: Azurite) -> None:
    s3 = S3_KEYS | ALLOW_HTTP | {"endpoint": minio.url}
    azure = AZURE_KEYS | ALLOW_HTTP | {"endpoint": azurite.url}
    for what, url, options, words in [
        ("a missing bucket", "s3://missing", s3, ["s3://missing", "create it, or correct objects.url"]),
        ("a missing container", "az://missing", azure, ["az://missing", "create it, or correct objects.url"]),
        ("a wrong access key", "s3://ouro", s3 | {"access_key_id": "nobody"}, ["objects.options.access_key_id"]),
        ("a wrong secret key", "s3://ouro", s3 | {"secret_access_key": "wrong"}, ["objects.options.secret_access_key"]),
        ("a wrong account key", "az://ouro", azure | {"account_key": "d3Jvbmc="}, ["objects.options.account_key"]),
        ("missing rights", "s3://other", s3 | keys_with_documented_rights(minio), ["list, read, write and delete"]),
        ("a wrong region", "s3://ouro", s3 | {"region": "us-west-2"}, [f'objects.options.region to "{REGION}"']),
        ("virtual-hosted style", "s3://ouro", s3 | {"virtual_hosted_style_request": "true"}, ['virtual_hosted_style_request to "false"']),
        ("HTTPS to a plain port", "s3://ouro", s3 | {"endpoint": f"https://127.0.0.1:{minio.port}"}, ["http://", "allow_http"]),
        ("a key from `echo`", "s3://ouro", s3 | {"secret_access_key": f"{S3_PASSWORD}\n"}, ["secret_access_key has a line break"]),
        ("no scheme", "s3://ouro", s3 | {"endpoint": f"127.0.0.1:{minio.port}"}, ["begins with https:// or http://"]),
    ]:
        expect_error(story, f"{what} is explained", run(story, "verify", "--config", write_settings(story, url, options)), words)


def make_certificate(story: Story, name: str, *flags: object) -> Path:
    """Returns a folder with a certificate for 127.0.0.1 and its key. By default it is self-signed, with CA:TRUE."""
    folder: Path = story.folder / name
    folder.mkdir()
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}",
               "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "private.key", "-out", "public.crt"]
    subprocess.run([*command, *map(str, flags)], cwd=folder, capture_output=True, check=True)
    return folder


def check_certificates(story: Story, program: Path) -> None:
    own = make_certificate(story, "self-signed")
    authority = make_certificate(story, "authority")
    issued = make_certificate(story, "issued", "-CA", authority / "public.crt", "-CAkey", authority / "private.key",
                              "-addext", "basicConstraints=CA:FALSE")
    servers = {folder: Minio(story, program, REGION, folder) for folder in (own, issued)}
    for minio in servers.values():
        minio.send("PUT", "ouro")

    def verify(served: Path, env: Options, origin: str = "https://127.0.0.1") -> tuple[int, str]:
        config = write_settings(story, "s3://ouro", S3_KEYS | ALLOW_HTTP | {"endpoint": f"{origin}:{servers[served].port}"})
        return run(story, "verify", "--config", config, env=env)

    def trust(folder: Path) -> Options:
        return {"SSL_CERT_FILE": str(folder / "public.crt")}

    for what, (_, text) in [("a trusted self-signed certificate", verify(own, trust(own))),
                            ("one in SSL_CERT_DIR", verify(own, {"SSL_CERT_DIR": str(own)})),
                            ("a certificate of a private authority", verify(issued, trust(authority)))]:
        story.check(f"{what} is accepted", "there are no segments" in text, text)
    for what, result, words in [
        ("a self-signed certificate", verify(own, {}), ["CA:TRUE", "SSL_CERT_FILE"]),
        ("another than the trusted one", verify(own, trust(authority)), ["CA:TRUE", "SSL_CERT_FILE"]),
        ("an unknown authority", verify(issued, {}), ["authority", "SSL_CERT_FILE"]),
        ("a certificate for another name", verify(own, trust(own), "https://localhost"), ["subjectAltName=DNS:localhost"]),
        ("HTTP to a port with TLS", verify(own, {}, "http://127.0.0.1"), ["with https://"]),
        ("a missing file of authorities", verify(own, {"SSL_CERT_FILE": "missing.crt"}), ["SSL_CERT_FILE", "missing.crt"]),
    ]:
        expect_error(story, f"{what} is explained", result, words)

    objects = {"url": "s3://ouro", "options": S3_KEYS | {"endpoint": servers[issued].url}}
    server = Server(story, "untrusting", {"objects": objects})
    story.ready(server.child, "the advice in the log", lambda: "SSL_CERT_FILE" in server.child.output())
    server.child.end()
    check_commands(story, own)


def check_commands(story: Story, certificates: Path) -> None:
    """Ouro itself serves a self-signed certificate."""
    certificate = certificates / "public.crt"
    server = Server(story, "https", {"http": {"tls": {"certificate": str(certificate), "key": str(certificates / "private.key")}}})
    labels = ["labels", "--address", server.url.replace("http:", "https:")]
    story.ready(server.child, "an answer with --ca-file", lambda: run(story, *labels, "--ca-file", certificate)[0] == 0)
    expect_error(story, "commands need --ca-file for a self-signed certificate", run(story, *labels), ["CA:TRUE", "--ca-file"])
    server.child.end()


def test_object_stores() -> None:
    install({"openssl": "openssl", "curl": "curl"})
    minio_program = install_minio()
    if minio_program is None:
        raise SystemExit("object_stores: installing MinIO needs micromamba")
    azurite_program = install_azurite()
    with Story("object_stores") as story:
        minio = Minio(story, minio_program, REGION)
        azurite = Azurite(story, azurite_program)
        minio.send("PUT", "ouro")
        minio.send("PUT", "other")
        azurite.create_container("ouro")
        with proxy_without_bulk_deletes(minio.port) as proxy, ThreadPoolExecutor() as pool:
            s3 = S3_KEYS | keys_with_documented_rights(minio) | ALLOW_HTTP | {"endpoint": proxy}
            azure = AZURE_KEYS | ALLOW_HTTP | {"endpoint": azurite.url}
            lifecycles = [pool.submit(check_lifecycle, story, "s3", "s3://ouro", s3),
                          pool.submit(check_lifecycle, story, "azure", "az://ouro", azure),
                          pool.submit(check_damaged_repository, story, minio)]
            check_plain_http(story, minio.url)
            check_refusals(story, minio, azurite)
            check_certificates(story, minio_program)
            for lifecycle in lifecycles:
                lifecycle.result()
