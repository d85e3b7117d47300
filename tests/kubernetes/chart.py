#!/usr/bin/env python3
"""Installs the chart as a cluster in a real Kubernetes, and counts acknowledged lines through an operator's commands and mistakes.

This script starts and stops Kubernetes. chart_story.py plays the scenes within its network.
"""

import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[1] / "real"))

import cluster  # noqa: E402
from chart_story import QUICK_SCENES, SCENES  # noqa: E402
from harness import TARGET, Failed, install  # noqa: E402
from images import package_image  # noqa: E402
from stores.minio import install_minio  # noqa: E402


def parse_arguments() -> argparse.Namespace:
    scenes = "\n".join(f"  {name:26}{scene.__doc__}" for name, scene in SCENES.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=f"scenes:\n{scenes}", formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("scenes", nargs="*", metavar="SCENE", help=f"default: {' '.join(QUICK_SCENES)}")
    parser.add_argument("--full", action="store_true", help="play all scenes")
    parser.add_argument("--ipv6", action="store_true", help="use a Kubernetes that has only IPv6")
    parser.add_argument("--ouro", type=Path, default=os.environ.get("OURO", TARGET.parent / "release/ouro"), help="default: $OURO")
    parser.add_argument("--previous", type=Path, default=os.environ.get("OURO_PREVIOUS"), help="default: $OURO_PREVIOUS")
    arguments = parser.parse_args()
    arguments.scenes = arguments.scenes or list(SCENES if arguments.full else QUICK_SCENES)
    if unknown := set(arguments.scenes) - SCENES.keys():
        parser.error(f"unknown scene {min(unknown)}; --help lists them")
    if "previous_release" in arguments.scenes and not arguments.previous:
        parser.error("the scene previous_release needs --previous, the program that .ci/previous-release builds")
    return arguments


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


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    install({"openssl": "openssl", "curl": "curl"})
    install_minio()
    folder = TARGET.resolve() / "kubernetes_chart_cluster"
    program = arguments.ouro.resolve()
    nodes = 4 if "lost_node" in arguments.scenes else 3
    with running_cluster(folder, nodes, arguments.ipv6):
        cluster.distribute_image(folder, package_image("ouro:test", program))
        if "previous_release" in arguments.scenes:
            cluster.distribute_image(folder, package_image("ouro:previous", arguments.previous.resolve()))
        story = Path(__file__).resolve().with_name("chart_story.py")
        return subprocess.run([*cluster.inside(folder), sys.executable, story, folder, program, *arguments.scenes]).returncode


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as error:
        sys.exit(str(error))
