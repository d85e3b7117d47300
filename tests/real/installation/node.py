"""Stands for a node of Kubernetes: pods are local processes, with an API that lists them, logs in the CRI format, and health checks."""

import contextlib
import json
import os
import signal
import socket
import threading
import time
import urllib.parse
from dataclasses import dataclass
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from tests.real.harness import Child, Story, request

Json = dict[str, Any]
CHECK_SECONDS = 5


@dataclass
class Pod:
    name: str
    namespace: str
    labels: dict[str, str]
    port: int
    # The path that the kubelet asks for.
    check_path: str
    # The port that the pod declares, if it is not the one that it listens on.
    declared_port: int | None = None

    def describe(self) -> Json:
        ports = [{"containerPort": self.declared_port or self.port, "protocol": "TCP"}]
        container = {"name": "web", "image": "example/web:1", "ports": ports}
        return {
            "metadata": {"name": self.name, "namespace": self.namespace, "uid": f"uid-{self.name}", "labels": self.labels},
            "spec": {"nodeName": "node-1", "containers": [container]},
            "status": {"phase": "Running", "podIP": "127.0.0.1", "conditions": [{"type": "Ready", "status": "True"}]},
        }


class KubernetesNode:
    def __init__(self, story: Story) -> None:
        self.story = story
        self.log_folder: Path = story.folder.absolute() / "pods"
        self.running: dict[str, tuple[Pod, Child]] = {}
        # The version of an event is its position, from 1.
        self.events: list[Json] = []
        self.copied_bytes: dict[str, int] = {}
        self.next_check = 0.0
        self.api = ThreadingHTTPServer(("127.0.0.1", 0), self.define_api())
        self.api_url = f"http://127.0.0.1:{self.api.server_port}"
        threading.Thread(target=self.api.serve_forever, daemon=True).start()

    def start(self, pod: Pod, *command: object, env: dict[str, str] | None = None) -> None:
        """Starts a pod, or restarts its container. Returns when it passes its health check."""
        child = self.story.start(pod.name, *command, env={"PATH": os.environ["PATH"], "POD": pod.name, **(env or {})})
        if pod.name not in self.running:
            self.announce("ADDED", pod)
        self.running[pod.name] = (pod, child)
        self.story.ready(child, pod.name, lambda: check_health(pod) == 200)

    def delete(self, pod: Pod) -> None:
        self.running[pod.name][1].end()
        self.announce("DELETED", pod)

    def crash(self, pod: Pod) -> None:
        """Kills all processes of a container."""
        child = self.running[pod.name][1]
        pid = child.process.pid
        workers = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        child.end(signal.SIGKILL)
        for worker in workers:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(worker), signal.SIGKILL)

    def copy_logs(self) -> None:
        """Does the work of the container runtime. Call it often."""
        for pod, child in list(self.running.values()):
            with child.log.open("rb") as output:
                output.seek(self.copied_bytes.get(pod.name, 0))
                lines = [line for line in output.readlines() if line.endswith(b"\n")]
            if not lines:
                continue
            self.copied_bytes[pod.name] = self.copied_bytes.get(pod.name, 0) + sum(map(len, lines))

            path = self.log_folder / f"{pod.namespace}_{pod.name}_uid-{pod.name}/web/0.log"
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("ab") as log:
                for line in lines:
                    log.write(f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%f}000Z stdout F ".encode() + line)

    def check_pods(self) -> None:
        """Does the work of the kubelet. Call it often."""
        if time.monotonic() < self.next_check:
            return
        self.next_check = time.monotonic() + CHECK_SECONDS
        for pod, child in list(self.running.values()):
            if child.lives():
                with contextlib.suppress(OSError):
                    check_health(pod)

    def announce(self, kind: str, pod: Pod) -> None:
        described = pod.describe()
        described["metadata"]["resourceVersion"] = str(len(self.events) + 1)
        self.events.append({"type": kind, "object": described})

    def define_api(self) -> type[BaseHTTPRequestHandler]:
        events = self.events

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                url = urllib.parse.urlsplit(self.path)
                query = dict(urllib.parse.parse_qsl(url.query))
                self.send_response_only(200)
                self.end_headers()
                if "watch" in query:
                    with contextlib.suppress(OSError):
                        self.watch(url.path, query)
                    return

                known = list(events)
                latest = {event["object"]["metadata"]["name"]: event for event in known if is_selected(event["object"], url.path, query)}
                items = [event["object"] for event in latest.values() if event["type"] != "DELETED"]
                self.wfile.write(json.dumps({"metadata": {"resourceVersion": str(len(known))}, "items": items}).encode())

            def watch(self, path: str, query: dict[str, str]) -> None:
                sent = int(query["resourceVersion"])
                end = time.monotonic() + int(query.get("timeoutSeconds", 300))
                while time.monotonic() < end:
                    for event in events[sent:]:
                        sent += 1
                        if is_selected(event["object"], path, query):
                            self.wfile.write(json.dumps(event).encode() + b"\n")
                    time.sleep(0.2)

        return Handler


def is_selected(pod: Json, path: str, query: dict[str, str]) -> bool:
    metadata = pod["metadata"]
    labels = {f"{name}={value}" for name, value in metadata["labels"].items()}
    is_in_path = path in ("/api/v1/pods", f"/api/v1/namespaces/{metadata['namespace']}/pods")
    return is_in_path and ("labelSelector" not in query or query["labelSelector"] in labels)


def check_health(pod: Pod) -> int:
    status: int = request(f"http://127.0.0.1:{pod.port}{pod.check_path}", headers={"User-Agent": "kube-probe/1.31"})[0]
    return status


class NetworkLink:
    """Passes connections on to a port, unless it is cut."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.is_cut = False
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            client, _ = self.listener.accept()
            try:
                server = socket.create_connection(("127.0.0.1", self.port))
            except OSError:
                client.close()
                continue
            for ends in ((client, server), (server, client)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and not self.is_cut:
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
