"""An operator runs a cluster that has only IPv6, uses all commands through a querier, and survives a wrong settings file."""

import json
import signal

from tests.real.harness import Story, call_in_process, install, meter, request, wait_for
from tests.real.marks import mark
from tests.real.operations.ipv6_cluster import INGESTERS, MEMBERS, Ipv6Cluster, address_of, http_port, member_port, run_ip, url_of

pytestmark = [mark.operators, mark.needs("user namespaces")]

QUERIER = "querier-0"


def expect(cluster: Ipv6Cluster, command: str, words: str, member: str = QUERIER) -> None:
    output = cluster.run(command, member, "a line\n")
    has_right_outcome = output.startswith("failed") == words.startswith("failed")
    cluster.story.check(f"ouro {command}: {words}", has_right_outcome and words.removeprefix("failed: ") in output, output)


def start_members(cluster: Ipv6Cluster) -> None:
    story = cluster.story
    cluster.start(QUERIER, zone="")
    cluster.wait_for_output(QUERIER, "has started")
    story.check("a member that is alone is not ready", cluster.status(QUERIER, "/ready") == 503)
    expect(cluster, "compactor status", "failed: no compactor is running")
    output = cluster.children[QUERIER].output()
    story.check("and does not say that it is", "is ready" not in output, output)
    story.check("an empty zone is a warning", "cluster.zone is empty" in output, output)
    for name in MEMBERS:
        if name != QUERIER:
            cluster.start(name)
    for name in MEMBERS:
        cluster.wait_for_output(name, "is ready")
        story.check(f"{name} is ready when it says so", cluster.status(name, "/ready") == 200)
    wait_for("all members", lambda: meter(url_of(QUERIER), "ouro_members") == len(MEMBERS))
    members = {member["name"]: member for member in json.loads(cluster.run("ring --json"))["members"]["live"]}
    addresses = {name: f"[{address_of(name)}]:{member_port(name)}" for name in MEMBERS}
    story.check("addresses get the port", addresses == {name: members[name]["address"] for name in MEMBERS}, members)
    story.check("each address is a zone", len({members[name]["zone"] for name in INGESTERS}) == 3, members)


def use_commands(cluster: Ipv6Cluster) -> None:
    expect(cluster, "push --label job=shop --tenant team", "", "distributor-0")
    expect(cluster, 'query {job="shop"} --tenant team', "a line")
    expect(cluster, "flush", "are in the object store")
    # A tenant's first flush is counted at once. That adds a block with two samples: its lines and their bytes.
    wait_for("the figures of the line", lambda: "1 segments and 1 blocks" in cluster.run("compactor delete-tenant team"))
    expect(cluster, "catalog verify --config querier-0.yaml", "the catalog names 2 objects")
    expect(cluster, "catalog adopt --force", "belongs to this installation already")
    expect(cluster, "backup backups --config querier-0.yaml", "is complete")
    expect(cluster, "compactor status", "compactor-1 merges objects")
    expect(cluster, "compactor expired --logs 1ms", "1 objects")
    expect(cluster, "compactor delete-tenant team --yes", "team has 3 rows in 1 segments and 1 blocks")
    audit = [line for line in cluster.children["compactor-0"].output().splitlines() if "deletion requested" in line]
    cluster.story.check("the compactor logs who asked", len(audit) == 1 and "admin" in audit[0], audit)


def refuse_others(cluster: Ipv6Cluster) -> None:
    token = cluster.run("tokens create team --tenant team --rights read,write,manage").split()[0]
    routes = [("GET", "/snapshot"), ("GET", "/compactor/status"), ("POST", "/flush"), ("POST", "/compactor/delete_tenant")]
    statuses = {(cluster.status(QUERIER, path, token, method), cluster.status(QUERIER, path, "", method)) for method, path in routes}
    cluster.story.check("tenants and strangers are refused", statuses == {(403, 401)}, statuses)
    expect(cluster, "compactor status", "failed: to a querier or a compactor", "distributor-0")
    status, text = request(f"{url_of(QUERIER)}/loki/api/v1/push", body=b" " * (2 << 20))
    cluster.story.check("a push to a querier is told where to go", status == 404 and "to a distributor" in text, text)


