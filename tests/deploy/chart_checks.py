"""Checks the deployments of Ouro: the chart in `helm/ouro`, and the alerts and the compose file in `deploy`.

The chart is linted, packaged and rendered with each file of `ci`, `profiles` and `examples`. All manifests must match the
schemas of Kubernetes, all objects that they refer to must exist, and invalid values must be refused. If the program was built, it
checks the settings files of the chart and the compose file, with the environment of their processes, and runs the hooks
against a fake API server. promtool checks the alerts, which may only use metrics that occur in the sources.
"""

import json
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import helm_python as helm
import yaml

from tests.deploy.access_mode import check_access, check_open_only_on_request, check_restarts
from tests.deploy.agent_chart import check_agent, check_agent_files, check_agent_pods, is_of_agent
from tests.deploy.api_server import ApiServer
from tests.deploy.hooks import check_hooks, check_stops, check_supervisor, written_by_hooks
from tests.deploy.load_test import check_load_test
from tests.deploy.manifests import Names, control, expect, is_of_hook, of, others, rolls, valid, workloads
from tests.deploy.prepare import check_prepare
from tests.deploy.projects import check_projects
from tests.deploy.rollout import check_rollout
from tests.deploy.routes import check_body_size, controllers_accept_routes, only_tenants_are_served, pushes_reach_distributors
from tests.deploy.safe_install import check_backup, check_node_loss, check_safe_install
from tests.deploy.settings import DEPLOY, Program, compose, settings
from tests.deploy.upgrades import check_neighbour, check_tls_modes, check_upgrades
from tests.real.harness import ROOT, Failed, install
from tests.real.operations.manual import read_blocks

CHART = ROOT / "helm/ouro"
# What a user adds to the profile of a cluster.
SITE = {"objects": {"url": "s3://logs"}, "ingester": {"zones": ["a", "b", "c"]}}

# Invalid values, each merged over `ci/default.yaml`, and a word that the error must contain.
REFUSED = [
    ({"mode": "both"}, "mode"),
    ({"modes": "single"}, "modes"),
    ({"cluster": {"name": "Ouro"}}, "name"),
    ({"objects": {"url": ""}}, "objects.url"),
    ({"objects": {"url": "bucket"}}, "url"),
    ({"objects": {"options": {"allow_http": True}}}, "allow_http"),
    ({"backup": {"url": "file:///backups"}}, "backup.url"),
    ({"backup": {"keep": 0}}, "keep"),
    ({"restore": {"enabled": True}}, "backup.url"),
    ({"loadtest": {"profile": "npm"}}, "profile"),
    ({"loadtest": {"enabled": True}, "access": {"mode": "tokens"}}, "loadtest.tokenSecret"),
    ({"projects": {"files": {"shop.yaml": "{}"}, "configMap": "teams"}}, "exclude each other"),
    ({"projects": {"files": {"teams/shop.yaml": "{}"}}}, "teams/shop.yaml"),
    ({"projects": {"files": {"shop.yaml": {"limits": {}}}}}, "shop.yaml"),
    ({"projects": {"configMap": "teams", "flags": ["--show-links"]}}, "flags"),
    ({"projects": {"configMap": "teams"}, "mode": "agent", "agent": {"address": "http://ouro:3100"}}, "needs a server"),
    ({"distributor": {"replica": 3}}, "replica"),
    ({"distributor": {"replicas": -1}}, "replicas"),
    ({"querier": {"autoscaling": {"enabled": True, "maxReplicas": 1}}}, "maxReplicas"),
    ({"querier": {"pod": {"nodeSelectors": {}}}}, "nodeSelectors"),
    ({"ingester": {"control": 2}}, "control"),
    ({"distributor": {"compression": "gzip"}}, "compression"),
    ({"ingester": {"replicas": 2}}, "ingester.replicas is 2"),
    ({"ingester": {"replication": 4}}, "ingester.replication asks for 4"),
    ({"ingester": {"zones": ["a", "b", "c", "d"]}}, "ingester.zones asks for 4"),
    ({"ingester": {"zones": ["a", "a"]}}, "zones"),
    ({"ingester": {"zones": ["Eu_1"]}}, "zones"),
    ({"ingester": {"zones": ["a-zone-of-twenty-nine-letters"]}, "fullnameOverride": "ouro-of-the-whole-world"}, "52"),
    ({"ingester": {"volume": {"size": 20}}}, "size"),
    ({"tls": {"mode": "none"}}, "mode"),
    ({"tls": {"mode": "secret"}}, "tls.secrets."),
    ({"ingress": {"enabled": True}}, "ingress.host"),
    ({"httpRoute": {"enabled": True, "host": "a"}}, "httpRoute.parentRefs"),
    ({"ingester": {"stopTimeout": "1d"}}, "stopTimeout"),
    ({"access": {"mode": "tokens"}, "hooks": {"token": "sre"}}, "hooks.token"),
    ({"http": {"allowedHosts": ["https://a.example.org"]}}, "allowedHosts"),
    ({"http": {"allowedOrigins": ["a.example.org"]}}, "allowedOrigins"),
    ({"access": {"mode": "token"}}, "mode"),
    ({"access": {"mode": "tokens"}, "monitoring": {"serviceMonitor": {"enabled": True}}}, "serviceMonitor.token"),
    ({"tenants": {"team-a": "7d"}}, "team-a"),
    ({"ruler": {"rules": {"a|b": [{"name": "g", "rules": []}]}}}, "a|b"),
    ({"mode": "agent"}, "agent.address"),
    ({"agent": {"address": "ouro:3100"}}, "address"),
    ({"agent": {"config": {"address": "http://ouro:3100"}}}, "address"),
    ({"agent": {"central": {"enabled": True}}}, "agent.enabled"),
    ({"agent": {"hostPaths": ["var/log"]}}, "hostPaths"),
    ({"agent": {"enabled": True}, "access": {"mode": "tokens", "tokens": {"ouro-agent": {"secret": "a", "key": "b"}}}}, "tokenSecret"),
]


