"""Tests the packages of `deploy/package`: the program of each stores lines and finds them, in an otherwise empty root.

Each must have the licences of its contents. The Debian package's units must be valid, and its agent must work with the
packaged command and settings.

The packages are built from the program of the tests. If it is linked dynamically, its libraries are copied as well.
"""

import json
import os
import re
import runpy
import shutil
import subprocess
import tarfile
from pathlib import Path

from tests.real.harness import Failed, Story, ask, install, request
from tests.real.marks import mark

pytestmark = mark.packages

REPOSITORY = Path(__file__).resolve().parents[3]
PACKAGES = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target")) / "packages"
IN_ROOT = ["chroot"] if os.geteuid() == 0 else ["unshare", "--map-root-user", "--root"]
UNITS = ["ouro.service", "ouro-agent.service"]
LINES = "all is well\nERROR: no such table 17\nERROR: no such table 23\n"
# Words from the licences of each kind of content, by their file.
LICENCE_WORDS = {
    "ouro.txt": ["Apache License"],
    "crates.txt": ["Tokio Contributors", "Mozilla Public License", "For Zstandard software", "Jason Evans", "Apache Arrow"],
    "data.txt": ["UNICODE LICENSE"],
    "rust-standard-library.html": ["The Rust Project Developers"],
    "web-interface.txt": list(json.loads((REPOSITORY / "crates/web/ui/package.json").read_text())["dependencies"]),
    "system.txt": ["GNU LESSER GENERAL PUBLIC LICENSE", "GCC RUNTIME LIBRARY EXCEPTION", "certdata.txt"],
}


def unpack(package: Path, root: Path) -> str:
    """Unpacks a package into an empty folder, and returns the path of the program in it."""
    root.mkdir()
    if package.suffix == ".deb":
        subprocess.run(["dpkg-deb", "--extract", package, root], check=True)
        return "/usr/bin/ouro"
    with tarfile.open(package) as archive:
        archive.extractall(root)
    if package.name.endswith("-image.tar"):
        for layer in [path for path in root.iterdir() if path.is_file() and tarfile.is_tarfile(path)]:
            with tarfile.open(layer) as archive:
                archive.extractall(root)
    [program] = [path for path in root.rglob("ouro") if path.is_file()]
    return f"/{program.relative_to(root)}"


def add_libraries(program: Path, root: Path) -> None:
    """Copies the shared libraries that a program needs."""
    listed = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
    for library in re.findall(r"(/\S+) \(0x", listed):
        copy = root / library.lstrip("/")
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, copy)


def works(story: Story, name: str, root: Path, program: str) -> None:
    """Starts the server, pushes lines with the client, and lists their errors. Then runs the load generator."""
    server = story.start(name, *IN_ROOT, root, program, "--data", "/stored", "--listen", "127.0.0.1:0")
    found = story.ready(server, "the banner", lambda: re.search(r"http://127\.0\.0\.1:\d+", server.output()))
    story.ready(server, "/ready", lambda: request(f"{found[0]}/ready")[0] == 200)

    def client(*command: str, text: str = "") -> str:
        line: list[str | Path] = [*IN_ROOT, root, program, *command, "--address", found[0]]
        done = subprocess.run(line, input=text, capture_output=True, text=True, timeout=60)
        if done.returncode != 0:
            raise Failed(f"{name}: ouro {command[0]} exited with code {done.returncode}: {done.stderr}")
        return str(done.stdout)

    client("push", "--label", "job=shop", text=LINES)
    errors = client("errors")
    story.check(f"{name} stores lines and finds errors", re.search(r"2 .* no such table <_>", errors), errors)

    load = ["run", "pypi", "--only=logs,hash", "--rate=500", "--for=1s", "--timeout=1m", "--target", found[0]]
    done = subprocess.run([*IN_ROOT, root, f"{program}-loadtest", *load], capture_output=True, text=True, timeout=300)
    story.check(f"{name} has a load generator, which finds its lines", done.returncode == 0, done.stdout + done.stderr)
    story.check(f"{name} shuts down", server.end() == 0, "its exit code")


def check_licences(story: Story, name: str, root: Path, program: str) -> None:
    [folder] = root.rglob("licenses")
    missing = [word for file, words in LICENCE_WORDS.items() for word in words if word not in (folder / file).read_text()]
    story.check(f"{name} has licences for each kind of content", not missing, missing)

    # The locations of panics show which crates the program really has.
    paths = re.findall(rb"/registry/src/[\w.-]+/([\w-]+?)-\d+\.\d+\.\d+", (root / program.lstrip("/")).read_bytes())
    linked = {crate.decode() for crate in paths}
    listed = set(re.findall(r"(?m)^======== (\S+)", (folder / "crates.txt").read_text()))
    story.check(f"and for the {len(linked)} crates that its program names", linked and linked <= listed, linked - listed)


