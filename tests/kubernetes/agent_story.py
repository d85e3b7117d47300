"""The checks of agents.py."""

import json
import re
import sys
import time
from collections.abc import Callable
from pathlib import Path

from tests.kubernetes.commands import wait_for
from tests.kubernetes.hostile_monitors import ENDPOINTS, hostile_objects
from tests.kubernetes.release import NAMESPACE, Json, TenantView, apply, create_certificate, install_chart, kubectl, sign_in
from tests.real.harness import Failed

HERE = Path(__file__).resolve().parent
AGENTS = f"-n {NAMESPACE} -l app.kubernetes.io/component=agent"
DEFAULT_TENANT = "kube-system"
EVENTS = 'job="kubernetes-events"'
# These panels list problems, and show a text while there is none.
PROBLEM_LISTS = {"Restarts by pod", "Waiting containers"}


def eventually(what: str, condition: Callable[[], object]) -> None:
    wait_for(what, lambda: bool(condition()), seconds=90)
    print(f"  ok  {what}", flush=True)


def check(what: str, holds: object, found: object) -> None:
    if not holds:
        raise Failed(f"{what}: found {found}")
    print(f"  ok  {what}", flush=True)


def check_pod(tenant: TenantView, application: str, since: float) -> None:
    """Checks the promise of the chart for the pods whose names start with `application`."""
    pods = f'pod=~"{application}.*"'
    eventually(f"{application} has its lines", lambda: tenant.lines(f"{{{pods}}}"))
    eventually(f"{application} has a tile on Home", lambda: application in tenant.tiles())
    for name in ("container_cpu_usage_seconds_total", "container_memory_working_set_bytes"):
        eventually(f"{application} has {name}", lambda: tenant.values(f'max_over_time({name}{{{pods}, container!=""}}[5m]) > 0'))
    seconds = time.monotonic() - since
    check(f"that took {seconds:.0f} s, less than a minute", seconds < 60, seconds)


def run_short_pod(tenant: TenantView) -> None:
    """The Job's pod is deleted as soon as it has ended, together with its log."""
    container = {"name": "migrate", "image": "busybox:1", "args": ["sh", "-c", "echo begun; sleep 1; echo done"]}
    pod = {"metadata": {"labels": {"app": "migrate"}}, "spec": {"restartPolicy": "Never", "containers": [container]}}
    metadata = {"namespace": "pyladies", "name": "migrate"}
    begun = time.monotonic()
    apply({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"ttlSecondsAfterFinished": 0, "template": pod}})
    check_pod(tenant, "migrate", begun)
    eventually("migrate has all its lines", lambda: tenant.lines('{pod=~"migrate.*"}') == ["begun", "done"])


def check_dashboard(tenant: TenantView, dashboard: Json) -> None:
    panels = [panel for panel in dashboard["panels"] if panel.get("targets") and panel["title"] not in PROBLEM_LISTS]
    check("the dashboard has panels", len(panels) >= 7, panels)
    for panel in panels:
        queries = [re.sub(r"\$__\w+", "4m", target["expr"]).replace("$namespace", ".+") for target in panel["targets"]]
        eventually(f"the panel {panel['title']} has numbers", lambda: all(map(tenant.values, queries)))


def check_targets(tenant: TenantView) -> None:
    for what, labels in {
        "an annotated pod": 'by="", pod=~"site-.+"',
        "a ServiceMonitor": 'by="service-monitor"',
        "a PodMonitor": 'by="pod-monitor"',
        "a job of the central agent": 'job="services", service="site"',
    }.items():
        eventually(f"{what} is scraped once", lambda: tenant.values(f"site_visits_total{{{labels}}}") == [17])
    eventually("a failing target has up 0", lambda: tenant.values('up{pod="worker"}') == [0])
    eventually("its error is in its tenant's logs", lambda: tenant.lines('{job="ouro-agent"} |= ":8081" |~ "(?i)refused"'))


