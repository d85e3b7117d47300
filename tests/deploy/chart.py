"""Runs the checks of the chart with Helm's library and the schemas of Kubernetes."""

from tests.real.harness import call_in_process, virtual_environment
from tests.real.marks import mark

pytestmark = mark.helm

REQUIREMENTS = ["helm-python-sdk==0.2.2", "kubernetes-validate==1.37.0"]


def test_chart() -> None:
    call_in_process("tests.deploy.chart_checks:main", python=virtual_environment(*REQUIREMENTS))
