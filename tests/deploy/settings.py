"""Checks the settings files of the deployments with `ouro … --check` and the environment of their processes."""

import base64
import os
import re
import secrets
import subprocess
import tempfile
from pathlib import Path

import yaml

from tests.deploy.manifests import expect, of, pods, sources
from tests.real.harness import Failed

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target"))
OURO = Path(os.environ.get("OURO", TARGET / "release/ouro")).resolve()


class Program:
    """The built program. `missing` says why it cannot check settings files, if it cannot."""

    def __init__(self, folder):
        self.folder, self.missing = folder, None
        if not OURO.exists():
            self.missing = f"{OURO} does not exist"
        elif subprocess.run([OURO, "run", "ruler", "--help"], capture_output=True).returncode != 0:
            self.missing = f"{OURO} is older than `ouro run`"

    def certificate(self, cluster, role, name):
        """Issues a certificate for a member. Returns {key in its Secret: content}."""
        certs = self.folder / "certs" / cluster
        if not certs.exists():
            self.run(["certs", "init", "--dir", certs, "--cluster", cluster])
        if not (certs / f"{name}.crt").exists():
            self.run(["certs", "issue", role, name, "--dir", certs])
        files = {"ca.crt": "ca.crt", "tls.crt": f"{name}.crt", "tls.key": f"{name}.key"}
        return {key: (certs / file).read_text() for key, file in files.items()}

    def run(self, args, env=None):
        done = subprocess.run([OURO, *args], env=env or {}, capture_output=True, text=True, cwd=self.folder)
        if done.returncode != 0:
            raise Failed(f"ouro {' '.join(map(str, args))} exited with code {done.returncode}: {done.stderr}")
        return done.stdout

    def check(self, files, args, env, moved):
        """Writes `files`, given as {path: text}, and checks the settings.

        `moved` maps paths in the container to paths in a local folder.
        """
        def here(text):
            for path, place in moved.items():
                text = text.replace(path, str(place))
            return text
        for place, text in files.items():
            place.parent.mkdir(parents=True, exist_ok=True)
            place.write_text(here(text))
        args, env = [here(arg) for arg in args], {name: here(value) for name, value in env.items()}
        self.run([*args, "--check"], env)
        # An invalid value must be refused. Otherwise `--check` did not read these settings.
        try:
            self.run([*args, "--check"], env | {"OURO_LOG__FORMAT": "song"})
        except Failed:
            return
        raise Failed(f"ouro {' '.join(args)} --check accepts an invalid value")


def variables(workload, spec):
    """Returns the environment variables that Kubernetes would set in the container."""
    fields = {"status.podIP": "10.1.2.3", "status.hostIP": "10.0.0.7",
              "metadata.name": f"{workload['metadata']['name']}-0",
              "metadata.labels['topology.kubernetes.io/zone']": "eu-1a"}
    env, [container] = {}, spec["containers"]
    for source in container.get("envFrom", []):
        env |= {source["prefix"] + key: "AKIA/0" for key in ("AWS_ACCESS_KEY_ID", "secret_access_key")}
    for variable in container.get("env", []):
        value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        env[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda found: env[found[1]], value)
    return env


def settings(documents, program, cluster):
    """Checks the settings files of all pods. Returns their number."""
    maps = {d["metadata"]["name"]: d["data"] for d in of(documents, "ConfigMap")}
    count = 0
    for count, (workload, labels, spec) in enumerate(pods(documents), 1):
        folder, role = Path(tempfile.mkdtemp(dir=program.folder)), labels["app.kubernetes.io/component"]
        files, [container] = {}, spec["containers"]
        for source in sources(spec):
            (_, source), = source.items()
            # The fallback settings would hide a mistake.
            for item in (item for item in source["items"] if item["path"] != "accepted.yaml"):
                # All pods of a role share a certificate. This works since `tls.names` disables the check of its name.
                tls = item["path"].startswith(("tls/", "https/"))
                found = program.certificate(cluster, role, role) if tls else maps.get(source["name"], {item["key"]: ""})
                if item["path"].startswith("tokens/"):
                    found = {item["key"]: f"ouro_{secrets.token_hex(8)}_{secrets.token_hex(32)}"}
                if item["path"] == "encryption/keys":
                    found = {item["key"]: base64.b64encode(secrets.token_bytes(32)).decode()}
                files[folder / "etc" / item["path"]] = found[item["key"]]
        moved = {"/etc/ouro": folder / "etc", "/data": folder / "data", "/cache": folder / "cache"}
        program.check(files, container["args"], variables(workload, spec), moved)
    return count


def compose(program):
    """Checks the settings files of the compose file. Returns their number."""
    services = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"]
    members = {name: service for name, service in services.items() if service["command"][0] == "run"}
    for name, service in members.items():
        folder, role = Path(tempfile.mkdtemp(dir=program.folder)), service["command"][1]
        for volume in service["volumes"]:
            source = volume.split(":")[0]
            there = not source.startswith(".") or (DEPLOY / source).exists()
            expect(name, there, f"mounts {source}, which does not exist")
        text = (DEPLOY / f"compose/{role}.yaml").read_text()
        certificate = program.certificate("ouro", role, name)
        places = {"ca.crt": "ca.crt", "tls.crt": f"{name}.crt", "tls.key": f"{name}.key"}
        files = {folder / "data/certs" / places[file]: content for file, content in certificate.items()}
        files[folder / f"etc/{role}.yaml"] = text
        moved = {"/etc/ouro": folder / "etc", "/data": folder / "data"}
        program.check(files, service["command"], service["environment"], moved)
    return len(members)