# ---------------------------------------------------------------- rendering

def render(chart, values, existing=(), name="ouro"):
    """Returns the manifests, in the order of their files. Lookups find the `existing` objects."""
    if existing:
        with ApiServer(existing) as api, helm.Config(namespace="monitoring", kubeconfig_content=api.kubeconfig) as config:
            files = config.render(chart, values, name=name, namespace="monitoring", is_install=True)
    else:
        files = chart.render(values, name=name, namespace="monitoring")
    documents = [yaml.load_all(text, yaml.CSafeLoader) for name, text in files.items() if not name.endswith(".txt")]
    return [document for file in documents for document in file if document]


def over(base, more):
    """Merges `more` over `base`, recursively."""
    if not (isinstance(base, dict) and isinstance(more, dict)):
        return more
    return base | {key: over(base.get(key), value) for key, value in more.items()}


def lint(chart, values):
    report = helm.lint(chart, values, strict=True)
    bad = report["errors"] + [message["error"] for message in report["messages"] if message["severity"] > 1]
    if bad:
        raise Failed("lint: " + "; ".join(bad))


def refusals(chart, base):
    for values, word in REFUSED:
        try:
            render(chart, over(base, values))
        except helm.HelmError as error:
            if word not in str(error):
                raise Failed(f"the error for {values} does not contain {word!r}: {error}") from error
        else:
            raise Failed(f"{values} should have been refused")


# ---------------------------------------------------------------- alerts

def promtool(*args):
    done = subprocess.run(["promtool", *args], capture_output=True, text=True)
    if done.returncode != 0:
        raise Failed(f"promtool {' '.join(map(str, args))}: {done.stdout}{done.stderr}")


def alerts(name):
    """Checks a file of alerts. Returns their number."""
    file = DEPLOY / f"alerts/{name}.yaml"
    promtool("check", "rules", file)
    promtool("test", "rules", DEPLOY / f"alerts/{name}.test.yaml")
    sources = [path.read_text() for wing in ("crates", "services") for path in (ROOT / wing).rglob("*.rs")]
    rules = [rule for group in yaml.safe_load(file.read_text())["groups"] for rule in group["rules"]]
    runbook = (ROOT / "docs/runbook.md").read_text()
    for rule in rules:
        expect(rule["alert"], f"### {rule['alert']}\n" in runbook, "has no entry in the runbook")
        for meter in re.findall(r"ouro_\w+", rule["expr"]):
            names = {meter, re.sub(r"_(bucket|count|sum)$", "", meter)}
            counted = any(f'"{name}"' in source for name in names for source in sources)
            expect(rule["alert"], counted, f"uses the metric {meter}, which no source file has")
    return len(rules)


def check_installations_stay_apart():
    """Checks that no alert or panel adds up or matches the series of different namespaces."""
    groups = yaml.safe_load((DEPLOY / "alerts/ouro.yaml").read_text())["groups"]
    panels = json.loads((DEPLOY / "dashboards/ouro.json").read_text())["panels"]
    targets = [target for panel in panels for target in panel.get("targets", [])]
    for query in [rule["expr"] for group in groups for rule in group["rules"]] + [target["expr"] for target in targets]:
        expect(query, not re.search(r"\b(sum|min|max|avg|count|group)\s*\(", query), "aggregates over all labels")
        for word, labels in re.findall(r"\b(by|on|without|ignoring)\s*\(([^)]*)\)", query):
            expect(query, ("namespace" in labels) == (word in ("by", "on")), "drops the label namespace")
    for target in targets:
        expect(target["expr"], "{{namespace}}" in target["legendFormat"], "has a legend without the namespace")


