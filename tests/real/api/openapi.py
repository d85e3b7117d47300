"""Compares the responses of a server and of a cluster with their OpenAPI description, with schemathesis.

`--full` generates many more requests, and `--seed 7` other ones. Generated input can contain URLs, so the test runs in a
network namespace that has only the loopback interface.
"""

import os
import subprocess

from tests.real.harness import Story, call_in_process, install, virtual_environment
from tests.real.marks import mark

pytestmark = [mark.openapi, mark.needs("user namespaces")]

# Other versions generate other requests from a seed.
REQUIREMENTS = ["schemathesis==4.32.5", "hypothesis==6.179.0"]


def compare_responses(is_full: bool, seed: int) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with Story("openapi") as story:
        os.environ["HYPOTHESIS_STORAGE_DIRECTORY"] = str(story.folder / "hypothesis")
        # Only the virtual environment has its dependencies.
        from tests.real.api.conformance import check_api

        check_api(story, is_full, seed)


def test_openapi(options) -> None:
    install({"ip": "iproute2"})
    python = virtual_environment(*REQUIREMENTS)
    wrapper = ["env", "PYTHONHASHSEED=0", "unshare", "--user", "--map-root-user", "--net"]
    call_in_process(f"{__name__}:compare_responses", options.full, options.seed, python=python, wrapper=wrapper)
