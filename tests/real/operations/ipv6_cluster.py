"""A cluster with tokens and HTTPS in a network that has only IPv6. Members get their settings as in the Helm chart."""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Story, request

INGESTERS = ["ingester-0", "ingester-1", "ingester-2"]
MEMBERS = [*INGESTERS, "distributor-0", "querier-0", "compactor-0", "compactor-1"]


def address_of(name: str) -> str:
    """An address of the greatest length, from the range for documentation."""
    return f"2001:db8:aaaa:bbbb:cccc:dddd:eeee:{0xf000 + MEMBERS.index(name):x}"


def member_port(name: str) -> int:
    return 4100 + MEMBERS.index(name)


def http_port(name: str) -> int:
    return 3100 + MEMBERS.index(name)


def url_of(name: str) -> str:
    return f"https://[{address_of(name)}]:{http_port(name)}"


def run_ip(command: str) -> None:
    subprocess.run(["ip", *command.split()], check=True)


def create_network(story: Story) -> None:
    run_ip("link set lo up")
    run_ip("address delete 127.0.0.1/8 dev lo")
    for name in MEMBERS:
        run_ip(f"address add {address_of(name)}/128 dev lo nodad")
    Path("/proc/sys/net/ipv6/bindv6only").write_text("1")
    hosts = story.write("hosts", "".join(f"{address_of(name)} {name}.test\n" for name in MEMBERS))
    subprocess.run(["mount", "--bind", hosts, "/etc/hosts"], check=True)


class Ipv6Cluster:
    def __init__(self, story: Story) -> None:
        """Creates the network, certificates and settings, and starts no member."""
        self.story = story
        self.children: dict[str, Child] = {}
        self.admin_token = ""
        create_network(story)
        self.admin_token = self.run("tokens generate")
        story.write("admin.token", self.admin_token)
        self.run("certs init")
        os.environ["SSL_CERT_FILE"] = str(story.folder / "certs/ca.crt")
        for name in MEMBERS:
            self.run(f"certs issue {name.split('-')[0]} {name} --host {address_of(name)} --host 127.0.0.1")
            self.write_settings(name, self.settings(name))

    def settings(self, name: str) -> dict[str, Any]:
        certificate = {"certificate": f"certs/{name}.crt", "key": f"certs/{name}.key"}
        seeds = [f"{seed}.test:{member_port(seed)}" for seed in INGESTERS]
        # A busy machine must not look like lost members.
        gossip = {"suspicion": "30s"}
        return {
            "listen": f"[::]:{http_port(name)}",
            "data": name,
            "http": {"tls": certificate},
            "cluster": {"member": name, "listen": f"[::]:{member_port(name)}", "seeds": seeds, "gossip": gossip},
            "tls": {"ca": "certs/ca.crt", **certificate},
            "access": {"mode": "tokens", "tokens": {"admin": {"file": "admin.token", "admin": True}}, "public_metrics": True},
            "objects": {"url": (self.story.folder / "objects").as_uri()},
            "shards": {"logs": 1, "metrics": 1},
            "ingester": {"placement": {"control": INGESTERS}},
            "compactor": {"interval": "1s"},
            "limits": {"deletion": True},
        }

    def write_settings(self, name: str, settings: dict[str, Any]) -> None:
        self.story.write("next.yaml", json.dumps(settings)).replace(self.story.folder / f"{name}.yaml")

    def start(self, name: str, zone: str | None = None) -> None:
        """Without `zone`, the member's address is its zone."""
        address = address_of(name)
        variables = {"OURO_CLUSTER__ADVERTISE": address, "OURO_CLUSTER__ZONE": address if zone is None else zone}
        files = ["--config", f"{name}.yaml", "--fallback-config", f"{name}.fallback.yaml"]
        command = [self.story.ouro_path, "run", name.split("-")[0], *files]
        self.children[name] = self.story.start(f"{name}.{len(self.story.children)}", *command, env=os.environ | variables)

    def wait_for_output(self, name: str, text: str) -> None:
        child = self.children[name]
        self.story.ready(child, f"{name} prints {text!r}", lambda: text in child.output(), 180)

    def status(self, name: str, path: str, token: str = "", method: str = "GET") -> int:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        return int(request(url_of(name) + path, headers=headers, method=method)[0])

    def run(self, command: str, member: str = "querier-0", text: str = "") -> str:
        """Runs `ouro COMMAND` as the administrator. Returns its output, or its error after `failed: `."""
        variables = {"OURO_ADDRESS": url_of(member), "OURO_TOKEN": self.admin_token, "OURO_CA_FILE": "certs/ca.crt",
                     "OURO_CLUSTER__ADVERTISE": address_of(member)}
        done = subprocess.run([self.story.ouro_path, *command.split()], env=os.environ | variables, cwd=self.story.folder,
                              input=text, capture_output=True, text=True, timeout=90)
        return f"failed: {done.stderr.strip()}" if done.returncode else str(done.stdout).strip()
