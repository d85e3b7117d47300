"""The systems that compare.py measures, as listed in benchmark/systems.toml."""

import dataclasses
import shutil
import tomllib
from pathlib import Path
from string import Template

from loadtest.server import Server, free_port

SYSTEMS = Path(__file__).parent / "systems.toml"
# Skips caches of results.
HEADERS = {"Cache-Control": "no-store"}


@dataclasses.dataclass
class SignalPaths:
    """How a system receives and returns one signal. The fields are described in systems.toml."""

    api: str
    push: str
    prefix: str = ""


@dataclasses.dataclass
class System:
    """One table of systems.toml."""

    name: str
    programs: list[str]
    arguments: list[str]
    ready: str
    flush: tuple[str, str] | None = None
    tenant_header: str | None = None
    config: str = ""
    logs: SignalPaths | None = None
    metrics: SignalPaths | None = None

    def paths(self, signal: str) -> SignalPaths | None:
        """Returns None if the system does not store this signal."""
        return self.logs if signal == "logs" else self.metrics

    def find_program(self) -> str | None:
        """Returns the path of the first program that exists."""
        return next((found for program in self.programs if (found := shutil.which(program))), None)

    def start(self, program: str, folder: Path, log: Path, tenant: str | None = None) -> Server:
        """Starts the system with its data in `folder/data`, which must not exist. Requests are sent as `tenant`."""
        data, config, port = folder / "data", folder / "config", free_port()
        data.mkdir()
        values = {"DATA": data, "CONFIG": config, "ADDRESS": f"127.0.0.1:{port}", "PORT": port, "SECOND_PORT": free_port()}
        config.write_text(Template(self.config).substitute(values))
        command = [program, *(Template(argument).substitute(values) for argument in self.arguments)]
        tenant_headers = {self.tenant_header: tenant} if self.tenant_header and tenant else {}
        return Server(command, port, log, self.ready, HEADERS | tenant_headers)


def read_systems(file: Path = SYSTEMS) -> dict[str, System]:
    """Returns all systems by name."""
    systems = {}
    for name, table in tomllib.loads(file.read_text()).items():
        table.update({signal: SignalPaths(**table[signal]) for signal in ("logs", "metrics") if signal in table})
        systems[name] = System(name=name, **table)
    return systems
