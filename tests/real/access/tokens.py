"""Real clients use tokens over HTTPS: the command line, Debian's Prometheus, and OpenTelemetry's SDK.

Also tests the link of the first run, the renewal of the certificate, and client certificates.
"""

import json
import os
import pty
import re
import ssl
import subprocess
from pathlib import Path

from tests.real.harness import Story, ask, free_ports, install, request, virtual_environment, wait_for
from tests.real.marks import mark
from tests.real.senders.otlp import REQUIREMENTS

pytestmark = mark.tokens


def run(story: Story, command: str, token: str = "", text: str = "") -> str:
    """Runs `ouro COMMAND`. Returns its output, or its error."""
    done = subprocess.run([story.ouro_path, *command.split()], env=os.environ | {"OURO_TOKEN": token}, cwd=story.folder,
                          input=text, capture_output=True, text=True, timeout=60)
    return str(done.stderr if done.returncode else done.stdout).strip()


def expect(story: Story, what: str, text: str, word: str) -> None:
    story.check(what, word in text, text)


def first_run(story: Story) -> None:
    """Starts a server in a terminal."""
    screen, terminal = pty.openpty()
    command = [story.ouro_path, "--access", "tokens", "--data", "first", "--listen", "127.0.0.1:0"]
    with subprocess.Popen(command, stdout=terminal, stderr=subprocess.PIPE, text=True, cwd=story.folder) as server:
        os.close(terminal)
        try:
            banner = ""
            while "--print-token" not in banner:
                banner += os.read(screen, 4096).decode()
            [(url, secret)] = re.findall(r"(http://\S+)/auth#(\w+)", banner)
            statuses = [request(f"{url}/config", headers={"Authorization": f"Bearer {secret}"})[0]]
            statuses += [request(f"{url}/auth/link", {"token": secret})[0] for _ in range(2)]
        finally:
            server.terminate()
        story.check("the first link is no token, and signs in once", statuses == [401, 200, 401], statuses)
        story.check("the log does not have the link", secret[-64:] not in server.communicate()[1])


def command_line(story: Story, writer: str, reader: str, admin: str) -> None:
    run(story, "push --label job=shop", writer, "sold\n")
    expect(story, "a token implies its tenant", run(story, 'query {job="shop"}', reader), "sold")
    expect(story, "another tenant is refused", run(story, "labels --tenant other", reader), "lacks the right read for tenant other")
    expect(story, "a missing token is explained", run(story, "labels"), "OURO_TOKEN")
    story.write("shop.log", "lost\n")
    expect(story, "a reader cannot push", run(story, "push shop.log --label job=shop --wait 5s", reader), "403")
    expect(story, "`ouro why` says so", run(story, "why", reader), "lacks the right write for tenant team")
    expect(story, "a writer cannot export", run(story, 'export {job="shop"} --logs --since 1h --parquet out', writer), "403")
    expect(story, "tokens are listed", run(story, "tokens list", admin), "in 90d")


def prometheus(story: Story, url: str, writer: str, reader: str) -> None:
    """One Prometheus writes with Basic authentication, and another one reads the samples back with a bearer token."""
    tls = {"ca_file": "certs/ca.crt"}
    sender, viewer = (f"127.0.0.1:{port}" for port in free_ports(2))
    write = {"url": f"{url}/api/v1/push", "tls_config": tls, "basic_auth": {"username": "any", "password": writer}}
    read = {"url": f"{url}/prometheus/api/v1/read", "tls_config": tls, "authorization": {"credentials": reader}, "read_recent": True}
    scrape = {"job_name": "self", "scrape_interval": "1s", "static_configs": [{"targets": [sender]}]}
    for name, address, config in [("sender", sender, {"scrape_configs": [scrape], "remote_write": [write]}),
                                  ("viewer", viewer, {"remote_read": [read]})]:
        child = story.start(name, "prometheus", f"--config.file={story.write(f'{name}.yaml', json.dumps(config))}",
                            f"--storage.tsdb.path={name}", f"--web.listen-address={address}")
        story.ready(child, name, lambda: request(f"http://{address}/-/ready")[0] == 200)
    found = wait_for("samples by remote read", lambda: ask(f"http://{viewer}/api/v1/query", {"query": "up"})["result"])
    story.check("Prometheus writes and reads", found[0]["metric"]["instance"] == sender, found)


