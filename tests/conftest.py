"""The options of the Python tests, and what they may need from the machine."""

import os
import shutil
import subprocess
from pathlib import Path
from unittest import mock

import pytest


def pytest_addoption(parser):
    group = parser.getgroup("ouro")
    group.addoption("--ouro", type=Path, metavar="PATH", help="the program; default: $OURO, or target/debug/ouro")
    group.addoption("--full", action="store_true", help="run the long form of tests that have one")
    group.addoption("--seed", type=int, default=1, help="of generated queries and requests")
    group.addoption("--seeds", type=int, help="how many seeds the tests of imports try")
    group.addoption("--queries", type=int, default=1500, help="how many queries are compared with Prometheus or Loki")
    group.addoption("--dashboard", type=Path, metavar="FILE", help="imports/history.py: also compare this dashboard's queries")
    group.addoption("--faults", type=int, help="alerting/failover.py: how many; default: one of each kind")
    group.addoption("--every", type=float, default=0, metavar="SECONDS", help="alerting/failover.py: the least time between faults")
    group.addoption("--only", default="", metavar="REGEX", help="limits/hostile_tenant.py: only requests with such a route or name")
    group.addoption("--scene", action="append", help="kubernetes/chart.py: play this scene; can be repeated")
    group.addoption("--ipv6", action="store_true", help="kubernetes/chart.py: use a Kubernetes that has only IPv6")


def pytest_configure(config):
    # The markers in pytest.ini are steps of `.ci/run`, and this one is not.
    config.addinivalue_line("markers", "needs(requirement, only_full=False): skip the test on a machine that lacks the requirement")

    # Processes that tests start find the program by this variable too.
    if program := config.option.ouro:
        os.environ["OURO"] = str(program.resolve())


def pytest_ignore_collect(collection_path):
    """Modules without tests are not imported, because some need packages that their test installs."""
    if collection_path.suffix == ".py" and "\ndef test_" not in collection_path.read_text():
        return True
    return None


def can_unshare(*flags: str) -> bool:
    return bool(shutil.which("unshare")) and subprocess.run(["unshare", *flags, "true"], stderr=subprocess.DEVNULL).returncode == 0


def find_skip_reason(requirement: str) -> str | None:
    match requirement:
        case "Kubernetes":
            # Only these tests need the cluster's modules.
            from tests.kubernetes.cluster import missing_requirement

            return missing_requirement()
        case "micromamba":
            is_met = bool(shutil.which("micromamba"))
        case "root":
            is_met = can_unshare("--net", "--mount")
        case "user namespaces":
            is_met = can_unshare("--user", "--map-root-user", "--net", "--mount")
        case _:
            raise ValueError(f"unknown requirement {requirement!r}; add it to tests/conftest.py")
    return None if is_met else f"it needs {requirement}"


def pytest_runtest_setup(item):
    for marker in item.iter_markers("needs"):
        if marker.kwargs.get("only_full") and not item.config.option.full:
            continue
        if reason := find_skip_reason(*marker.args):
            pytest.skip(reason)


def pytest_runtest_logreport(report):
    """Adds a skipped test to the steps that `.ci/run` lists at its end."""
    if report.skipped and not hasattr(report, "wasxfail") and (path := os.environ.get("OURO_CI_SKIPPED")):
        _file, _line, reason = report.longrepr
        with open(path, "a") as skipped:
            print(f"{os.environ['OURO_CI_STEP']} ({reason.removeprefix('Skipped: ')})", file=skipped)


@pytest.fixture
def options(request):
    return request.config.option


@pytest.fixture(autouse=True)
def restore_environment():
    """Tests set variables such as `OURO_ADDRESS`, which must not reach the next test."""
    with mock.patch.dict(os.environ):
        yield
