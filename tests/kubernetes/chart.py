"""Installs the chart as a cluster in a real Kubernetes, and counts acknowledged lines through an operator's commands and mistakes.

This test starts and stops Kubernetes. chart_story.py plays the scenes within its network.
"""

import contextlib
import os
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

from tests.kubernetes import cluster
from tests.kubernetes.chart_story import FULL_SCENES, QUICK_SCENES, SCENES
from tests.kubernetes.images import package_image
from tests.real.harness import TARGET, Failed, call_in_process, install, program_under_test
from tests.real.marks import mark
from tests.real.stores.minio import install_minio

pytestmark = [mark.kubernetes_chart, mark.needs("Kubernetes")]


def select_scenes(options) -> list[str]:
    scenes = options.scene or (FULL_SCENES if options.full else QUICK_SCENES)
    if unknown := set(scenes) - SCENES.keys():
        known = "".join(f"\n  {name:26}{scene.__doc__}" for name, scene in SCENES.items())
        raise Failed(f"unknown scene {min(unknown)}; these exist:{known}")
    if "previous_release" in scenes and "OURO_PREVIOUS" not in os.environ:
        raise Failed("the scene previous_release needs OURO_PREVIOUS, the program that .ci/previous-release builds")
    return scenes


@contextlib.contextmanager
def running_cluster(folder: Path, nodes: int, ipv6: bool) -> Iterator[None]:
    """Afterwards, only the logs and volumes are left."""
    # The cluster of a run that was killed.
    cluster.stop(folder)
    shutil.rmtree(folder, ignore_errors=True)
    try:
        cluster.up(folder, nodes, ipv6)
        yield
    finally:
        cluster.stop(folder)
        for images in folder.glob("node-*/lib/containerd"):
            shutil.rmtree(images, ignore_errors=True)


def test_chart(options) -> None:
    scenes = select_scenes(options)
    program = program_under_test()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    install({"openssl": "openssl", "curl": "curl"})
    install_minio()
    folder = TARGET.resolve() / "kubernetes_chart_cluster"
    nodes = 4 if "lost_node" in scenes else 3
    with running_cluster(folder, nodes, options.ipv6):
        cluster.distribute_image(folder, package_image("ouro:test", program))
        if "previous_release" in scenes:
            cluster.distribute_image(folder, package_image("ouro:previous", Path(os.environ["OURO_PREVIOUS"]).resolve()))
        call_in_process("tests.kubernetes.chart_story:main", str(folder), *scenes, wrapper=cluster.inside(folder))
