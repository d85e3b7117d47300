"""The cgroups (v1) of a test cluster and its nodes."""

from pathlib import Path

from commands import succeeds, wait_for

CONTROLLERS = ["cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids"]


def own_cgroups() -> dict[str, str]:
    """Returns the path of this process's cgroup in each hierarchy."""
    fields = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    return {controllers: path for _, controllers, path in fields}


def has_all_controllers() -> bool:
    return own_cgroups().keys() >= set(CONTROLLERS)


def create_cgroups(name: str) -> tuple[Path, ...]:
    """Creates a cgroup below this process's own for each controller, so that existing limits still apply."""
    own = own_cgroups()
    cgroups = tuple(Path(f"/sys/fs/cgroup/{controller}{own[controller]}") / name for controller in CONTROLLERS)
    for cgroup in cgroups:
        cgroup.mkdir()
        for file in (cgroup / "cpuset.cpus", cgroup / "cpuset.mems"):
            if file.exists():
                file.write_text((cgroup.parent / file.name).read_text())
    return cgroups


def remove_cgroup(cgroup: Path) -> None:
    """Removes a cgroup and all below it, once their processes have ended."""
    wait_for(f"the end of {cgroup}", lambda: not cgroup.exists() or succeeds("find", cgroup, "-depth", "-type", "d", "-delete"))
