"""Compares the targets that the agent and Prometheus discover in files, over HTTP, in dnsmasq and in Docker.

It needs root. The test has its own network, /run and /etc/resolv.conf, so it reaches only the servers that it starts.
"""

import json
import re
import subprocess
import tarfile
from pathlib import Path

from tests.real.agent.discovered_targets import Json, TargetRecorder
from tests.real.harness import Story, call_in_process, install
from tests.real.marks import mark

pytestmark = [mark.agent_discovery, mark.needs("root")]

DOCKER_HOST = "unix:///run/discovery-docker.sock"
# Prometheus 2.42 does not have these.
NEWER_LABELS = re.compile("docker_host|docker_container_image")
# Too many for a datagram.
SERVICE_RECORDS = 20


def run(command: str, *more: str | Path) -> None:
    subprocess.run([*command.split(), *more], check=True, stdout=subprocess.DEVNULL)


def docker(command: str, *more: str | Path) -> None:
    run(f"docker --host {DOCKER_HOST} {command}", *more)


def start_name_server(story: Story) -> None:
    run("mount --bind", story.write("resolv.conf", "nameserver 127.0.0.1\nsearch other.test shop.test\n"), "/etc/resolv.conf")
    records = [f"--srv-host=_metrics._tcp.shop.test,web-{number}.shop.test,{9000 + number}" for number in range(SERVICE_RECORDS)]
    records += ["--host-record=web.shop.test,10.0.0.1,fd00::1", "--cname=www.shop.test,web.shop.test"]
    records += ["--mx-host=shop.test,mail.shop.test"]
    options = "--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --listen-address=127.0.0.1 --bind-interfaces"
    server = story.start("dnsmasq", "dnsmasq", *options.split(), *records)
    story.ready(server, "dnsmasq", lambda: "started" in server.output())


def start_containers(story: Story) -> None:
    options = f"--host={DOCKER_HOST} --data-root=/run/data --storage-driver=vfs --iptables=false --shutdown-timeout=1"
    daemon = story.start("dockerd", "dockerd", *options.split(), f"--config-file={story.write('daemon.json', '{}')}")
    story.ready(daemon, "dockerd", lambda: "API listen on" in daemon.output())
    with tarfile.open(story.folder / "image.tar", "w", dereference=True) as image:
        image.add("/bin/busybox", "busybox")
    docker("import", story.folder / "image.tar", "busybox")
    docker("network create --label team.name=shop shop")
    start_container("web --label a.b/c=d --expose 81 --expose 53/udp --publish 127.0.0.1:8080:80")
    start_container("plain --network shop")
    start_container("on-host --network host")


def start_container(options: str) -> None:
    docker(f"run --detach --stop-signal KILL --name {options} busybox /busybox sleep 600")


def define_jobs(recorder: TargetRecorder) -> dict[str, Json]:
    names = [{"names": ["www", "missing"], "type": kind, "port": 9100} for kind in ("A", "AAAA")]
    names += [{"names": ["_metrics._tcp.shop.test"]}, {"names": ["shop.test."], "type": "MX", "port": 25}]
    daemon = {"host": DOCKER_HOST, "refresh_interval": "1s"}
    return {
        "files": {"file_sd_configs": [{"files": ["targets-*.json", "targets.yaml"]}]},
        "http": {"http_sd_configs": [{"url": f"http://{recorder.address}/targets"}]},
        "dns": {"dns_sd_configs": names},
        "docker": {"docker_sd_configs": [daemon]},
        "filtered": {"docker_sd_configs": [{**daemon, "port": 9100, "filters": [{"name": "name", "values": ["plain", "late"]}]}]},
    }


def compare_targets() -> None:
    with Story("agent_discovery") as story:
        run("ip link set lo up")
        run("mount -t tmpfs tmpfs /run")
        start_name_server(story)
        start_containers(story)
        recorder = TargetRecorder()
        recorder.http_targets = [{"targets": ["a:1", "b:1"], "labels": {"__meta_zone": "x"}}]
        story.write("targets-1.json", json.dumps(recorder.http_targets))
        story.write("targets.yaml", "- targets: ['c:1']")
        recorder.start_prometheus(story, define_jobs(recorder), "prometheus")
        recorder.start_agent(story, define_jobs(recorder))
        for job, count in {"files": 3, "http": 2, "dns": SERVICE_RECORDS + 3, "docker": 4, "filtered": 1}.items():
            recorder.compare(job, count, NEWER_LABELS.fullmatch)

        story.write("targets-2.json", json.dumps([{"targets": ["d:1", "e:1"]}]))
        (story.folder / "targets.yaml").unlink()
        start_container("late")
        docker("kill web")
        for job, count in {"files": 4, "docker": 3, "filtered": 2}.items():
            recorder.compare(job, count, NEWER_LABELS.fullmatch)


def test_discovery() -> None:
    install({"prometheus": "prometheus", "dnsmasq": "dnsmasq-base", "ip": "iproute2"})
    install({"dockerd": "docker.io", "busybox": "busybox-static"})
    call_in_process(f"{__name__}:compare_targets", wrapper=["unshare", "--net", "--mount"])
