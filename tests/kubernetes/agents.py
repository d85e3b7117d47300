#!/usr/bin/env python3
"""Installs the chart with the agent in a real Kubernetes, and checks what the tenants see.

This script starts and stops the cluster. agent_story.py and discovery_story.py run within its network.
"""

import shutil
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / "real"))

import cluster  # noqa: E402
from commands import run  # noqa: E402
from discovery_story import install_prometheus  # noqa: E402
from harness import TARGET, Story, install  # noqa: E402
from web.node_packages import WEB_INTERFACE, install_node_packages  # noqa: E402

# Prints the dashboard as the web interface builds it.
PRINT_DASHBOARD = """
    const { runnerImport } = await import("vite");
    const { module } = await runnerImport("./src/dashboards/shipped/kubernetes.ts");
    console.log(JSON.stringify(module.kubernetes));
"""


def load_images(folder: Path, program: Path) -> None:
    stripped = folder / "ouro"
    run("strip", "-o", stripped, program)
    for name, file in {"ouro:test": stripped, "busybox:1": Path("/bin/busybox"), "bash:1": Path("/bin/bash")}.items():
        cluster.load_image(folder, file, name)
    stripped.unlink()


def main() -> None:
    folder = TARGET.resolve() / "kubernetes/cluster"
    # The cluster of a run that was killed.
    cluster.stop(folder)
    with Story("kubernetes", __doc__) as story:
        install({"openssl": "openssl", "strip": "binutils"})
        install_prometheus()
        dashboard = run("env", f"--chdir={install_node_packages(WEB_INTERFACE)}", "node", "--input-type=module", "-e", PRINT_DASHBOARD)
        story.write("dashboard.json", dashboard)
        try:
            cluster.up(folder, nodes=2)
            load_images(folder, story.ouro_path)
            script = Path(__file__).resolve().with_name("agent_story.py")
            subprocess.run([*cluster.inside(folder), sys.executable, script, story.folder.resolve()], check=True)
            script = script.with_name("discovery_story.py")
            subprocess.run([*cluster.inside(folder), sys.executable, script, "--ouro", story.ouro_path], check=True)
        finally:
            cluster.stop(folder)
            for images in folder.glob("node-*/lib/containerd"):
                shutil.rmtree(images, ignore_errors=True)


if __name__ == "__main__":
    main()
