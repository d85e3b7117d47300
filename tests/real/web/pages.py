"""Tests the web interface that the program embeds in Chromium. It must equal a fresh build of its sources.

`--full` adds the files in `WEEKLY_TESTS`. `test_build` checks only the build, the size of its first page, and the
numbers of the Logs page for a few seeds. With UPDATE=1, the tests also write the pictures in docs/images.
"""

import os
from pathlib import Path

from tests.real.harness import ROOT, Story, install, virtual_environment
from tests.real.marks import mark
from tests.real.web.node_packages import WEB_INTERFACE, install_chromium, install_node_packages, run_script
from tests.real.web.site_programs import LIBFAKETIME

DEBIAN_PACKAGES = {name: name for name in ("curl", "prometheus", "redis-server")}
DEBIAN_PACKAGES |= {"nginx": "nginx-light", LIBFAKETIME: "libfaketime"}
DEMO_REQUIREMENTS = (ROOT / "deploy/demo/requirements.txt").read_text().split()
# The tests add OpenTelemetry to these, with the commands of the recipes.
SITES_REQUIREMENTS = ("django>=5.2,<7", "gunicorn>=23", "celery[redis]>=5.5,<6", "sentry-sdk>=2.30,<4")
# Slow files, whose pages have other tests too.
WEEKLY_TESTS = {"alerts-editing", "dashboards-editing", "dashboards-numbers", "dashboards-shipped", "logs-search", "recipes", "sites"}
WEEKLY_TESTS |= {"silent-django", "sentry", "subscriptions"}


def read_files(folder: Path) -> dict[Path, bytes]:
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def list_test_files(is_full: bool) -> list[str]:
    names = {path.name.removesuffix(".e2e.ts") for path in WEB_INTERFACE.glob("e2e/*.e2e.ts")}
    return [f"e2e/{name}.e2e.ts" for name in sorted(names if is_full else names - WEEKLY_TESTS)]


def check_build(story: Story) -> None:
    dist = story.folder.resolve() / "dist"
    run_script(install_node_packages(WEB_INTERFACE), "build", "--outDir", dist, "--logLevel", "warn")

    is_current = read_files(dist) == read_files(ROOT / "crates/web/dist")
    story.check("crates/web/dist is up to date", is_current, "it is not; run `npm run build` in crates/web/ui, and commit the result")
    os.environ.update(OURO=str(story.ouro_path), OURO_WEB_DIST="")


@mark.web_build
def test_build() -> None:
    with Story("web_build") as story:
        check_build(story)
        os.environ.update(CHROMIUM=os.environ.get("CHROMIUM") or install_chromium())
        run_script(WEB_INTERFACE, "e2e", "e2e/size.e2e.ts", "e2e/logs-numbers.e2e.ts")


@mark.web
def test_pages(options) -> None:
    with Story("web") as story:
        check_build(story)
        install(DEBIAN_PACKAGES)
        python = virtual_environment(*DEMO_REQUIREMENTS)
        sites_python = virtual_environment(*SITES_REQUIREMENTS)
        os.environ.update(CHROMIUM=os.environ.get("CHROMIUM") or install_chromium())
        os.environ.update(DEMO_PYTHON=str(python.absolute()), SITES_PYTHON=str(sites_python.absolute()))
        run_script(WEB_INTERFACE, "e2e", *list_test_files(options.full))
