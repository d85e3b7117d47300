"""The agent reads real journals, receives from real syslog senders, and reads gzip files from a real S3 server.

journald runs in namespaces of its own, on folders of the test. MinIO comes from conda-forge. A part is skipped if the
machine has no user namespaces or no micromamba.
"""

import contextlib
import gzip
import json
import logging.handlers
import os
import signal
import socket
import ssl
import struct
import subprocess
import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.real.agent.process import Agent
from tests.real.harness import Ouro, Story, ask, free_ports, install, wait_for
from tests.real.marks import mark
from tests.real.stores.minio import S3_PASSWORD, S3_USER, Minio, install_minio

pytestmark = mark.agent_sources

TENANT = "sources"
JOURNAL_REMOTE = "/lib/systemd/systemd-journal-remote"
MACHINE_ID = "0123456789abcdef0123456789abcdef"
NAMESPACES = ["unshare", "--user", "--map-root-user", "--mount"]
JOURNALD_SETTINGS = """[Journal]
Storage=persistent
ReadKMsg=no
Audit=
ForwardToSyslog=no
ForwardToWall=no
RateLimitBurst=0
"""
RSYSLOG_SETTINGS = """
global(workDirectory="{folder}" defaultNetstreamDriverCAFile="{folder}/ca.pem"
       defaultNetstreamDriverCertFile="{folder}/client.pem" defaultNetstreamDriverKeyFile="{folder}/client.key")
module(load="imfile")
input(type="imfile" file="{folder}/rsyslog-input.txt" tag="rsyslog:" facility="local3" severity="warning")
action(type="omfwd" target="127.0.0.1" port="{udp}" protocol="udp")
action(type="omfwd" target="127.0.0.1" port="{tcp}" protocol="tcp")
action(type="omfwd" target="127.0.0.1" port="{tls}" protocol="tcp" tcp_framing="octet-counted"
       template="RSYSLOG_SyslogProtocol23Format" streamDriver="gtls" streamDriverMode="1" streamDriverAuthMode="x509/certvalid")
"""

Row = tuple[dict[str, str], int, str]


def run(*command: str | Path, **options: Any) -> str:
    done = subprocess.run([str(part) for part in command], check=True, stdout=subprocess.PIPE, timeout=60, **options)
    return str(done.stdout.decode(errors="replace"))


def read_rows(ouro: Ouro, selector: str) -> list[Row]:
    """The labels with the metadata, the time and the text of up to 5,000 lines."""
    form = {"query": selector, "since": "2h", "limit": 5000}
    streams = ask(f"{ouro.url}/loki/api/v1/query_range", form, {"X-Scope-OrgID": TENANT})["result"]
    return sorted(((one["stream"], int(when), line) for one in streams for when, line in one["values"]), key=lambda row: row[1])


def wait_for_rows(ouro: Ouro, selector: str, count: int) -> list[Row]:
    wait_for(f"{count} lines of {selector}", lambda: len(read_rows(ouro, selector)) >= count)
    return read_rows(ouro, selector)


def count_lines(ouro: Ouro, selector: str) -> int:
    form = {"query": f"sum(count_over_time({selector}[2h]))"}
    result = ask(f"{ouro.url}/loki/api/v1/query", form, {"X-Scope-OrgID": TENANT})["result"]
    return int(result[0]["value"][1]) if result else 0


def start_agent(story: Story, ouro: Ouro, name: str, settings: dict[str, Any], *args: str | Path) -> Agent:
    config = story.write(f"{name}.yaml", json.dumps({"address": ouro.url, "tenant": TENANT, **settings}))
    return Agent(story, "--config", config, *args, name=name, env={"PATH": os.environ["PATH"]})


def errors_of(agent: Agent) -> str:
    return " ".join(source["last_error"]["text"] for source in agent.status()["sources"] if source["last_error"])


# ---------------------------------------------------------------- the journal

def encode_fields(fields: dict[str, str]) -> bytes:
    """The form of journald's socket, and of its export format."""
    encoded = {name.encode(): value.encode() for name, value in fields.items()}
    return b"".join(name + b"\n" + struct.pack("<Q", len(value)) + value + b"\n" for name, value in encoded.items())


