"""Django under gunicorn, Celery and nginx, started with the recipes of the web interface, on a clock that a test sets."""

import argparse
import contextlib
import glob
import http.client
import json
import os
import shlex
import shutil
import signal
import sqlite3
import subprocess
import sys
import sysconfig
import tempfile
from collections.abc import Callable
from pathlib import Path

from tests.real.harness import free_ports, wait_for

HOST = "meetup.example"
SOURCES = Path(__file__).resolve().parents[1] / "service/django_site"
LIBFAKETIME = "/usr/lib/*/faketime/libfaketime.so.1"

# What a deployment changes in the file of `django-admin startproject`. The logging stays as it is.
SETTINGS = """
import os
DEBUG = False
ALLOWED_HOSTS = [os.environ["SITE_HOST"]]
DATABASES["default"]["OPTIONS"] = {"timeout": 0.02}
"""

# As in Debian's nginx.conf and proxy_params, no format and no level of the logs is set.
NGINX_CONFIG = """
daemon off; master_process off; pid nginx.pid; error_log error.log; events {}
env FAKETIME_TIMESTAMP_FILE; env FAKETIME_NO_CACHE; env FAKETIME_DONT_FAKE_MONOTONIC;
http {
  access_log access.log;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  %s
}
"""
NGINX_SERVER = "server { listen 127.0.0.1:%d; location / { proxy_set_header Host $http_host; proxy_pass http://127.0.0.1:%d; } }"


class Machine:
    """Runs shell scripts whose programs read a clock that is behind the real one. Durations are not changed."""

    def __init__(self, folder: Path, ouro: str, recipes: dict[str, list[str]]) -> None:
        self.folder = folder
        self.recipes = recipes
        self.processes: list[subprocess.Popen[bytes]] = []
        self.clock = folder / "clock"
        self.set_clock(0)
        self.faketime = f"env LD_PRELOAD={glob.glob(LIBFAKETIME)[0]} FAKETIME_TIMESTAMP_FILE={self.clock} FAKETIME_NO_CACHE=1"
        self.faketime += " FAKETIME_DONT_FAKE_MONOTONIC=1"
        self.prelude = f'ouro() {{ {self.faketime} {shlex.quote(ouro)} "$@"; }}\n'
        shutil.copy(SOURCES / "shifted_clock.py", sysconfig.get_path("purelib"))
        Path(sysconfig.get_path("purelib"), "shifted_clock.pth").write_text("import shifted_clock\n")
        self.env = os.environ | {
            "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONDONTWRITEBYTECODE": "",
            "XDG_STATE_HOME": str(folder),
            "SHIFTED_CLOCK": str(self.clock),
            # A minute of the clock lasts about as long as these milliseconds.
            "OTEL_BLRP_SCHEDULE_DELAY": "400",
            "OTEL_BSP_SCHEDULE_DELAY": "400",
        }

    def set_clock(self, offset_seconds: int) -> None:
        draft = self.clock.with_suffix(".new")
        draft.write_text(f"{offset_seconds:+d}\n")
        draft.replace(self.clock)

    def run(self, script: str) -> None:
        subprocess.run(["sh", "-ec", script], cwd=self.folder, env=self.env, check=True, stdout=subprocess.DEVNULL)

    def start(self, script: str, folder: Path, variables: dict[str, str]) -> subprocess.Popen[bytes]:
        command = ["sh", "-ec", self.prelude + script]
        process = subprocess.Popen(command, cwd=folder, env=self.env | variables, stdout=subprocess.DEVNULL, process_group=0)
        self.processes.append(process)
        return process

    def kill(self, process: subprocess.Popen[bytes]) -> None:
        """Kills a script with all that it has started."""
        self.processes.remove(process)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def close(self) -> None:
        for process in list(self.processes):
            self.kill(process)