def accept_ipv4(cluster: Ipv6Cluster) -> None:
    run_ip("address add 127.0.0.1/8 dev lo")
    request(f"https://127.0.0.1:{http_port(QUERIER)}/config", headers={"Authorization": "Bearer wrong"})
    cluster.wait_for_output(QUERIER, "client=127.0.0.1 ")
    cluster.story.check("[::] accepts IPv4, and logs it as such", True)


def lose_a_compactor(cluster: Ipv6Cluster) -> None:
    cluster.children["compactor-0"].end(signal.SIGKILL)
    expect(cluster, "compactor delete-tenant team", "team has")
    expect(cluster, "compactor status", "compactor-1 merges objects")


def start_from_fallback(cluster: Ipv6Cluster) -> None:
    story = cluster.story
    name = "compactor-0"
    good = cluster.settings(name)
    story.write(f"{name}.fallback.yaml", json.dumps(good))
    cluster.write_settings(name, good | {"limits": {"ingestion_rat": "1MiB"}})
    cluster.start(name)
    cluster.wait_for_output(name, "is ready")

    def has_fault() -> bool:
        return 'ouro_fault{fault="invalid_limits"} 1' in request(f"{url_of(name)}/metrics")[1]

    story.check("a typo is a fault, and no crash", has_fault() and "ingestion_rat" in cluster.children[name].output())
    cluster.write_settings(name, good | {"cluster": good["cluster"] | {"name": "other"}, "limits": {"deletion": False}})
    cluster.wait_for_output(name, "must never change")
    story.check("another cluster.name keeps the fault", has_fault())
    expect(cluster, "compactor delete-tenant team --yes", "failed: limits.deletion is false", name)
    expect(cluster, f"run compactor --config {name}.yaml --fallback-config {name}.fallback.yaml --check", "failed: cluster.name")
    story.check("the compactor waits for the right retention", "compaction resumes" not in cluster.children[name].output())
    cluster.write_settings(name, good)
    cluster.wait_for_output(name, "compaction resumes")
    story.check("a corrected file ends the fault", not has_fault())


def start_without_fallback(cluster: Ipv6Cluster) -> None:
    story = cluster.story
    name = "compactor-0"
    cluster.children[name].end(signal.SIGKILL)
    (story.folder / f"{name}.fallback.yaml").unlink()
    cluster.write_settings(name, cluster.settings(name) | {"limits": {"ingestion_rat": "1MiB"}})
    cluster.start(name)
    cluster.wait_for_output(name, "is ready")
    config = request(f"{url_of(name)}/config", headers={"Authorization": f"Bearer {cluster.admin_token}"})[1]
    output = cluster.children[name].output()
    story.check("a member takes the limits of a seed", "limits from the ingester" in output and "deletion = true" in config, output)
    story.check("and deletes nothing by them", "retention wait" in output and "compaction resumes" not in output, output)

    name = INGESTERS[0]
    good = cluster.settings(name)
    cluster.write_settings(name, good | {"cluster": good["cluster"] | {"name": "other"}})
    expect(cluster, f"run ingester --config {name}.yaml --check", "failed: cluster.name is")


def play_scenes() -> None:
    with Story("operators") as story:
        cluster = Ipv6Cluster(story)
        try:
            for scene in (start_members, use_commands, refuse_others, accept_ipv4, lose_a_compactor, start_from_fallback,
                          start_without_fallback):
                scene(cluster)
        finally:
            for child in cluster.children.values():
                child.end(signal.SIGKILL)


def test_operators() -> None:
    install({"ip": "iproute2"})
    call_in_process(f"{__name__}:play_scenes", wrapper=["unshare", "--user", "--map-root-user", "--net", "--mount"])
