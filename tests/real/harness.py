"""Shared by the tests with real clients: installs programs, runs processes on 127.0.0.1, polls conditions, sends HTTP.

It needs only Python's standard library. A test ends only its own child processes. Data, configuration and logs are in
`target/real/NAME`. Each run deletes that folder at its start, and keeps it afterwards.
"""

import contextlib
import fcntl
import glob
import hashlib
import http.client
import json
import math
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "real"
# Debian installs servers here, which not every PATH contains.
os.environ["PATH"] += ":/usr/sbin:/sbin"


class Failed(Exception):
    """A check failed. The text says which one."""


# ---------------------------------------------------------------- installing

@contextlib.contextmanager
def exclusive(name: str) -> Iterator[None]:
    """Holds a lock, because tests run side by side."""
    TARGET.mkdir(parents=True, exist_ok=True)
    with (TARGET / f"{name}.lock").open("w") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


@exclusive("apt")
def install(packages):
    """Installs missing Debian packages. `packages` maps a program or a pattern of paths to the package that has it."""
    missing = sorted({package for file, package in packages.items() if not (shutil.which(file) or glob.glob(file))})
    if not missing:
        return
    print(f"installing {' '.join(missing)}", flush=True)
    root = [] if os.geteuid() == 0 else ["sudo"]
    apt = [*root, "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-qq"]
    # Packages of servers would start them during the installation. This policy prevents it.
    policy = Path("/usr/sbin/policy-rc.d")
    ours = not policy.exists()
    if ours:
        script = f"printf '#!/bin/sh\\nexit 101\\n' > {policy} && chmod +x {policy}"
        subprocess.run([*root, "sh", "-c", script], check=True)
    try:
        quiet = {"stdout": subprocess.DEVNULL, "check": True}
        subprocess.run([*apt, "update"], **quiet)
        subprocess.run([*apt, "install", "-y", "--no-install-recommends", *missing], **quiet)
    finally:
        if ours:
            subprocess.run([*root, "rm", "-f", policy], check=True)


def virtual_environment(*requirements):
    """Installs packages into a virtual environment of their own. Returns the path of its Python."""
    name = f"venv-{hashlib.sha256(repr(requirements).encode()).hexdigest()[:8]}"
    python = TARGET / name / "bin/python"
    with exclusive(name):
        if not (TARGET / name / "installed").exists():
            subprocess.run([sys.executable, "-m", "venv", TARGET / name], check=True)
            subprocess.run([python, "-m", "pip", "install", "-q", "--disable-pip-version-check", *requirements], check=True)
            (TARGET / name / "installed").touch()
    return python


def node_modules(*packages: str) -> Path:
    """Installs packages of npm into a folder of their own. Returns its `node_modules`."""
    install({"node": "nodejs", "npm": "npm"})
    folder = TARGET / f"npm-{hashlib.sha256(repr(packages).encode()).hexdigest()[:8]}"
    with exclusive(folder.name):
        if not (folder / "installed").exists():
            flags = ["--prefix", str(folder), "--silent", "--no-audit", "--no-fund", "--ignore-scripts"]
            subprocess.run(["npm", "install", *flags, *packages], check=True)
            (folder / "installed").touch()
    return folder / "node_modules"


# ---------------------------------------------------------------- waiting

def wait_for(what, condition, seconds=60):
    """Polls `condition`, and returns its first truthy result. Network errors count as false."""
    deadline, last = time.monotonic() + seconds, None
    while time.monotonic() < deadline:
        try:
            last = condition()
            if last:
                return last
        except OSError as error:
            last = error
        time.sleep(0.1)
    raise Failed(f"{what}: not within {seconds} s; last result: {last!r}")


@contextlib.contextmanager
def repeating(action: Callable[[], None]) -> Iterator[Future[None]]:
    """Repeats an action in the background, and raises its error at the end. The future is done if it has failed."""
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(0.5):
            action()

    with ThreadPoolExecutor() as pool:
        task = pool.submit(repeat)
        try:
            yield task
        finally:
            stop.set()
        task.result()