def write_journal(path: Path, numbers: range, start_micros: int, env: dict[str, str]) -> None:
    """Long messages are compressed."""
    export = b""
    for number in numbers:
        head = f"__REALTIME_TIMESTAMP={start_micros + number}\n__MONOTONIC_TIMESTAMP={number + 1}\n_BOOT_ID={MACHINE_ID}\n"
        message = f"entry {number} é\nsecond line" + " padding" * (number % 5 * 100)
        export += head.encode() + encode_fields({"MESSAGE": message, "PRIORITY": str(number % 8), "EMPTY": ""}) + b"\n"
    run(JOURNAL_REMOTE, f"--output={path}", "-", input=export, env=env, stderr=subprocess.DEVNULL)


def run_journalctl(folder: Path, *matches: str) -> list[dict[str, str]]:
    output = run("journalctl", f"--directory={folder}", "--output=json", "--all", *matches)
    return [json.loads(line) for line in output.splitlines()]


def check_journal_files(story: Story, ouro: Ouro) -> None:
    folder = story.folder / "remote"
    folder.mkdir()
    start_micros = int(time.time() - 60) * 1_000_000
    formats = [{}, {"SYSTEMD_JOURNAL_COMPACT": "0"}, {"SYSTEMD_JOURNAL_COMPACT": "0", "SYSTEMD_JOURNAL_KEYED_HASH": "0"}]
    for index, env in enumerate(formats):
        write_journal(folder / f"{index}.journal", range(index, 900, len(formats)), start_micros, env)
    entries = run_journalctl(folder)
    positions = story.write("positions.yaml", f"positions:\n  cursor-taken-over: {entries[499]['__CURSOR']}\n")
    jobs = [{"job_name": name, "journal": {"path": str(folder), "labels": {"job": name}, **keys}}
            for name, keys in {"whole": {"json": True}, "taken-over": {}}.items()]
    promtail = story.write("promtail.yaml", json.dumps({"positions": {"filename": str(positions)}, "scrape_configs": jobs}))
    agent = start_agent(story, ouro, "files", {}, "--promtail", promtail, "--address", ouro.url)

    expected = [(int(entry["__REALTIME_TIMESTAMP"]) * 1000, {name: value for name, value in entry.items() if name[:2] != "__"})
                for entry in entries]
    found = [(when, json.loads(line)) for _, when, line in wait_for_rows(ouro, '{job="whole"}', 900)]
    story.check("900 entries in three formats equal journalctl's", found == expected, f"{found[:1]} != {expected[:1]}")
    rest = [line for _, _, line in wait_for_rows(ouro, '{job="taken-over"}', 400)]
    story.check("reading continues at Promtail's cursor", rest == [entry["MESSAGE"] for entry in entries[500:]])
    agent.stop()


@contextlib.contextmanager
def private_host(story: Story) -> Iterator[Path]:
    """Yields a script that runs a program with the test's folders as `/run` and `/var/log`. Agents start through it."""
    for folder in ("run/systemd/journald.conf.d", "log/journal"):
        (story.folder / folder).mkdir(parents=True)
    story.write("run/systemd/journald.conf.d/zz-test.conf", JOURNALD_SETTINGS)
    story.write("machine-id", f"{MACHINE_ID}\n")
    binds = {"run": "/run", "log": "/var/log", "machine-id": "/etc/machine-id"}
    mounts = " && ".join(f'mount --no-mtab --bind "{story.folder / own}" {path}' for own, path in binds.items())
    enter = story.write("enter", f"#!/bin/sh\nexec {' '.join(NAMESPACES)} sh -c '{mounts} && exec \"$@\"' - \"$@\"\n")
    program = story.write("ouro-inside", f'#!/bin/sh\nexec "{enter}" "{story.ouro_path}" "$@"\n')
    enter.chmod(0o755)
    program.chmod(0o755)
    outside, story.ouro_path = story.ouro_path, program
    try:
        yield enter
    finally:
        story.ouro_path = outside


