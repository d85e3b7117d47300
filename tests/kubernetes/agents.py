"""Installs the chart with the agent in a real Kubernetes, and checks what the tenants see.

This test starts and stops the cluster. agent_story.py and discovery_story.py run within its network.
"""

import shutil
from pathlib import Path

from tests.kubernetes import cluster
from tests.kubernetes.commands import run
from tests.kubernetes.discovery_story import install_prometheus
from tests.real.harness import TARGET, Story, call_in_process, install
from tests.real.marks import mark
from tests.real.web.node_packages import WEB_INTERFACE, install_node_packages

pytestmark = [mark.kubernetes, mark.needs("Kubernetes")]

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


def test_agents() -> None:
    folder = TARGET.resolve() / "kubernetes/cluster"
    # The cluster of a run that was killed.
    cluster.stop(folder)
    with Story("kubernetes") as story:
        install({"openssl": "openssl", "strip": "binutils"})
        install_prometheus()
        dashboard = run("env", f"--chdir={install_node_packages(WEB_INTERFACE)}", "node", "--input-type=module", "-e", PRINT_DASHBOARD)
        story.write("dashboard.json", dashboard)
        try:
            cluster.up(folder, nodes=2)
            load_images(folder, story.ouro_path)
            call_in_process("tests.kubernetes.agent_story:main", str(story.folder.resolve()), wrapper=cluster.inside(folder))
            call_in_process("tests.kubernetes.discovery_story:main", wrapper=cluster.inside(folder))
        finally:
            cluster.stop(folder)
            for images in folder.glob("node-*/lib/containerd"):
                shutil.rmtree(images, ignore_errors=True)
