"""Checks the chart's Job that runs the load generator."""

from collections.abc import Callable

from tests.deploy.api_server import Json
from tests.deploy.hooks import check_hooks
from tests.deploy.manifests import expect, of, valid

NAME = "ouro-loadtest"


def find_jobs(documents: list[Json]) -> list[Json]:
    return [job for job in of(documents, "Job") if job["metadata"]["name"] == NAME]


def render_pod(render: Callable[[Json], list[Json]], values: Json) -> Json:
    """Checks that the Job is valid and may reach the server. Returns the spec of its pod."""
    documents = render(values)
    [job] = find_jobs(documents)
    valid([job])
    check_hooks(documents)
    spec: Json = job["spec"]["template"]["spec"]
    flags = dict(arg.split("=", 1) for arg in spec["containers"][0]["args"] if "=" in arg)
    services = {service["metadata"]["name"] for service in of(documents, "Service")}
    for flag in ("--push", "--query"):
        expect(NAME, flags[flag].split("://")[1].split(".")[0] in services, f"has no Service for {flag}={flags[flag]}")
    return spec


def check_load_test(render: Callable[[Json], list[Json]]) -> None:
    expect(NAME, not find_jobs(render({})), "runs without being asked for")

    policy = {"enabled": True, "clients": [{"podSelector": {"matchLabels": {"app": "grafana"}}}]}
    plain = render_pod(render, {"loadtest": {"enabled": True, "flags": ["--for=1h"]}, "networkPolicy": policy, "access": {"mode": "open"}})
    [container] = plain["containers"]
    command = container["command"] + container["args"]
    expect(NAME, command[:3] == ["/ouro-loadtest", "run", "pypi"] and command[-1] == "--for=1h", f"runs {command}")
    expect(NAME, "env" not in container and "volumes" not in plain, "needs Secrets although access is open")

    values = {"loadtest": {"enabled": True, "tokenSecret": "load"}, "access": {"mode": "tokens"}, "http": {"tlsSecret": "https"}}
    secured = render_pod(render, values)
    [container] = secured["containers"]
    [variable] = container["env"]
    expect(NAME, variable["valueFrom"]["secretKeyRef"] == {"name": "load", "key": "token"}, f"has the token {variable}")
    expect(NAME, f"--header=Authorization: Bearer $({variable['name']})" in container["args"], "does not send its token")
    [volume] = secured["volumes"]
    [item] = volume["secret"]["items"]
    expect(NAME, f"--ca={container['volumeMounts'][0]['mountPath']}/{item['path']}" in container["args"], "lacks the authority")