class Journald:
    """Writes to `/run/log/journal` until it is told to flush."""

    def __init__(self, story: Story, enter: Path) -> None:
        self.story = story
        self.enter = enter
        self.sent = 0
        self.folder = story.folder / "log/journal" / MACHINE_ID
        self.start()

    def start(self) -> None:
        self.socket = self.story.folder / "run/systemd/journal/socket"
        self.socket.unlink(missing_ok=True)
        env = {"PATH": os.environ["PATH"], "SYSTEMD_LOG_TARGET": "console"}
        self.child = self.story.start("journald", self.enter, "unshare", "--net", "/lib/systemd/systemd-journald", env=env)
        self.story.ready(self.child, "journald's socket", self.socket.exists)

    def send(self, count: int) -> None:
        """Returns when journald has stored the entries."""
        # The path of a socket must be short.
        with contextlib.chdir(self.socket.parent), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            for number in range(self.sent, self.sent + count):
                message = f"{number}" + " padding" * (number % 3 * 50)
                sender.sendto(encode_fields({"MESSAGE": message, "PRIORITY": "3", "SYSLOG_IDENTIFIER": "counter"}), "socket")
        self.sent += count
        self.control("--sync")

    def control(self, option: str) -> None:
        run(self.enter, "journalctl", option, stderr=subprocess.DEVNULL)


def check_journald(story: Story, ouro: Ouro, enter: Path) -> None:
    selector = '{job="systemd-journal", syslog_name="counter"}'
    rule = {"source_labels": ["__journal_syslog_identifier"], "target_label": "syslog_name"}
    agent = start_agent(story, ouro, "host", {"journal": {"relabel_configs": [rule]}})
    story.check("without a journal, the built-in job is silent", not agent.status()["sources"])
    journald = Journald(story, enter)
    journald.send(200)
    labels = wait_for_rows(ouro, f'{selector} | detected_level="error"', 200)[0][0]
    story.check("entries of /run/log/journal have a host, a service and a level", {"host", "service_name"} <= set(labels), str(labels))
    journald.control("--flush")
    for turn in range(8):
        journald.send(150)
        journald.control("--rotate")
        journald.send(150)
        agent.kill()
        if turn == 4:
            journald.child.end(signal.SIGKILL)
            journald.start()
        journald.send(100)
        journald.control("--rotate")
        agent.start()
        if turn % 3 == 2:
            wait_for_rows(ouro, selector, journald.sent)
            journald.control("--vacuum-files=2")
    journald.send(1)
    wait_for_rows(ouro, selector, journald.sent)
    losses = agent.status()["losses"]
    agent.stop()
    numbers = [int(line.split()[0]) for _, _, line in read_rows(ouro, selector)]
    story.check(f"{journald.sent} entries arrive once through a flush, 16 rotations, vacuums and kills",
                numbers == list(range(journald.sent)) and not losses, f"{len(numbers)} lines, losses {losses}")
    journald.child.end()


def check_journal_permission(story: Story, ouro: Ouro, enter: Path) -> None:
    (story.folder / "log/journal" / MACHINE_ID / "system.journal").chmod(0)
    drop_rights = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]
    program = story.ouro_path.read_text().replace(f'"{enter}"', f'"{enter}" {" ".join(drop_rights)}')
    story.ouro_path.write_text(program)
    agent = start_agent(story, ouro, "unprivileged", {"journal": {"matches": "A=b"}})
    wait_for("the error about permissions", lambda: "group systemd-journal" in errors_of(agent))
    story.check("a file without permission is an error that says what to do", True)
    agent.stop()


# ---------------------------------------------------------------- syslog

def make_certificate(story: Story, name: str, issuer: str | None) -> None:
    signing = ["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key", "-addext", "basicConstraints=CA:FALSE"] if issuer else []
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1",
        "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{name}.key", "-out", f"{name}.pem",
        *signing, cwd=story.folder, stderr=subprocess.DEVNULL)


def send_tls(story: Story, port: int, text: str, client: str | None, version: ssl.TLSVersion) -> bytes | None:
    """Returns the server's certificate."""
    context = ssl.create_default_context(cafile=story.folder / "ca.pem")
    context.maximum_version = version
    if client:
        context.load_cert_chain(story.folder / f"{client}.pem", story.folder / f"{client}.key")
    with socket.create_connection(("127.0.0.1", port)) as plain, context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
        secure.sendall(f"<14>1 - host python-tls - - - {text}\n".encode())
        return secure.getpeercert(binary_form=True)