def check_missing_licences(story: Story) -> None:
    notices = runpy.run_path(str(REPOSITORY / "deploy/notices.py"))
    crate = {"name": "bare", "license": "MIT", "manifest_path": story.folder / "bare/Cargo.toml"}
    cases = {"describe_crate": [crate, {}, story.folder], "check_npm_notices": ["## bare - 1.0.0 (MIT)\n\n## other - 1.0.0\n\nText"]}
    for function, arguments in cases.items():
        try:
            notices[function](*arguments)
        except SystemExit as error:
            story.check(f"{function} fails without a licence text", "bare" in str(error), error)
        else:
            raise Failed(f"{function} accepts a package without a licence text")


def check_chart(story: Story) -> None:
    if not shutil.which("helm"):
        print("  SKIPPED: the chart is not packaged without helm")
        return

    [chart] = PACKAGES.glob("*.tgz")
    [image] = PACKAGES.glob("*-image.tar")
    [manifest] = json.loads(subprocess.check_output(["tar", "-xOf", image, "manifest.json"]))
    rendered = subprocess.check_output(["helm", "template", chart, "--set", "mode=single,agent.enabled=true"], text=True)
    used = set(re.findall(r"(?m)^ +image: (\S+)", rendered))
    story.check("the packaged chart runs the packaged image", used == {manifest["RepoTags"][0].split("/")[-1]}, used)


def check_units(story: Story, root: Path) -> None:
    units = [root / "lib/systemd/system" / name for name in UNITS]
    verify: list[str | Path] = ["systemd-analyze", "verify", "--man=no", "--recursive-errors=no", f"--root={root}", *units]
    done = subprocess.run(verify, capture_output=True, text=True)
    story.check("the units are valid", done.returncode == 0 and not done.stderr, done.stderr)
    # The exposure is a number from 0 to 100.
    done = subprocess.run(["systemd-analyze", "security", "--offline=yes", "--threshold=25", units[1]], capture_output=True, text=True)
    story.check("the agent's unit is hardened", done.returncode == 0, done.stdout + done.stderr)


def started_by_upgrade(story: Story, package: Path, server_state: str) -> set[str]:
    """Runs postinst with a `systemctl` that records its arguments. Returns the units that it enables or starts."""
    scripts = story.folder.resolve() / f"scripts-{server_state}"
    subprocess.run(["dpkg-deb", "--control", package, scripts], check=True)
    systemctl = scripts / "systemctl"
    systemctl.write_text(f'#!/bin/sh\necho "$*" >> "$0.calls"\n[ "$1" != is-enabled ] || echo {server_state}\n')
    systemctl.chmod(0o755)
    upgrade = 'mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system && PATH="$0:$PATH" "$0/postinst" configure 0.0.1'
    subprocess.run(["unshare", "--map-root-user", "--mount", "sh", "-c", upgrade, scripts], check=True)
    calls = [line.split() for line in (scripts / "systemctl.calls").read_text().splitlines()]
    return {word for call in calls if call[0] in ("enable", "start", "restart") for word in call if word in UNITS}


def check_agent(story: Story, root: Path) -> None:
    """Runs the unit's command with the packaged settings, and the files that systemd would provide."""
    ouro = story.ouro()
    for path in ("proc/loadavg", "run/credentials/ouro-agent.service/token"):
        (root / path).parent.mkdir(parents=True)
    (root / "proc/loadavg").write_text("0.25 0.50 0.75 1/100 1000\n")
    (root / "run/credentials/ouro-agent.service/token").write_text("any\n")
    [command] = re.findall(r"(?m)^ExecStart=(.*)", (root / "lib/systemd/system/ouro-agent.service").read_text())
    agent = story.start("agent", *IN_ROOT, root, *command.split(), "--address", ouro.url, "--listen", "127.0.0.1:0")
    query = f"{ouro.url}/prometheus/api/v1/query"
    load = story.ready(agent, "host metrics", lambda: ask(query, {"query": "node_load1"}, {"X-Scope-OrgID": "infra"})["result"])
    story.check("the packaged agent sends host metrics", load[0]["value"][1] == "0.25", load)
    story.check("it shuts down", agent.end() == 0, "its exit code")


def check_debian_package(story: Story, package: Path, root: Path) -> None:
    check_units(story, root)
    started = started_by_upgrade(story, package, "enabled")
    story.check("an upgrade starts the server, but no agent", started == {"ouro.service"}, started)
    started = started_by_upgrade(story, package, "masked")
    story.check("a masked server stays off", not started, started)
    check_agent(story, root)


def test_packages() -> None:
    story = Story("packages")
    install({"buildah": "buildah", "systemd-analyze": "systemd"})
    with story:
        subprocess.run([REPOSITORY / "deploy/package"], env=os.environ | {"PROGRAM": str(story.ouro_path)}, check=True)
        check_missing_licences(story)
        check_chart(story)
        for package in sorted(path for path in PACKAGES.iterdir() if path.suffix != ".tgz"):
            root = story.folder / package.stem
            program = unpack(package, root)
            check_licences(story, package.name, root, program)
            add_libraries(Path(story.ouro_path), root)
            works(story, package.name, root, program)
            if package.suffix == ".deb":
                check_debian_package(story, package, root)
