"""The private host of one run: its file systems, processes and log."""

import os
import re
import shutil
import socket
import subprocess
import textwrap
import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path

HOST_NAME = "hub"
# Addresses that are reserved for documentation. They are on the run's own loopback interface.
CLIENT_NETWORK = "198.51.100"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8", "TZ": "UTC", "HOME": "/srv", "PYTHONUNBUFFERED": "1"}


def shell(script: str) -> None:
    """Runs commands whose output is not part of the recording. Raises an error if one fails."""
    subprocess.run(["sh", "-ec", script], env=ENVIRONMENT, stdout=subprocess.DEVNULL, check=True)


def succeeds(*command: str, **variables: str) -> bool:
    """Runs a client, and returns whether it exited with 0."""
    silent = subprocess.DEVNULL
    return subprocess.run(command, env=ENVIRONMENT | variables, stdin=silent, stdout=silent, stderr=silent, timeout=20).returncode == 0


def write(path: str, text: str, mode: int = 0o644) -> None:
    """Writes a file, without the indentation that its lines share."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(textwrap.dedent(text).lstrip("\n"))
    os.chmod(path, mode)


def replace(path: str, old: str, new: str) -> None:
    text = Path(path).read_text()
    if old not in text:
        raise ValueError(f"{path} does not contain {old!r}")
    Path(path).write_text(text.replace(old, new))


def mount_disk(path: str, owner: str, megabytes: int = 32) -> None:
    shell(f"mkdir -p {path}; mount -t tmpfs -o size={megabytes}m,mode=755 disk {path}; chown {owner}: {path}")


def fill_disk(path: str) -> None:
    """Takes all free space of a disk from `mount_disk`."""
    shell(f"head -c 1M /dev/zero > {path}/.filler")
    shell(f"mount -o remount,size={shutil.disk_usage(path).used} {path}")


def free_disk(path: str) -> None:
    shell(f"rm {path}/.filler; mount -o remount,size=64m {path}")


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    pause = 0.05
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)
        pause = min(pause * 2, 0.5)
    return True


def wait_for_port(port: int) -> None:
    """Waits for a listener without connecting to it, because the program would log that."""
    def is_listening() -> bool:
        sockets = "".join(table.read_text() for table in Path("/proc/net").glob("[tu][cd]p*"))
        return re.search(rf":{port:04X} 0+:0000 0[A7]", sockets) is not None

    if not wait_until(is_listening, 120):
        raise TimeoutError(f"nothing listens on port {port}")


def in_background(action: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=action, args=arguments, daemon=True)
    thread.start()
    return thread


def isolate(node_modules: str) -> None:
    """Prepares new namespaces, so that Debian's paths and ports can be used without changing the machine."""
    if os.getppid() != 1 or [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en"))]:
        raise RuntimeError("a run needs its own namespaces; start it with record.py")
    shell(f"""
        mount -t tmpfs -o mode=755 srv /srv
        if [ -n "{node_modules}" ]; then mkdir /srv/node_modules; mount --bind "{node_modules}" /srv/node_modules; fi
        mount -t tmpfs layers /mnt
        for folder in etc var; do
            mkdir /mnt/$folder /mnt/$folder.work
            mount -t overlay -o lowerdir=/$folder,upperdir=/mnt/$folder,workdir=/mnt/$folder.work overlay /$folder
        done
        mkdir -p /mnt/dev/shm
        cp -a /dev/null /dev/zero /dev/random /dev/urandom /dev/fd /dev/stdin /dev/stdout /dev/stderr /mnt/dev
        mount --bind /mnt/dev /dev
        for folder in /dev/shm /tmp; do mount -t tmpfs temporary $folder; done
        for folder in /run /home; do mount -t tmpfs -o mode=755 temporary $folder; done
        mkdir -m 1777 /run/lock
        hostname {HOST_NAME}
        ip link set lo up
        ip address add {CLIENT_NETWORK}.1/24 dev lo
        rm -f /etc/hosts /etc/resolv.conf
    """)
    names = " ".join(f"{name}.example.org" for name in ["www", "api", "mail", "relay", "db", "git", "files"])
    write("/etc/hosts", f"127.0.0.1 localhost\n{CLIENT_NETWORK}.1 {HOST_NAME}.example.org {HOST_NAME} {names}\n")
    write("/etc/resolv.conf", "nameserver 127.0.0.1\n")
    os.chdir("/srv")


class Log:
    """Collects a program's lines, each with the time at which it was read."""

    def __init__(self) -> None:
        self.started = time.monotonic()
        self.start_unix_ms = int(time.time() * 1000)
        self.lines: list[tuple[int, str]] = []

    def now_ms(self) -> int:
        return int((time.monotonic() - self.started) * 1000)

    def add(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            self.lines.append((self.now_ms(), line.decode(errors="replace").rstrip("\r\n")))

    def follow(self, *paths: str) -> None:
        """Reads what is appended to files from now on."""
        offsets = {path: os.path.getsize(path) if os.path.exists(path) else 0 for path in paths}
        in_background(self.poll_files, offsets)

    def poll_files(self, offsets: dict[str, int]) -> None:
        while True:
            time.sleep(0.25)
            for path, offset in offsets.items():
                if not os.path.exists(path) or os.path.getsize(path) == offset:
                    continue
                with open(path, "rb") as file:
                    file.seek(offset)
                    lines = [line for line in file if line.endswith(b"\n")]
                offsets[path] += sum(map(len, lines))
                self.add(lines)

    def follow_syslog(self) -> None:
        """Acts as a syslog daemon that writes the traditional file format: no priority, and the host after the time."""
        listener = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        listener.bind("/dev/log")
        os.chmod("/dev/log", 0o666)
        in_background(self.receive_syslog, listener)

    def receive_syslog(self, listener: socket.socket) -> None:
        while True:
            message = listener.recv(65536).rstrip(b"\0\n")
            self.add(re.sub(rb"^<\d+>(.{15}) ", rb"\1 " + HOST_NAME.encode() + b" ", message).split(b"\n"))


class Service:
    """A process that can be restarted. Its output goes to `log`, if there is one."""

    def __init__(self, command: str, log: Log | None, port: int | None = None, **variables: str) -> None:
        self.command = command
        self.log = log
        self.port = port
        self.variables = variables
        self.start()

    def start(self) -> None:
        output = subprocess.PIPE if self.log else subprocess.DEVNULL
        self.process = subprocess.Popen(["sh", "-c", f"exec {self.command}"], env=ENVIRONMENT | self.variables, start_new_session=True,
                                        stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT)
        if self.log:
            in_background(self.log.add, self.process.stdout)
        if self.port:
            wait_for_port(self.port)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(60)

    def restart(self) -> None:
        self.stop()
        self.start()
