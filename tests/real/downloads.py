#!/usr/bin/env python3
"""Installs the larger programs of the default steps in advance, so that `.ci/run` can download them during the build.

Each test still installs what it lacks.
"""

from alerting import ruler
from harness import install, virtual_environment
from installation import hosting
from senders import nginx, otlp


def main() -> None:
    install(nginx.DEBIAN_PACKAGES | ruler.DEBIAN_PACKAGES | {"prometheus-node-exporter": "prometheus-node-exporter"})
    virtual_environment(*otlp.REQUIREMENTS)
    hosting.install_programs({"nginx"})


if __name__ == "__main__":
    main()
