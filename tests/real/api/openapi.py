#!/usr/bin/env python3
"""Compares the responses of a server and of a cluster with their OpenAPI description, with schemathesis.

`--full` generates many more requests, and `--seed 7` other ones. Generated input can contain URLs, so the test runs in a
network namespace that has only the loopback interface.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from harness import Story, install, virtual_environment

# Other versions generate other requests from a seed.
REQUIREMENTS = ["schemathesis==4.32.5", "hypothesis==6.179.0"]
# Set once the script runs in its own namespace.
ISOLATED = "OURO_TESTS_ISOLATED"


def enter_namespace() -> None:
    """Runs this script again, with schemathesis and a network of its own."""
    if os.environ.pop(ISOLATED, None) is None:
        install({"ip": "iproute2"})
        command = ["unshare", "--user", "--map-root-user", "--net", virtual_environment(*REQUIREMENTS), *sys.argv]
        os.execvpe("unshare", command, os.environ | {ISOLATED: "1", "PYTHONHASHSEED": "0"})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(add_help=False)
    parser.add_argument("--full", action="store_true")
    parser.add_argument("--seed", type=int, default=1)
    options, arguments = parser.parse_known_args()
    enter_namespace()

    with Story("openapi", __doc__, arguments) as story:
        os.environ["HYPOTHESIS_STORAGE_DIRECTORY"] = str(story.folder / "hypothesis")
        # Only the virtual environment has its dependencies.
        from api.conformance import check_api

        check_api(story, options.full, options.seed)


if __name__ == "__main__":
    main()
