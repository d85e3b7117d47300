"""The options of the Python tests."""

import os
from pathlib import Path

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
    # Processes that tests start find the program by this variable too.
    if program := config.option.ouro:
        os.environ["OURO"] = str(program.resolve())


def pytest_ignore_collect(collection_path):
    """Modules without tests are not imported, because some need packages that their test installs."""
    if collection_path.suffix == ".py" and "\ndef test_" not in collection_path.read_text():
        return True
    return None


@pytest.fixture
def options(request):
    return request.config.option
