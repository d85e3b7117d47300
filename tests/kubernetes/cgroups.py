"""The cgroups of a test cluster and its nodes. A cgroup is one folder in v2, and one for each controller in v1."""

import os
import shlex
from pathlib import Path

from tests.kubernetes.commands import run, succeeds, wait_for

MOUNT = Path("/sys/fs/cgroup")
IS_V2 = (MOUNT / "cgroup.controllers").exists()
CONTROLLERS = ["cpu", "cpuset", "memory", "pids", *([] if IS_V2 else ["cpuacct", "devices", "freezer", "blkio"])]
# In v2, a cgroup that passes controllers to its children can have no processes. They live in a child of this name.
LEAF = "processes"


def own_cgroups() -> dict[str, str]:
    """Returns the path of this process's cgroup in each hierarchy. That of v2 has the empty name."""
    fields = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return {controllers: path for _, controllers, path in fields}


def find_v2_parent() -> Path | None:
    """Returns the nearest cgroup around this process that has all controllers, and can pass them to children."""
    own = Path(own_cgroups()[""].lstrip("/"))
    for cgroup in (MOUNT / path for path in (own, *own.parents)):
        # Only the machine's root has no type. It may have processes.
        can_pass_on = not (cgroup / "cgroup.type").exists() or not (cgroup / "cgroup.procs").read_text()
        if can_pass_on and os.access(cgroup, os.W_OK) and set((cgroup / "cgroup.controllers").read_text().split()) >= set(CONTROLLERS):
            return cgroup
    return None


def missing_cgroups() -> str | None:
    """Says why this process cannot create the cgroups of a cluster."""
    names = ", ".join(CONTROLLERS)
    if IS_V2:
        return None if find_v2_parent() else f"it needs a writable cgroup above its own with the controllers {names}"
    return None if own_cgroups().keys() >= set(CONTROLLERS) else f"it needs cgroup v2, or one hierarchy of v1 for each of {names}"


def pass_on_controllers(cgroup: Path) -> None:
    names = (cgroup / "cgroup.controllers").read_text().split()
    (cgroup / "cgroup.subtree_control").write_text(" ".join(f"+{name}" for name in names))


def create_cgroups(name: str) -> tuple[Path, ...]:
    """Creates a cgroup as near to this process's own as possible, so that existing limits still apply."""
    if IS_V2:
        parent = find_v2_parent()
        assert parent, missing_cgroups()
        pass_on_controllers(parent)
        (parent / name).mkdir()
        return (parent / name,)

    own = own_cgroups()
    cgroups = tuple(MOUNT / f"{controller}{own[controller]}" / name for controller in CONTROLLERS)
    for cgroup in cgroups:
        cgroup.mkdir()
        for file in (cgroup / "cpuset.cpus", cgroup / "cpuset.mems"):
            if file.exists():
                file.write_text((cgroup.parent / file.name).read_text())
    return cgroups


def multiply_cpu_weight(cgroups: tuple[Path, ...], factor: int) -> None:
    file = cgroups[0] / ("cpu.weight" if IS_V2 else "cpu.shares")
    file.write_text(str(int(file.read_text()) * factor))


def create_leaves(cgroups: tuple[Path, ...]) -> tuple[Path, ...]:
    """Returns where the processes of a cgroup belong if it is to get children."""
    if not IS_V2:
        return cgroups
    (cgroups[0] / LEAF).mkdir()
    return (cgroups[0] / LEAF,)


def enter_command(cgroups: tuple[Path, ...]) -> list[str]:
    """Returns the start of a command that runs alone in `cgroups`, with them as the root of a new cgroup namespace."""
    joins = "".join(f"echo 0 > {shlex.quote(str(cgroup))}/cgroup.procs; " for cgroup in cgroups)
    return ["sh", "-ec", f'{joins}exec unshare --cgroup "$@"', "sh"]


def mount_node_cgroups() -> None:
    """Shows the root of this process's cgroup namespace as that of the machine, ready for a kubelet."""
    run("umount", "--recursive", MOUNT)
    if IS_V2:
        run("mount", "-t", "cgroup2", "cgroup2", MOUNT)
        [leaf] = create_leaves((MOUNT,))
        (leaf / "cgroup.procs").write_text("0")
        pass_on_controllers(MOUNT)
        return

    run("mount", "-t", "tmpfs", "tmpfs", MOUNT)
    for controller in CONTROLLERS:
        run("mount", "--mkdir", "-t", "cgroup", "-o", controller, "cgroup", MOUNT / controller)


def remove_cgroup(cgroup: Path) -> None:
    """Removes a cgroup and all below it, once their processes have ended."""
    wait_for(f"the end of {cgroup}", lambda: not cgroup.exists() or succeeds("find", cgroup, "-depth", "-type", "d", "-delete"))