def check_receivers(tenant: TenantView, other: TenantView) -> None:
    eventually("StatsD at the node's port goes to the sender's tenant", lambda: tenant.values('{__name__=~"mails.*"} > 0'))
    found = other.values('{__name__=~"mails.*"}')
    check("its tags do not choose the tenant", not found, found)
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "mailer"}}]}
    body = json.dumps({"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": [{"body": {"stringValue": "sent"}}]}]}]})
    node = kubectl("-n pyladies get pod worker -o jsonpath={.status.hostIP}")
    headers = ["--header=Content-Type: application/json", "--header=X-Scope-OrgID: mallory"]
    kubectl("-n pyladies exec deployment/site -- /busybox wget -qO-", *headers, f"--post-data={body}", f"http://{node}:4318/v1/logs")
    eventually("so does OTLP", lambda: tenant.lines('{service_name="mailer"}') == ["sent"])


def check_hostile_monitors(mallory: TenantView, others: list[TenantView]) -> None:
    for name in ENDPOINTS:
        # The exporter logs its requests, and the agent the errors of monitors.
        eventually(f"the monitor {name} is scraped or refused", lambda: mallory.lines(f'{{service_name=~".+"}} |= "{name}"'))
    eventually("forged labels stay in their tenant", lambda: mallory.values('forged{namespace="pyladies"}'))
    found = [tenant.values("count_over_time(forged[1h])") for tenant in others]
    check("no other tenant has them", not any(found), found)
    visits = mallory.values("count_over_time(site_visits_total[1h])")
    check("monitors reach no pod of another namespace", not visits, visits)
    seen = kubectl("-n mallory logs exporter") + "\n".join(mallory.lines('{service_name=~".+"}'))
    check("no token reaches the tenant", "GET /" in seen and not re.search(r"(?im)^authorization:|eyJ|ouro_[0-9a-f]{16}_", seen), seen)


def check_broken_pods(broken: TenantView, working: TenantView) -> None:
    why = "couldn't find key DATABASE_URL in Secret broken/forum"
    eventually("an event is a line of its workload", lambda: broken.lines(f'{{{EVENTS}, service_name="forum"}} |= "{why}"'))
    eventually("the tile says why its pod cannot start", lambda: f"forum-0 cannot start: {why}" in broken.fetch("/api/v1/ouro/overview"))
    eventually("a pod without a node has a reason", lambda: broken.values('kube_pod_start_failure_info{reason=~".*Insufficient cpu.*"}'))
    eventually("a Service is probed", lambda: working.values('probe_success{service_name="site"}') == [1])
    eventually("one without a ready pod fails", lambda: broken.values('probe_failure_info{reason="no ready pod"}'))
    probes = broken.values("probe_success")
    check("an ExternalName is not probed", probes == [0], probes)


def check_replaced_elected_agent(tenant: TenantView, default: TenantView) -> None:
    def count_scalings() -> int:
        return len(tenant.lines(f'{{{EVENTS}, service_name="site"}} |= "ScalingReplicaSet"'))

    # The agent of node-1 is elected. It must stay away, so that the other takes over.
    on_second_node = {"updateStrategy": {"type": "OnDelete"}, "template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": "node-2"}}}}
    kubectl(f"-n {NAMESPACE} patch daemonset ouro-agent --patch", json.dumps({"spec": on_second_node}))
    wait_for("the elected agent to end", lambda: not kubectl(f"get pod {AGENTS} --field-selector=spec.nodeName=node-1 -o name").strip())
    kubectl("-n pyladies scale deployment/site --replicas=2")
    eventually("events go on when the elected agent is replaced", lambda: count_scalings() >= 2)
    lines = tenant.lines(f"{{{EVENTS}}}")
    check(f"each of {len(lines)} events is one line", len(set(lines)) == len(lines) and count_scalings() == 2, lines)
    of_nodes = default.lines(f'{{{EVENTS}, service_name="kubernetes"}} |= "RegisteredNode"')
    check("those of nodes go to the default tenant, without a tile", of_nodes and "kubernetes" not in default.tiles(), of_nodes)