def syslog_job(protocol: str, port: int) -> dict[str, Any]:
    section: dict[str, Any] = {"listen_address": f"127.0.0.1:{port}", "listen_protocol": "udp" if protocol == "udp" else "tcp",
                               "labels": {"job": protocol}, "use_incoming_timestamp": True, "label_structured_data": True}
    if protocol == "tls":
        section["tls_config"] = {"cert_file": "server.pem", "key_file": "server.key", "ca_file": "ca.pem"}
    rule = {"action": "labelmap", "regex": "__syslog_message_(app_name|severity|facility|sd_zoo.*)"}
    return {"job_name": protocol, "syslog": section, "relabel_configs": [rule]}


def check_plain_senders(story: Story, ouro: Ouro, ports: dict[str, int]) -> None:
    variants = {"udp": [["--udp", "--rfc3164"], ["--udp"]], "tcp": [["--tcp", "--rfc3164"], ["--tcp"], ["--tcp", "--octet-count"]]}
    for protocol, options in variants.items():
        for option in options:
            run("logger", "--server", "127.0.0.1", "--port", str(ports[protocol]), "--tag", "logger", *option,
                "--sd-id", "zoo@123", "--sd-param", 'tiger="hungry"', input=b"same\n" * 5, env={**os.environ, "TZ": "UTC"})
        rows = wait_for_rows(ouro, f'{{job="{protocol}", app_name="logger"}}', 5 * len(options))
        found = Counter((line, labels.get("sd_zoo_123_tiger")) for labels, _, line in rows)
        story.check(f"logger's equal lines arrive over {protocol} in each format",
                    found == {("same", None): 5, ("same", "hungry"): 5 * len(options) - 5}, str(found))
    handler = logging.handlers.SysLogHandler(("127.0.0.1", ports["tcp"]), "local5", socket.SOCK_STREAM)
    for text in ("one", "two"):
        handler.emit(logging.makeLogRecord({"msg": text, "levelname": "ERROR"}))
    rows = wait_for_rows(ouro, '{facility="local5", severity="error"}', 2)
    story.check("Python's handler ends its messages with NUL", [line for _, _, line in rows] == ["one", "two"])
    handler.close()


def check_rsyslog(story: Story, ouro: Ouro, ports: dict[str, int]) -> None:
    lines = [f"line {number // 2}" for number in range(100)]
    story.write("rsyslog-input.txt", "".join(f"{line}\n" for line in lines))
    config = story.write("rsyslog.conf", RSYSLOG_SETTINGS.format(folder=story.folder, **ports))
    rsyslog = story.start("rsyslog", "rsyslogd", "-n", "-iNONE", "-f", config, env={**os.environ, "TZ": "UTC"})
    for protocol in ports:
        rows = wait_for_rows(ouro, f'{{job="{protocol}", app_name=~"rsyslog:?", facility="local3", severity="warning"}}', 100)
        story.check(f"rsyslog's lines arrive in order over {protocol}", [line for _, _, line in rows] == lines, str(rows[:3]))
    rsyslog.end()


def check_tls(story: Story, ouro: Ouro, agent: Agent, port: int) -> None:
    make_certificate(story, "stranger", None)
    for client in (None, "stranger"):
        with contextlib.suppress(OSError):
            send_tls(story, port, "refused", client, ssl.TLSVersion.TLSv1_3)
    wait_for("the error of the handshake", lambda: "TLS handshake" in errors_of(agent))
    first = send_tls(story, port, "1.2", "client", ssl.TLSVersion.TLSv1_2)
    send_tls(story, port, "1.3", "client", ssl.TLSVersion.TLSv1_3)
    found = sorted(line for _, _, line in wait_for_rows(ouro, '{app_name="python-tls"}', 2))
    story.check("TLS 1.2 and 1.3 work, only with a certificate of the authority", found == ["1.2", "1.3"], str(found))
    make_certificate(story, "server", "ca")
    wait_for("the new certificate", lambda: send_tls(story, port, "again", "client", ssl.TLSVersion.TLSv1_3) != first)
    story.check("a renewed certificate is used without a restart", True)


def check_syslog(story: Story, ouro: Ouro) -> None:
    for name, issuer in (("ca", None), ("server", "ca"), ("client", "ca")):
        make_certificate(story, name, issuer)
    ports = dict(zip(("udp", "tcp", "tls"), free_ports(3)))
    agent = start_agent(story, ouro, "syslog", {"logs": [syslog_job(*listener) for listener in ports.items()]})
    check_plain_senders(story, ouro, ports)
    check_rsyslog(story, ouro, ports)
    check_tls(story, ouro, agent, ports["tls"])
    agent.stop()


