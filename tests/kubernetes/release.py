"""A release of the chart with tokens and HTTPS, and its tenants' view of it. Works within the cluster's network."""

import json
import os
from pathlib import Path
from typing import Any

from tests.kubernetes.commands import run
from tests.real.harness import ROOT, Failed, request, wait_for

Json = dict[str, Any]
NAMESPACE = "ouro"
URL = f"https://ouro-query.{NAMESPACE}.svc:3100"


def kubectl(command: str, *more: str | Path) -> str:
    return run("kubectl", *command.split(), *more)


def apply(*objects: Json) -> None:
    run("kubectl", "apply", "-f", "-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}).encode())


def create_certificate(folder: Path, namespace: str = NAMESPACE) -> None:
    """Creates the Secret for HTTPS, and makes this process trust its authority."""
    new_key = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()
    run(*new_key, "-subj", "/CN=authority", "-keyout", folder / "ca.key", "-out", folder / "ca.crt")
    names = f"subjectAltName=DNS:ouro-push.{namespace}.svc,DNS:ouro-query.{namespace}.svc"
    signed = ["-CA", f"{folder}/ca.crt", "-CAkey", f"{folder}/ca.key", "-addext", names, "-addext", "basicConstraints=CA:FALSE"]
    run(*new_key, *signed, "-subj", "/CN=ouro", "-keyout", folder / "tls.key", "-out", folder / "tls.crt")
    files = [f"--from-file={folder / name}" for name in ("ca.crt", "tls.crt", "tls.key")]
    kubectl(f"-n {namespace} create secret generic ouro-https", *files)
    os.environ["SSL_CERT_FILE"] = str(folder / "ca.crt")


def install_chart(values: Path) -> None:
    chart = ROOT / "helm/ouro"
    files = [f"--values={chart}/profiles/small.yaml", f"--values={values}"]
    run("helm", "install", "ouro", chart, f"--namespace={NAMESPACE}", *files, "--set=image.tag=test", "--wait", "--timeout=2m")
    wait_for("the Service", lambda: request(f"{URL}/ready")[0] == 200)


def sign_in() -> str:
    """Returns a token of the administrator, as the chart's notes say."""
    return kubectl(f"-n {NAMESPACE} exec ouro-0 -- /ouro login --data /data --print-token").strip()


class TenantView:
    """Queries of one tenant, with a token that can read only that tenant."""

    def __init__(self, administrator_token: str, tenant: str) -> None:
        headers = {"Authorization": f"Bearer {administrator_token}", "Content-Type": "application/json"}
        wanted = json.dumps({"name": f"reader-of-{tenant}", "tenants": [tenant], "rights": ["read"]})
        status, text = request(f"{URL}/api/v1/ouro/tokens", headers=headers, body=wanted.encode())
        if status >= 300:
            raise Failed(f"creating a token for {tenant}: {status} {text}")
        self.headers = {"Authorization": f"Bearer {json.loads(text)['token']}"}

    def fetch(self, path: str, form: Json | None = None) -> str:
        status, text = request(URL + path, form, self.headers)
        if status != 200:
            raise Failed(f"{path} {form} answered {status}: {text[:500]}")
        return str(text)

    def lines(self, query: str) -> list[str]:
        """Returns the lines of all streams, oldest first."""
        streams = json.loads(self.fetch("/loki/api/v1/query_range", {"query": query, "since": "1h", "limit": 5000}))["data"]["result"]
        return [line for _, line in sorted((int(entry[0]), entry[1]) for stream in streams for entry in stream["values"])]

    def values(self, query: str) -> list[float]:
        series = json.loads(self.fetch("/prometheus/api/v1/query", {"query": query}))["data"]["result"]
        return [float(one["value"][1]) for one in series]

    def tiles(self) -> list[str]:
        """Returns the names of the applications on Home."""
        return [application["name"] for application in json.loads(self.fetch("/api/v1/ouro/overview?since=15m"))["applications"]]