def check_replaced_agent(counting: TenantView, operator: TenantView) -> None:
    def lines() -> list[str]:
        return counting.lines('{pod="counter"}')

    wait_for("the first numbers", lambda: bool(lines()))
    for how in ("--wait", "--grace-period=0 --force"):
        kubectl(f"delete pod {AGENTS} --field-selector=spec.nodeName=node-2 {how}")
        written = int(kubectl("-n counting logs counter --tail=1"))
        wait_for("a new agent to send lines", lambda: int(lines()[-1]) > written + 20)
    kubectl("-n counting exec counter -- /busybox touch /state/stop")
    wait_for("the last line", lambda: lines()[-1] == "end")
    expected = kubectl("-n counting logs counter").split()
    check(f"deleted agents lose none of {len(expected)} lines", lines() == expected, lines())
    # Queries return a repeated line once, so ask how many the server has stored.
    stored = re.findall(r'(?m)^ouro_tenant_rows_total\{(?=.*"counting")(?=.*"logs").*\} (\d+)$', operator.fetch("/metrics"))
    check("and repeat none", stored == [str(len(expected))], stored)


def check_operator_view(default: TenantView, operator: TenantView, namesake: TenantView) -> None:
    eventually("the namespace ouro is the tenant ouro.namespace", lambda: namesake.lines('{pod="namesake"}'))
    found = (operator.lines('{namespace="ouro"}'), operator.values('count_over_time({namespace="ouro"}[1h])'))
    check("and does not write to the tenant ouro", not any(found), found)
    count = 'count(count by (instance) (ouro_agent_sources_failing{job="ouro-agent"}))'
    eventually("all three agents write their own metrics", lambda: default.values(count) == [3])
    rules = default.fetch("/prometheus/api/v1/rules")
    check("the alerts about them are loaded", "OuroAgentLosingRows" in rules, rules)
    logs = "\n".join(namesake.lines('{container="agent"}'))
    check("they lack no right", logs and not re.search(r"(?i)forbidden|lacks a right|permission denied|read-only", logs), logs)


def create_workloads() -> None:
    names = (NAMESPACE, "pyladies", "counting", "mallory", "broken")
    apply(*({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in names))
    kubectl("apply -f", HERE / "monitor_definitions.yaml")
    kubectl("wait --for=condition=Established -f", HERE / "monitor_definitions.yaml")
    for name in names:
        kubectl(f"-n {name} wait --for=create serviceaccount/default")
    kubectl("apply -f", HERE / "agent_workloads.yaml")
    apply(*hostile_objects())
    # The rows of this tenant are counted, and each agent that is elected while they start would add its events.
    wait_for("the counter", lambda: "Started" in kubectl("-n counting get events"))
    kubectl("-n counting delete events --all")


def check_agents(folder: Path) -> None:
    create_workloads()
    create_certificate(folder)
    begun = time.monotonic()
    install_chart(HERE / "agent_values.yaml")
    token = sign_in()
    tenants = {name: TenantView(token, name) for name in ("pyladies", "mallory", "counting", "ouro", "ouro.namespace", DEFAULT_TENANT)}
    pyladies = tenants["pyladies"]
    check_pod(pyladies, "site", begun)
    run_short_pod(pyladies)
    check_dashboard(pyladies, json.loads((folder / "dashboard.json").read_text()))
    print(f"      the dashboard was complete {time.monotonic() - begun:.0f} s after `helm install` began", flush=True)
    check_targets(pyladies)
    check_receivers(pyladies, tenants["mallory"])
    check_hostile_monitors(tenants["mallory"], [view for name, view in tenants.items() if name != "mallory"])
    check_broken_pods(TenantView(token, "broken"), pyladies)
    check_operator_view(tenants[DEFAULT_TENANT], tenants["ouro"], tenants["ouro.namespace"])
    check_replaced_agent(tenants["counting"], tenants["ouro"])
    check_replaced_elected_agent(pyladies, tenants[DEFAULT_TENANT])


def main(folder_with_dashboard: str) -> None:
    try:
        check_agents(Path(folder_with_dashboard))
    except Failed:
        print(kubectl("get pods --all-namespaces -o wide"), kubectl(f"logs {AGENTS} --prefix --tail=20 --ignore-errors"), file=sys.stderr)
        raise
