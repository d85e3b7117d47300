"""Runs a real Kubernetes cluster on one machine, without a network and without pulling images. See README.md."""

import argparse
import os
import shutil
import signal
import sys
from pathlib import Path
from typing import Any

from tests.kubernetes.cgroups import create_cgroups, create_leaves, missing_cgroups, multiply_cpu_weight, remove_cgroup
from tests.kubernetes.commands import UNSHARE, run, start, wait_for, write
from tests.kubernetes.control_node import VERSION, run_cluster
from tests.kubernetes.images import build_image, import_image
from tests.kubernetes.worker_node import run_node
from tests.real.harness import ROOT, TARGET, Failed, exclusive, install

DEBIAN_PACKAGES = {
    "containerd": "containerd",
    "runc": "runc",
    "/usr/lib/cni/portmap": "containernetworking-plugins",
    "iptables": "iptables",
    "ip": "iproute2",
    "/usr/share/doc/busybox-static": "busybox-static",
}
CONDA_PACKAGES = [f"kubernetes-server={VERSION}", "kubernetes-helm", "etcd", "coredns"]
TOOLS = TARGET.resolve() / f"kubernetes-{VERSION}"
SELF = ["env", f"PYTHONPATH={ROOT}", sys.executable, "-m", "tests.kubernetes.cluster"]


def missing_requirement() -> str | None:
    """Says why this machine cannot run a cluster."""
    if os.geteuid() != 0:
        return "it needs root"
    if reason := missing_cgroups():
        return reason
    if not (TOOLS / "bin/coredns").exists() and not shutil.which("micromamba"):
        return "it needs micromamba to install Kubernetes"
    return None


def install_tools() -> None:
    install(DEBIAN_PACKAGES)
    with exclusive("kubernetes"):
        if not (TOOLS / "bin/coredns").exists():
            run("micromamba", "create", "--yes", "--prefix", TOOLS, "--channel", "conda-forge", *CONDA_PACKAGES)


def init_pid(folder: Path) -> int | None:
    """Returns the cluster's PID 1 as the caller sees it, or None if the cluster is not running."""
    try:
        parent = (folder / "pid").read_text()
        pid = int(Path(f"/proc/{parent}/task/{parent}/children").read_text())
        return pid if f"run-cluster\0{folder}\0" in Path(f"/proc/{pid}/cmdline").read_text() else None
    except (OSError, ValueError):
        return None


def environment(folder: Path) -> list[str]:
    """Returns the start of a command that has the cluster's tools and credentials, and no proxy."""
    proxies = [f"--unset={name}" for name in os.environ if name.lower().endswith("_proxy")]
    variables = [f"PATH={TOOLS}/bin:{os.environ['PATH']}", f"KUBECONFIG={folder}/super-admin.conf", f"KUBECACHEDIR={folder}/cache"]
    return ["env", f"--chdir={Path.cwd()}", *proxies, *variables]


def inside(folder: Path) -> list[str]:
    """Returns the start of a command that runs in the cluster's network."""
    pid = init_pid(folder)
    if pid is None:
        raise Failed(f"no cluster is running in {folder}")
    return ["nsenter", f"--target={pid}", "--net", "--mount", "--pid", *environment(folder)]


def up(folder: Path, nodes: int, ipv6: bool = False) -> None:
    if reason := missing_requirement():
        raise Failed(f"cannot start a cluster: {reason}")
    install_tools()
    folder.mkdir(mode=0o700, parents=True)
    if ipv6:
        (folder / "ipv6").touch()
    cgroups = create_cgroups(f"kubernetes-{os.getpid()}")
    write(folder / "cgroups", "\n".join(map(str, cgroups)))
    # By default all of the cluster's processes together would get as much CPU time as one busy process beside it.
    multiply_cpu_weight(cgroups, 8)
    command = [*environment(folder), *UNSHARE, "--net", *SELF, "run-cluster", str(folder), str(nodes)]
    pid = start(folder / "cluster.log", *command, cgroups=create_leaves(cgroups))
    write(folder / "pid", str(pid))
    wait_for("the cluster", lambda: (folder / "ready").exists() or os.waitpid(pid, os.WNOHANG)[0] != 0)
    if not (folder / "ready").exists():
        raise Failed((folder / "cluster.log").read_text())


def load_image(folder: Path, file: Path, name: str | None) -> None:
    """Gives all nodes an archive of `docker save`, or with `name` an image of the program `file`."""
    distribute_image(folder, build_image(name, file) if name else file.read_bytes())


def distribute_image(folder: Path, archive: bytes) -> None:
    for socket in folder.glob("node-*/containerd.sock"):
        import_image(socket.parent, archive)


def stop(folder: Path) -> None:
    """Ends all processes of the cluster, if it runs. Its logs stay."""
    if pid := init_pid(folder):
        os.kill(pid, signal.SIGKILL)
    if (folder / "cgroups").exists():
        for line in (folder / "cgroups").read_text().splitlines():
            remove_cgroup(Path(line))
        (folder / "cgroups").unlink()


def down(folder: Path) -> None:
    if not (folder / "cluster.log").exists():
        raise Failed(f"{folder} is not the folder of a cluster")
    stop(folder)
    shutil.rmtree(folder)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION")

    def action(name: str, **options: Any) -> argparse.ArgumentParser:
        subparser = actions.add_parser(name, **options)
        subparser.add_argument("folder", metavar="DIR", type=lambda text: Path(text).resolve())
        return subparser

    actions.add_parser("missing", help="print why this machine cannot run a cluster, or nothing")
    up_parser = action("up", help="install what is missing, and start a cluster in the new folder DIR")
    up_parser.add_argument("--nodes", type=int, choices=range(1, 10), default=3)
    up_parser.add_argument("--ipv6", action="store_true", help="give nodes, pods and Services only IPv6 addresses")
    exec_parser = action("exec", help="run a command in the cluster's network, with kubectl and helm")
    exec_parser.add_argument("command", nargs=argparse.REMAINDER)
    load_parser = action("load-image", help="give all nodes an archive of `docker save`, or an image made of a program")
    load_parser.add_argument("file", type=Path)
    load_parser.add_argument("--name", help="FILE is a program; the image gets this NAME:TAG")
    action("down", help="end all processes of the cluster, and delete DIR")
    action("run-cluster").add_argument("number", type=int)
    action("run-node").add_argument("number", type=int)
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    match arguments.action:
        case "missing":
            print(missing_requirement() or "", end="")
        case "up":
            up(arguments.folder, arguments.nodes, arguments.ipv6)
        case "exec":
            os.execvp("nsenter", [*inside(arguments.folder), *arguments.command])
        case "load-image":
            load_image(arguments.folder, arguments.file, arguments.name)
        case "down":
            down(arguments.folder)
        case "run-cluster":
            run_cluster(arguments.folder, arguments.number, [*SELF, "run-node", str(arguments.folder)])
        case "run-node":
            run_node(arguments.folder, arguments.number)


if __name__ == "__main__":
    try:
        main()
    except Failed as error:
        sys.exit(str(error))