def run_story(description: str, play: Callable[[Machine, str, str], None]) -> None:
    """Reads the command line and the recipes, creates the project, and calls `play` with Ouro's address and the tenant."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--ouro", required=True, help="the program")
    parser.add_argument("--address", required=True, help="the server to which the recipes send")
    parser.add_argument("--tenant", required=True, help="the tenant of the recipes")
    args = parser.parse_args()
    if sys.prefix == sys.base_prefix:
        parser.error("this Python is not that of a virtual environment")
    recipes = json.load(sys.stdin)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(Machine(Path(folder), args.ouro, recipes)) as machine:
        create_project(machine)
        play(machine, args.address, args.tenant)


def create_project(machine: Machine) -> None:
    """Makes the project that all sites copy, and follows the recipes up to their last step."""
    (machine.folder / "project").mkdir()
    machine.run("django-admin startproject mysite project")
    package = machine.folder / "project/mysite"
    shutil.copy(SOURCES / "urls.py", package)
    shutil.copy(SOURCES / "celery.py", package)
    append(package / "settings.py", SETTINGS)
    for recipe, file in (("django", "wsgi.py"), ("celery", "celery.py")):
        install, code, _ = machine.recipes[recipe]
        machine.run(install)
        append(package / file, code)
    with contextlib.closing(sqlite3.connect(package.parent / "db.sqlite3")) as database:
        database.executescript("CREATE TABLE event (venue TEXT); INSERT INTO event VALUES ('the library')")


def append(path: Path, text: str) -> None:
    path.write_text(f"{path.read_text()}\n{text}\n")


class Site:
    """A copy of the project. Visitors reach it through nginx, at `public_port`."""

    def __init__(self, machine: Machine, name: str, port: int, public_port: int) -> None:
        self.machine = machine
        self.name = name
        self.port = port
        self.public_port = public_port
        self.folder = Path(shutil.copytree(machine.folder / "project", machine.folder / name))
        self.database = sqlite3.connect(self.folder / "db.sqlite3", isolation_level=None)
        self.variables = {
            "SITE_HOST": HOST,
            "PAYMENT_KEY": "test",
            "SEARCH_SECONDS": "0.04",
            "BROKER_URL": f"redis+socket://{machine.folder}/redis.sock",
            "XDG_RUNTIME_DIR": str(self.folder),
            "GUNICORN_CMD_ARGS": f"--bind 127.0.0.1:{port} --pid gunicorn.pid --config {shlex.quote(str(SOURCES))}/frequent_exports.py",
        }

    def start(self) -> None:
        script = self.machine.recipes["django"][-1].replace("my-app", self.name)
        self.process = self.machine.start(script, self.folder, self.variables)

    def start_worker(self, name: str) -> subprocess.Popen[bytes]:
        return self.machine.start(self.machine.recipes["celery"][-1].replace("my-worker", name), self.folder, self.variables)

    def wait_until_ready(self) -> None:
        wait_for(f"the site {self.name}", lambda: visit(self.port, "/", self.variables["SITE_HOST"]) == 200, 120)

    def stop(self) -> None:
        os.kill(int((self.folder / "gunicorn.pid").read_text()), signal.SIGTERM)
        self.process.wait(60)


def create_sites(machine: Machine, names: list[str]) -> list[Site]:
    ports = free_ports(2 * len(names))
    return [Site(machine, name, ports.pop(), ports.pop()) for name in names]


def start_redis(machine: Machine) -> None:
    machine.start("redis-server --port 0 --unixsocket redis.sock --save ''", machine.folder, {})
    wait_for("Redis", (machine.folder / "redis.sock").exists)


def start_nginx(machine: Machine, name: str, sites: list[Site]) -> None:
    folder = machine.folder / name
    folder.mkdir()
    (folder / "nginx.conf").write_text(NGINX_CONFIG % "\n".join(NGINX_SERVER % (site.public_port, site.port) for site in sites))
    machine.start(f"{machine.faketime} nginx -p . -c nginx.conf -e error.log", folder, {})
    wait_for(name, (folder / "nginx.pid").exists)
    (script,) = machine.recipes["nginx"]
    machine.start(script.replace("/var/log/nginx", str(folder)).replace("=nginx", f"={name}"), folder, {})


def visit(port: int, path: str, host: str = HOST) -> int:
    """Returns the status."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path, headers={"Host": host, "User-Agent": "Mozilla/5.0"})
        response = connection.getresponse()
        response.read()
        return response.status
