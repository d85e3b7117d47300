"""Checks the chart's Job that applies the files of projects."""

from collections.abc import Callable

import yaml

from tests.deploy.api_server import Json
from tests.deploy.hooks import check_hooks, events_of
from tests.deploy.manifests import expect, of, valid
from tests.real.harness import ROOT
from tests.real.operations.manual import read_blocks

NAME = "ouro-projects"
FILES = {"shop.yaml": "template: _small.yaml\n", "_small.yaml": "# {{ no template of Helm }}\nlimits: {retention: {logs: 48h}}\n"}

Renderer = Callable[[Json], list[Json]]


def find_own(documents: list[Json], kind: str) -> list[Json]:
    return [document for document in of(documents, kind) if document["metadata"]["name"] == NAME]


def hook_weight(job: Json) -> int:
    return int(job["metadata"]["annotations"].get("helm.sh/hook-weight", "0"))


def check_pod(documents: list[Json]) -> Json:
    """Checks that the Job is valid, runs last, waits for the server and may reach it. Returns the spec of its pod."""
    [job] = find_own(documents, "Job")
    valid([job, *find_own(documents, "ConfigMap")])
    check_hooks(documents)
    expect(NAME, events_of(job) == "post-install,post-upgrade", f"runs at {events_of(job)}")
    earlier = [other for other in of(documents, "Job") if other is not job and "post-upgrade" in (events_of(other) or "")]
    expect(NAME, all(hook_weight(other) < hook_weight(job) for other in earlier), "does not wait for the rollout")

    spec: Json = job["spec"]["template"]["spec"]
    [wait], [apply] = spec["initContainers"], spec["containers"]
    [address] = [arg.removeprefix("--address=") for arg in apply["args"] if arg.startswith("--address=")]
    services = {service["metadata"]["name"] for service in of(documents, "Service")}
    expect(NAME, address.split("://")[1].split(".")[0] in services, f"has no Service for {address}")
    expect(NAME, f"--query-address={address}" in wait["args"], "waits for another server")
    return spec


def find_volume(spec: Json, path: str) -> Json:
    [name] = [mount["name"] for mount in spec["containers"][0]["volumeMounts"] if mount["mountPath"] == path]
    [volume] = [volume for volume in spec["volumes"] if volume["name"] == name]
    return dict(volume)


def check_inline_files(render: Renderer) -> None:
    policy = {"enabled": True, "clients": [{"podSelector": {"matchLabels": {"app": "grafana"}}}]}
    documents = render({"projects": {"files": FILES}, "networkPolicy": policy, "access": {"mode": "open"}})
    spec = check_pod(documents)
    [files] = find_own(documents, "ConfigMap")
    expect(NAME, files["data"] == FILES, f"has the files {files['data']}")
    expect(NAME, events_of(files) is None, "hides a changed file from Argo CD")

    args = spec["containers"][0]["args"]
    expect(NAME, args[0] == "apply" and find_volume(spec, args[1])["configMap"]["name"] == NAME, f"runs {args}")
    expect(NAME, "--prune" not in args, "prunes without being asked to")
    expect(NAME, "secret" not in str(spec).lower(), "needs Secrets although access is open")


def check_secrets(render: Renderer) -> None:
    projects = {"configMap": "teams", "prune": True, "envSecret": "chats", "flags": ["--allow-similar-tenants"]}
    access = {"mode": "tokens", "tokens": {"sre": {"secret": "sre", "key": "admin", "admin": True}}}
    for hooks, secret, key in [({}, "ouro-hooks", "token"), ({"token": "sre"}, "sre", "admin")]:
        documents = render({"projects": projects, "access": access, "hooks": hooks, "http": {"tlsSecret": "https"}})
        spec = check_pod(documents)
        [apply] = spec["containers"]
        args = apply["args"]
        expect(NAME, not find_own(documents, "ConfigMap"), "has files of its own")
        expect(NAME, find_volume(spec, args[1])["configMap"]["name"] == "teams", "does not mount the existing ConfigMap")
        expect(NAME, {"--prune", "--allow-similar-tenants", "--token-file=/data/token"} <= set(args), f"runs {args}")
        expect(NAME, apply["envFrom"] == [{"secretRef": {"name": "chats"}}], "lacks the addresses of chats")

        token, authority = (source["secret"] for source in find_volume(spec, "/data")["projected"]["sources"])
        expect(NAME, token == {"name": secret, "items": [{"key": key, "path": "token"}]}, f"has the token {token}")
        is_trusted = authority["name"] == "https" and {"name": "SSL_CERT_DIR", "value": "/data"} in apply["env"]
        expect(NAME, is_trusted, "lacks the authority")


def check_projects(render: Renderer) -> None:
    expect(NAME, not find_own(render({}), "Job"), "runs without files")
    check_inline_files(render)
    check_secrets(render)
    check_pod(render({"mode": "single", "projects": {"files": FILES}}))

    blocks = read_blocks(ROOT / "docs/operating/kubernetes/gitops.md")
    [example] = [block for block in blocks if block.text.startswith("projects:")]
    check_pod(render(yaml.safe_load(example.text)))
