#!/usr/bin/env python3
"""Installs the larger programs of the default steps in advance, so that `.ci/run` can download them during the build.

Each test still installs what it lacks.
"""

import sys

from access import sign_in
from agent import applications, scrape
from alerting import ruler
from api import openapi
from harness import ROOT, install, virtual_environment
from senders import fastapi, nginx, otlp
from stores.azurite import install_azurite
from stores.minio import install_minio
from web import node_packages, pages

sys.path.append(str(ROOT / "tests/kubernetes"))

import cluster  # noqa: E402
import images  # noqa: E402
from discovery_story import install_prometheus  # noqa: E402


def main() -> None:
    install(pages.DEBIAN_PACKAGES | nginx.DEBIAN_PACKAGES | ruler.DEBIAN_PACKAGES | scrape.DEBIAN_PACKAGES)
    for requirements in (pages.DEMO_REQUIREMENTS, pages.SITES_REQUIREMENTS, otlp.REQUIREMENTS, fastapi.REQUIREMENTS, sign_in.REQUIREMENTS):
        virtual_environment(*requirements)
    virtual_environment(*openapi.REQUIREMENTS)
    node_packages.install_chromium()
    install_azurite()
    install_minio()
    applications.install_traefik()
    if not cluster.missing_requirement():
        cluster.install_tools()
        install(images.DEBIAN_PACKAGES)
        install_prometheus()


if __name__ == "__main__":
    main()
