#!/usr/bin/env python3
"""Installs the larger programs of the default steps in advance, so that `.ci/run` can download them during the build.

Each test still installs what it lacks.
"""

import sys

import agent_applications
import agent_scrape
import fastapi
import nginx
import otlp
import ruler
import sign_in
import web
from azurite import install_azurite
from harness import ROOT, install, virtual_environment
from minio import install_minio

sys.path.append(str(ROOT / "tests/kubernetes"))

import cluster  # noqa: E402
import images  # noqa: E402
from discovery_story import install_prometheus  # noqa: E402


def main() -> None:
    install(web.DEBIAN_PACKAGES | nginx.DEBIAN_PACKAGES | ruler.DEBIAN_PACKAGES | agent_scrape.DEBIAN_PACKAGES)
    for requirements in (web.DEMO_REQUIREMENTS, web.SITES_REQUIREMENTS, otlp.REQUIREMENTS, fastapi.REQUIREMENTS, sign_in.REQUIREMENTS):
        virtual_environment(*requirements)
    install_azurite()
    install_minio()
    agent_applications.install_traefik()
    if not cluster.missing_requirement():
        cluster.install_tools()
        install(images.DEBIAN_PACKAGES)
        install_prometheus()


if __name__ == "__main__":
    main()
