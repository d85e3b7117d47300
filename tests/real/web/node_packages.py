"""Installs npm packages. Its test checks all JavaScript and TypeScript, and runs the unit tests of the web interface."""

import platform
import shutil
import subprocess
from pathlib import Path

from tests.real.harness import ROOT, Failed, exclusive, install
from tests.real.marks import mark

pytestmark = mark.javascript

BROWSER_SCRIPTS: Path = ROOT / "tests/real/browser"
WEB_INTERFACE: Path = ROOT / "crates/web/ui"


def install_chromium() -> str:
    """Returns its path. Debian has a build without windows, which needs less CPU time."""
    name = "chromium-headless-shell" if platform.freedesktop_os_release()["ID"] == "debian" else "chromium"
    install({name: name})
    return shutil.which(name) or name


def install_node_packages(folder: Path = BROWSER_SCRIPTS) -> Path:
    """Returns the folder."""
    install({"npm": "npm"})
    wanted = (folder / "package.json").read_bytes() + (folder / "package-lock.json").read_bytes()
    installed = folder / "node_modules/.installed"
    with exclusive("npm"):
        if not installed.exists() or installed.read_bytes() != wanted:
            subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--loglevel=error"], cwd=folder, check=True)
            installed.write_bytes(wanted)
    return folder


def run_script(folder: Path, script: str, *args: str | Path) -> None:
    """Runs a script of the folder's package.json, and fails if it does."""
    if code := subprocess.run(["npm", "run", "--silent", script, "--", *args], cwd=folder).returncode:
        raise Failed(f"`npm run {script}` in {folder} exited with code {code}")


def test_javascript() -> None:
    run_script(install_node_packages(), "check")
    run_script(install_node_packages(WEB_INTERFACE), "check")
    run_script(WEB_INTERFACE, "test")