# ---------------------------------------------------------------- ports

# As in tests/src/ports.rs, a range belongs to the process that listens on its first port.
PORT_RANGES = range(15_000, 30_000, 250)
unused_ports: list[int] = []
unused_ports_lock = threading.Lock()


def reserve_range() -> range:
    """Returns consecutive free ports. No other test gets them while this process runs."""
    for first in PORT_RANGES:
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", first)) as listener:
            ports = range(first + 1, first + PORT_RANGES.step)
            for port in ports:
                with socket.socket() as probe:
                    probe.bind(("127.0.0.1", port))
            listener.detach()
            return ports
    raise Failed(f"found no free range of ports from {PORT_RANGES.start} to {PORT_RANGES.stop}")


def free_ports(count):
    """Returns reserved ports, each of them only once."""
    with unused_ports_lock:
        while len(unused_ports) < count:
            unused_ports.extend(reserve_range())
        return [unused_ports.pop() for _ in range(count)]


# ---------------------------------------------------------------- HTTP

def request(url, form=None, headers=(), method=None, body=None):
    """Returns (status, text). With `form` or `body`, the request is a POST by default."""
    if form is not None:
        body = urllib.parse.urlencode(form, doseq=True).encode()
    wanted = urllib.request.Request(url, body, dict(headers), method=method)
    try:
        with urllib.request.urlopen(wanted, timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(errors="replace")
    except http.client.HTTPException as error:
        raise OSError(f"{url}: {error!r}") from error


def ask(url, form, headers=()):
    """Returns the `data` of a response of a query API. Fails unless the status is 200."""
    status, text = request(url, form, headers)
    if status != 200:
        raise Failed(f"{url} {form} answered {status}: {text[:500]}")
    return json.loads(text)["data"]


# ---------------------------------------------------------------- comparing

def near(one, other, tolerance=1e-9):
    """Whether two numbers are equal within the relative tolerance. NaN equals NaN."""
    if math.isnan(one) or math.isnan(other):
        return math.isnan(one) and math.isnan(other)
    return one == other or abs(one - other) <= tolerance * max(abs(one), abs(other))


def difference(want, got, ordered=None):
    """Describes the first difference between two query results in labels, times or numbers. Returns None if they agree.

    `ordered` also compares the order of values, separately for each value of this label ("" for all series together).
    The order of the groups, and of series with equal values, does not matter.
    """
    if want["resultType"] != got["resultType"]:
        return f"a {got['resultType']}, wanted a {want['resultType']}"
    if want["resultType"] in ("scalar", "string"):
        want, got = [([("", "")], [want["result"]])], [([("", "")], [got["result"]])]
    else:
        want, got = series_of(want["result"]), series_of(got["result"])
    if ordered is not None:
        for group in {dict(labels).get(ordered) for labels, _ in want}:
            values = [[float(value) for labels, points in side if dict(labels).get(ordered) == group
                       for _, value in points] for side in (want, got)]
            if not all(near(one, other) for one, other in zip(*values)):
                return f"the order of values {values[1]}, wanted {values[0]}"
    want, got = sorted(want), sorted(got)
    for (labels, points), (other, others) in zip(want, got):
        if labels != other:
            return f"series {dict(other)}, wanted {dict(labels)}"
        if [time for time, _ in points] != [time for time, _ in others]:
            return f"{dict(labels)} has points at {[t for t, _ in others]}, wanted {[t for t, _ in points]}"
        for (when, value), (_, found) in zip(points, others):
            if not near(float(value), float(found)):
                return f"{dict(labels)} at {when}: {found}, wanted {value}"
    if len(want) != len(got):
        extra = [dict(labels) for labels, _ in (got[len(want):] or want[len(got):])]
        return f"{len(got)} series, wanted {len(want)}; for instance {extra[0]}"
    return None


def series_of(result):
    return [(sorted(one["metric"].items()), one["values"] if "values" in one else [one["value"]]) for one in result]


# ---------------------------------------------------------------- processes

def program_under_test() -> Path:
    path = Path(os.environ.get("OURO", TARGET.parent / "debug/ouro")).resolve()
    if not path.exists():
        raise Failed(f"{path} does not exist: run `cargo build`, or set OURO")
    return path


def call_in_process(function: str, *args: str | int, python: str | Path = sys.executable, wrapper: Sequence[str] = ()) -> None:
    """Calls a function, given as `module:name`, in a new process. That can have other packages, or namespaces of its own."""
    module, name = function.split(":")
    command = [*wrapper, str(python), "-c", f"from {module} import {name}; {name}(*{args!r})"]
    if code := subprocess.run(command, env=os.environ | {"PYTHONPATH": str(ROOT)}).returncode:
        raise Failed(f"{function} exited with code {code}; its output has the reason")


class Child:
    """A child process, whose output is in a file."""

    def __init__(self, name, command, folder, env=None):
        self.name, self.log, self.patience = name, folder / f"{name}.log", 10
        with self.log.open("ab") as out:
            self.process = subprocess.Popen([str(part) for part in command], stdout=out, stderr=subprocess.STDOUT,
                                            stdin=subprocess.DEVNULL, cwd=folder, env=env)

    def lives(self):
        return self.process.poll() is None

    def output(self):
        return self.log.read_text(errors="replace")

    def end(self, how=signal.SIGTERM, seconds=30):
        """Sends a signal to the process, and returns its exit code."""
        if self.lives():
            self.process.send_signal(how)
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
            raise Failed(f"{self.name} did not end within {seconds} s of {how.name}") from None


class Story:
    """A test: creates its folder, and ends all its processes, also after an error."""

    def __init__(self, name):
        self.ouro_path = program_under_test()
        self.name, self.folder, self.children = name, TARGET / name, []
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir(parents=True)

    def __enter__(self):
        self.begun = time.monotonic()
        # SIGTERM then ends the whole run through `__exit__`, which ends the children.
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        return self

    def __exit__(self, kind, error, _):
        for child in reversed(self.children):
            if child.lives():
                child.process.terminate()
        for child in reversed(self.children):
            try:
                child.process.wait(child.patience)
            except subprocess.TimeoutExpired:
                child.process.kill()
                child.process.wait()
        if kind is None:
            print(f"{self.name}: passed after {time.monotonic() - self.begun:.0f} s")
        elif isinstance(error, (Failed, OSError, subprocess.CalledProcessError)):
            for child in self.children:
                tail = "\n".join(child.output().splitlines()[-8:])
                print(f"--- end of {child.log}\n{tail}", file=sys.stderr)

    def write(self, name, text):
        """Writes a file into the test's folder, and returns its path."""
        path = self.folder / name
        path.write_text(text)
        return path

    def start(self, name, *command, env=None):
        child = Child(name, command, self.folder, env)
        self.children.append(child)
        return child

    def ready(self, child, what, condition, seconds=60):
        """Polls a condition. Fails at once if the child exits."""
        def or_dead():
            if not child.lives():
                raise Failed(f"{child.name} exited with code {child.process.returncode}")
            return condition()
        return wait_for(what, or_dead, seconds)

    def ouro(self, *args):
        return Ouro(self, args)

    def cluster(self, *args, limits=None):
        return Cluster(self, args, limits)

    def check(self, what, holds, why=""):
        """Prints a successful check, or ends the test with an error."""
        if not holds:
            raise Failed(f"{what}: {why}")
        print(f"  ok  {what}", flush=True)


def meter(url, name):
    """Returns the sum of a metric over all its series, or None if there is none."""
    found = re.findall(rf"(?m)^{name}(?:\{{.*\}})? (\S+)$", request(f"{url}/metrics")[1])
    return sum(map(float, found)) if found else None


class Ouro:
    """The program under test, as a server and as a command-line client."""

    def __init__(self, story, args=()):
        self.story, self.args, self.starts = story, args, 0
        # Clients keep the address through restarts.
        self.listen = f"127.0.0.1:{free_ports(1)[0]}"
        self.url = f"http://{self.listen}"
        self.start()

    def start(self):
        self.starts += 1
        command = [self.story.ouro_path, "--data", self.story.folder / "data", "--listen", self.listen, *self.args]
        self.child = self.story.start(f"ouro-{self.starts}", *command)
        self.story.ready(self.child, "Ouro's banner", lambda: f"{self.url}/loki/api/v1/push" in self.child.output())
        self.story.ready(self.child, "/ready", lambda: request(f"{self.url}/ready")[0] == 200)

    def restart(self):
        code = self.child.end()
        if code != 0:
            raise Failed(f"Ouro exited with code {code} after SIGTERM")
        self.start()

    def flush(self):
        """Flushes all acked rows, and returns how many segments were written so far."""
        status, text = request(f"{self.url}/flush?wait=true", method="POST")
        if status != 204:
            raise Failed(f"/flush?wait=true answered {status}: {text}")
        return self.meter("ouro_flush_segments_total")

    def meter(self, name):
        return meter(self.url, name)

    def client(self, *args, tenant):
        """Runs `ouro ARGS`, and returns its output."""
        command = [self.story.ouro_path, *args, "--address", self.url, "--tenant", tenant]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        if done.returncode != 0:
            raise Failed(f"ouro {' '.join(args)} exited with code {done.returncode}: {done.stderr}")
        return done.stdout


class Cluster:
    """A cluster on this machine, started by `ouro dev`. `limits` is a settings file whose limits all members get."""

    def __init__(self, story, args, limits):
        self.story, self.folder, self.killed = story, story.folder / "cluster", 0
        command = [story.ouro_path, "dev", "--json", "--data", self.folder, "--base-port", reserve_range().start, *args]
        self.start(command)
        if limits is None:
            return

        shown = [story.ouro_path, "--config", limits, "--print-settings"]
        text = subprocess.run(shown, capture_output=True, text=True, check=True).stdout
        tables = "".join(table for table in re.split(r"(?m)^(?=\[)", text) if table.startswith("[limits"))
        # The first start writes the settings of the members. Later ones keep them, so they can be extended in between.
        for config in self.folder.glob("*/ouro.toml"):
            if not config.parent.name.startswith("ruler"):
                config.write_text(f"{config.read_text()}{tables}")
        if self.end() != 0:
            raise Failed("the cluster exited with an error")
        self.start(command)

    def start(self, command):
        starts = sum(child.name.startswith("dev-") for child in self.story.children) + 1
        self.child = self.story.start(f"dev-{starts}", *command)
        # It shuts its members down one after the other. If it was killed before, they would keep running.
        self.child.patience = 60
        line = lambda: re.search(r"(?m)^\{.*\}$", self.child.output())
        told = json.loads(self.story.ready(self.child, "the cluster to be ready", line, 90)[0])
        self.push, self.query = told["push"], told["query"]
        self.members = {member["name"]: member for member in told["members"]}

    def kill(self, name):
        """Kills a member without a shutdown."""
        os.kill(self.members[name]["pid"], signal.SIGKILL)

    def restart(self, name):
        """Starts a killed member again, and waits until it is ready."""
        self.killed += 1
        child = self.story.start(f"{name}-{self.killed}", *self.members[name]["command"])
        self.members[name]["pid"] = child.process.pid
        self.story.ready(child, f"{name}", lambda: request(f"{self.members[name]['http']}/ready")[0] == 200)

    def flush(self, name):
        """Flushes all acked rows by a request to one member. Returns how many segments were written so far."""
        status, text = request(f"{self.members[name]['http']}/flush?wait=true", method="POST")
        if status != 204:
            raise Failed(f"/flush?wait=true answered {status}: {text}")
        ingesters = (member["http"] for member in self.members.values() if member["role"] == "ingester")
        return sum(meter(url, "ouro_flush_segments_total") for url in ingesters)

    def end(self):
        """Shuts the cluster down, and returns the exit code."""
        return self.child.end(seconds=self.child.patience)