def rules(documents, folder):
    """Checks the rule files of the chart with promtool, and its dashboard."""
    for document in of(documents, "ConfigMap"):
        for key, text in document["data"].items():
            if key.endswith(".json"):
                expect(key, json.loads(text)["panels"], "has no panels")
            elif key != "ouro.yaml":
                (folder / key).write_text(text)
                promtool("check", "rules", folder / key)


def check_server(documents, names, values, notes, folder):
    workloads(documents, names)
    others(documents, names)
    pushes_reach_distributors(documents)
    only_tenants_are_served(documents)
    controllers_accept_routes(documents)
    rolls(documents)
    check_stops(documents, values)
    check_access(documents, notes, values["access"]["mode"] or "tokens")
    rules(documents, folder)
    if values["mode"] == "cluster":
        control(documents)
        check_node_loss(documents, notes)


def check_guide(render_over_base, program):
    """Renders the values of the agent's guide, and checks the agents' files. Returns the number of examples."""
    examples = [block for block in read_blocks(ROOT / "docs/guides/agent-on-kubernetes.md") if block.language == "yaml"]
    for example in examples:
        documents = render_over_base(yaml.safe_load(example.text))
        expect(str(example), check_agent_files(documents, program), "starts no agent")
    return len(examples)


def main():
    install({"promtool": "prometheus"})
    with tempfile.TemporaryDirectory() as folder:
        folder = Path(folder)
        program = Program(folder)
        # Test the chart as it is packaged for users.
        helm.expand(folder, helm.package(CHART, destination=folder))
        chart = helm.Chart.load(folder / CHART.name)
        print(f"  {'values':<14} {'manifests':>9} {'of them by schema':>18} {'settings':>9}")
        for file in sorted([*CHART.glob("ci/*.yaml"), *CHART.glob("profiles/*.yaml"), *CHART.glob("examples/*.yaml")]):
            given = yaml.safe_load(file.read_text())
            if file.parent.name == "examples" or file.parent.name == "profiles" and "ingester" in given:
                given = over(given, SITE)
            values, documents = chart.merge_values(given), render(chart, given)
            lint(folder / CHART.name, given)
            own = valid(documents)
            notes = chart.render(given, name="ouro", namespace="monitoring")["ouro/templates/NOTES.txt"]
            check_hooks(documents)
            if values["mode"] == "cluster":
                check_supervisor(documents, values)
                kept = values["limits"].get("retention", {}).get("metrics", "unlimited")
                expect(file.name, kept == "unlimited" or file.parent.name == "ci", f"deletes metrics after {kept}")
            server = [document for document in documents if not is_of_agent(document) and not is_of_hook(document)]
            if server:
                check_server(server, Names(documents, values, written_by_hooks(documents)), values, notes, folder)
                check_backup(documents, values, notes)
            check_agent_pods(documents)
            if program.missing:
                checked = "skipped"
            else:
                checked = settings(server, program, values["cluster"]["name"]) + check_agent_files(documents, program)
            print(f"  {file.stem:<14} {len(documents):>9} {own:>18} {checked:>9}", flush=True)
        base = yaml.safe_load((CHART / "ci/default.yaml").read_text())
        refusals(chart, base)
        check_restarts(lambda values: render(chart, over(base, values)))

        def render_beside(values, existing):
            return render(chart, over(base, values), existing)

        check_open_only_on_request(render_beside)
        check_upgrades(render_beside)
        check_safe_install(lambda values: render_beside(values, []))
        check_tls_modes(shutil.copytree(folder / CHART.name, folder / "probe"), base)
        check_body_size(lambda values: render_beside(values, []))
        check_load_test(lambda values: render_beside(values, []))
        check_projects(lambda values: render_beside(values, []))
        check_agent(lambda values, existing: [item for item in render_beside(values, existing) if not is_of_hook(item)])
        check_neighbour(render_beside, render(chart, base, name="other"))
        print(f"  {len(REFUSED)} invalid values are refused, and upgrades and second releases are safe")
        check_installations_stay_apart()
        print(f"  {alerts('ouro') + alerts('agent')} alerts use existing metrics and pass their tests")
        if program.missing:
            print(f"  SKIPPED: settings files were not checked: {program.missing} (cargo build)")
        else:
            check_rollout(render(chart, yaml.safe_load((CHART / "ci/zones.yaml").read_text())), program.run)
            check_prepare(lambda values: render_beside(values, []), program)
            print("  the hooks refuse, prepare and roll out revisions with the rights of their Roles")
            print(f"  {check_guide(lambda values: render_beside(values, []), program)} examples of the agent's guide are valid")
            print(f"  {compose(program)} settings files of deploy/compose.yaml are valid")