# ---------------------------------------------------------------- a bucket

def fastly_object(minutes_ago: int, name: str, lines: list[str]) -> tuple[str, bytes]:
    """Fastly's default key and line, in a folder for each minute."""
    begun = time.gmtime(time.time() - 60 * minutes_ago)
    header = time.strftime("<134>%Y-%m-%dT%H:%M:%SZ cache-fra1 s3[1]: ", begun)
    key = time.strftime(f"logs/%Y/%m/%d/%H/%M/%Y-%m-%dT%H:%M:%S.000-{name}.log.gz", begun)
    return key, gzip.compress("".join(f"{header}{line}\n" for line in lines).encode(), 1)


def bucket_job(name: str, endpoint: str, password: str) -> dict[str, Any]:
    options = {"endpoint": endpoint, "allow_http": True, "region": "us-east-1", "access_key_id": S3_USER, "secret_access_key": password}
    return {"job_name": name, "bucket": {"url": "s3://cdn/logs", "options": options, "folders": "%Y/%m/%d/%H/%M",
                                         "window": "10m", "poll_interval": "200ms", "labels": {"job": name}}}


def check_bucket(story: Story, ouro: Ouro, program: Path) -> None:
    minio = Minio(story, program)
    endpoint = minio.url

    def send(method: str, key: str = "", body: bytes = b"") -> str:
        return minio.send(method, f"cdn/{key}", body)

    send("PUT")
    large = [f"GET /{os.urandom(100).hex()}" for _ in range(15_000)] * 2
    send("PUT", *fastly_object(3, "large", large))
    key, body = fastly_object(2, "damaged", ["x"])
    send("PUT", key, body[:12])
    key, body = fastly_object(1, "equal", ["GET /"] * 5)
    send("PUT", key, body)
    send("PUT", key.replace("equal", "equal_too"), body)
    jobs = [bucket_job("fastly", endpoint, S3_PASSWORD), bucket_job("refused", endpoint, "wrong-password")]
    # Without the server, the queue is full in the middle of the large object.
    ouro.child.end()
    agent = start_agent(story, ouro, "bucket", {"logs": jobs, "queue": {"max_size": "40MiB"}})
    wait_for("a full queue", lambda: agent.meter("ouro_agent_queues_full"))
    story.check("a full queue pauses the job within an object", any(source["lag_bytes"] > 1e6 for source in agent.status()["sources"]))
    agent.kill()
    ouro.start()
    agent.start()
    wait_for("all objects", lambda: count_lines(ouro, '{job="fastly"}') >= len(large) + 10)
    story.check("a damaged object is counted", [loss["reason"] for loss in agent.status()["losses"]] == ["object_damaged"])
    errors = errors_of(agent)
    story.check("a wrong key is an error without credentials", "403" in errors and S3_USER not in errors and "password" not in errors, errors)
    send("PUT", *fastly_object(2, "late [ü] 100% #1", ["late"]))
    listing = send("GET")
    wait_for_rows(ouro, '{job="fastly"} |= "late"', 1)
    agent.stop()
    total = count_lines(ouro, '{job="fastly"}')
    story.check("each line arrives once, also equal ones and those of a late object", total == len(large) + 11, str(total))
    story.check("the bucket is unchanged", send("GET") == listing and listing.count("<Key>") == 5)


def test_sources() -> None:
    install({JOURNAL_REMOTE: "systemd-journal-remote", "rsyslogd": "rsyslog", "/usr/lib/*/rsyslog/lmnsd_gtls.so": "rsyslog-gnutls",
             "logger": "bsdutils", "openssl": "openssl", "curl": "curl"})
    minio = install_minio()
    with Story("agent_sources") as story:
        ouro = story.ouro()
        check_journal_files(story, ouro)
        if subprocess.run([*NAMESPACES, "true"]).returncode == 0:
            with private_host(story) as enter:
                check_journald(story, ouro, enter)
                check_journal_permission(story, ouro, enter)
        else:
            print("  skipped: journald, which needs user namespaces")
        check_syslog(story, ouro)
        if minio:
            check_bucket(story, ouro, minio)
        else:
            print("  skipped: the bucket, whose server needs micromamba")
