"""Installs the larger programs of the default steps in advance, so that `.ci/run` can download them during the build.

Each test still installs what it lacks.
"""

from tests.real.alerting import ruler
from tests.real.harness import install, virtual_environment
from tests.real.installation import hosting
from tests.real.senders import nginx, otlp


def main() -> None:
    install(nginx.DEBIAN_PACKAGES | ruler.DEBIAN_PACKAGES | {"prometheus-node-exporter": "prometheus-node-exporter"})
    virtual_environment(*otlp.REQUIREMENTS)
    hosting.install_programs({"nginx"})


if __name__ == "__main__":
    main()
