"""Measures `ouro apply` for many projects, each with limits, a group, a service, a dashboard, a rule and a status page.

    python3 -m loadtest projects target/release/ouro [--projects 1000]

Exits with 1 if a page is missing, or if the second run finds a change.
"""

import argparse
import subprocess
import tempfile
import time
from pathlib import Path

from loadtest.ouro import Ouro
from loadtest.server import LoadtestError

IDLE_SECONDS = 60
TEMPLATE = """
limits: {retention: {logs: 30d}}
groups: {$project-devs: read}
services: {web: {probe: {targets: ["https://$project.example.org/"]}}}
objectives: {web: {percent: 99.5, days: 30}}
dashboards: {overview: _overview.json}
rules: [_rules.yaml]
status_pages:
  $project: {title: Status of $project, applications: [{application: web, name: Website}]}
"""


def apply_folder(binary: Path, server: Ouro, folder: Path, title: str) -> str:
    cpu = server.cpu()
    begun = time.monotonic()
    command = [str(binary), "apply", str(folder), "--prune", "--address", server.url, "--token-file", str(folder.with_name("token"))]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise LoadtestError(f"{title} failed:\n{done.stderr}")
    print(f"{title:22} {time.monotonic() - begun:6.1f} s {server.cpu() - cpu:6.1f} CPU s", flush=True)
    return done.stdout


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("ouro", type=Path)
    parser.add_argument("--projects", type=int, default=1000)
    args = parser.parse_args()
    names = [f"team-{number}" for number in range(args.projects)]

    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch, "projects")
        folder.mkdir()
        (folder / "_template.yaml").write_text(TEMPLATE)
        (folder / "_overview.json").write_text('{"title": "Overview", "panels": []}')
        (folder / "_rules.yaml").write_text("groups: [{name: site, rules: [{alert: Down, expr: up == 0}]}]")
        for name in names:
            (folder / f"{name}.yaml").write_text("template: _template.yaml\n")

        data = Path(scratch, "data")
        server = Ouro(args.ouro, data, settings={"access": {"mode": "tokens"}})
        try:
            Path(scratch, "token").write_bytes(subprocess.check_output([args.ouro, "login", "--print-token", "--data", data]))
            apply_folder(args.ouro, server, folder, "the first run")
            for name in names:
                server.send(f"/status/{name}/status.json")
            if apply_folder(args.ouro, server, folder, "a run without a change") != "no changes\n":
                raise LoadtestError("the second run found changes")
            (folder / "_overview.json").write_text('{"title": "Second", "panels": []}')
            apply_folder(args.ouro, server, folder, "a changed dashboard")

            time.sleep(IDLE_SECONDS)
            cpu = server.cpu()
            time.sleep(IDLE_SECONDS)
            print(f"at rest: {(server.cpu() - cpu) / IDLE_SECONDS:.3f} cores, {server.memory('VmRSS'):.0f} MiB")
        finally:
            server.kill()


if __name__ == "__main__":
    main()