def opentelemetry(story: Story, python: Path, url: str, agent: str, reader: str, admin: str) -> None:
    def send(protocol: str, token: str) -> str:
        # Over HTTP, an inherited REQUESTS_CA_BUNDLE would override the SDK's own variable.
        authority = dict.fromkeys(["OTEL_EXPORTER_OTLP_CERTIFICATE", "REQUESTS_CA_BUNDLE"], os.environ["OURO_CA_FILE"])
        env = os.environ | authority | {"OURO_TOKEN": token}
        command = [str(python), "-B", str(Path(__file__).parents[1] / "service/otlp_sender.py"), protocol, url, protocol]
        return subprocess.run(command, env=env, capture_output=True, text=True, timeout=60).stderr

    for protocol, refusal in [("http", "403"), ("grpc", "PERMISSION_DENIED")]:
        expect(story, f"the SDK is refused over {protocol}", send(protocol, reader), refusal)
        errors = send(protocol, agent)
        found = run(story, f'query {{service_name="shop"}} --tenant {protocol}', admin)
        story.check(f"the SDK pushes over {protocol} with a token of the settings", found.count("it broke") == 1, found + errors)


def renew_certificate(story: Story, port: int) -> None:
    before = ssl.get_server_certificate(("127.0.0.1", port))
    story.write("certs/web.crt", "half written")
    wait_for("the error", lambda: "keeps its previous certificate" in story.children[0].output())
    story.check("an invalid certificate is not used", ssl.get_server_certificate(("127.0.0.1", port)) == before)
    for file in story.folder.glob("certs/web.*"):
        file.unlink()
    run(story, "certs issue querier web --host 127.0.0.1")
    wait_for("the new certificate", lambda: ssl.get_server_certificate(("127.0.0.1", port)) != before)


def client_certificates(story: Story, reader: str) -> None:
    expect(story, "a token alone is refused", run(story, "labels", reader), "requires a client certificate")
    for folder, word in [("certs", "job"), ("foreign", "cannot connect")]:
        run(story, f"certs init --dir {folder}")
        run(story, f"certs issue querier client --dir {folder}")
        story.write(f"{folder}.pem", "".join(file.read_text() for file in story.folder.glob(f"{folder}/client.*")))
        expect(story, f"a client certificate from {folder}", run(story, f"labels --cert-file {folder}.pem", reader), word)
    expect(story, "a certificate alone is refused", run(story, "labels --cert-file certs.pem"), "401")


def test_tokens() -> None:
    story = Story("tokens")
    install({"prometheus": "prometheus"})
    python = virtual_environment(*REQUIREMENTS)
    with story:
        first_run(story)
        run(story, "certs init")
        run(story, "certs issue querier web --host 127.0.0.1")
        [port], agent = free_ports(1), run(story, "tokens generate")
        url, authority = f"https://127.0.0.1:{port}", str(story.folder / "certs/ca.crt")
        os.environ |= {"OURO_ADDRESS": url, "OURO_CA_FILE": authority, "SSL_CERT_FILE": authority}
        tokens = {"agent": {"file": str(story.write("agent.token", agent)), "all_tenants": True, "rights": ["write"]}}

        def start(tls: dict[str, str]) -> None:
            http = {"tls": {"certificate": "certs/web.crt", "key": "certs/web.key"} | tls}
            settings = {"listen": f"127.0.0.1:{port}", "http": http, "access": {"mode": "tokens", "tokens": tokens}}
            server = story.start("ouro", story.ouro_path, "--config", story.write("ouro.yaml", json.dumps(settings)))
            story.ready(server, "/ready", lambda: request(f"{url}/ready")[0] == 200)

        start({})
        admin = run(story, "login --print-token")
        writer, reader = (run(story, f"tokens create {right} --tenant team --rights {right} --expires-in 90d", admin)
                          for right in ("write", "read"))
        command_line(story, writer, reader, admin)
        opentelemetry(story, python, url, agent, reader, admin)
        prometheus(story, url, writer, reader)
        renew_certificate(story, port)
        story.check("Ouro shuts down", story.children[0].end() == 0)
        start({"client_ca": authority})
        client_certificates(story, reader)
