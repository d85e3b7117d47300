"""Scenes in which settings change: by a typo, in a way that the data does not allow, or at a bad time."""

import json
import re

from tests.kubernetes.cluster_release import ClusterRelease, is_ready
from tests.kubernetes.release import Json
from tests.kubernetes.rendered_sync import sync
from tests.kubernetes.stage import Stage, cordoned
from tests.real.harness import Failed

TYPO = "limits.ingestion_rat=1MiB"
# Changes that an installed cluster must refuse, and a part of the reason.
FIXED_VALUES = {"cluster.name=other": "cluster.name is", "mode=single": "mode is", "ingester.volume.storageClass=fast": "storageClass"}
NOT_OF_HELM_OR_HOOKS = "owner!=helm,app.kubernetes.io/component!=hook"


def live_state(release: ClusterRelease) -> Json:
    """Returns what a refused change must leave as it is."""
    items = release.objects("configmaps,secrets,statefulsets,deployments,services", f"--selector={NOT_OF_HELM_OR_HOOKS}")
    state = {f"{item['kind']}/{item['metadata']['name']}": item.get("spec") or item.get("data") for item in items}
    return state | {"pods": release.pod_ids()}


def check_unchanged(release: ClusterRelease, before: Json) -> None:
    after = live_state(release)
    changed = [name for name in before | after if before.get(name) != after.get(name)]
    release.check("nothing has changed", not changed, changed)


def check_refused(release: ClusterRelease, change: str, reason: str) -> None:
    before = live_state(release)
    outcome = release.try_upgrade(change)
    release.check(f"Helm refuses {change}, and says `{reason}`", outcome.returncode and reason in outcome.stdout, outcome.stdout)
    check_unchanged(release, before)


def typo(stage: Stage) -> None:
    """Helm refuses an unknown setting, and a deleted pod comes back."""
    release = stage.shared_release()
    check_refused(release, TYPO, "ingestion_rat")
    release.replace_pods("ouro-ingester-0", min(release.pods("distributor")))
    release.verify("the refused typo and two deleted pods")


def changed_identity(stage: Stage) -> None:
    """Helm refuses another cluster.name, mode or storageClass."""
    release = stage.shared_release()
    for change, reason in FIXED_VALUES.items():
        check_refused(release, change, reason)
    release.upgrade()
    release.verify("the refused changes")


def restart_every_role(release: ClusterRelease) -> None:
    release.replace_pods(*(name for name in release.pods() if name not in ("ouro-ingester-1", "ouro-ingester-2")))


def typo_without_hooks(stage: Stage) -> None:
    """An unknown setting gets past the hooks. Deleted pods of all roles come back."""
    release = stage.shared_release()
    release.upgrade(TYPO, "--no-hooks")
    settings = release.kubectl("get configmap ouro-ingester --output=yaml")
    release.check("the ConfigMap has the typo", "ingestion_rat" in settings, settings)
    restart_every_role(release)
    release.verify("a typo with --no-hooks")
    release.upgrade()
    release.verify("its correction")


def typo_by_kubectl(stage: Stage) -> None:
    """`kubectl edit` adds an unknown setting. Deleted pods of all roles come back, and Helm can undo the edit."""
    release = stage.shared_release()
    for role in ("distributor", "ingester", "querier", "compactor", "ruler"):
        text = release.kubectl(f"get configmap ouro-{role}", r"--output=jsonpath={.data.ouro\.yaml}")
        patch = {"data": {"ouro.yaml": text.replace("query_memory:", "query_memroy:")}}
        if "query_memroy" not in json.dumps(patch):
            raise Failed(f"the settings of {role} have no query_memory")
        release.kubectl(f"patch configmap ouro-{role} --field-manager=kubectl-edit", f"--patch={json.dumps(patch)}")
    restart_every_role(release)
    release.verify("a typo by kubectl")
    release.upgrade()
    settings = str([item["data"] for item in release.objects("configmaps")])
    release.check("an upgrade undoes the edit", "query_memroy" not in settings, settings)
    release.verify("its correction")


def upgrade_during_outage(stage: Stage) -> None:
    """An upgrade without zones restarts no ingester while another one is down."""
    release = stage.shared_release()
    change = "ingester.pod.annotations.upgraded=yes"
    # Kubernetes itself would begin with the highest number.
    with cordoned(release.pods()["ouro-ingester-0"]["spec"]["nodeName"]):
        release.kubectl("delete pod ouro-ingester-0 --timeout=5m")
        running = {name: pod["metadata"]["uid"] for name, pod in release.pods("ingester").items() if is_ready(pod)}
        outcome = release.try_upgrade(change, "--wait", "--timeout=45s")
        release.check("the upgrade does not finish", outcome.returncode, outcome.stdout)
        still_running = {name: pod["metadata"]["uid"] for name, pod in release.pods("ingester").items() if is_ready(pod)}
        release.check("the two other ingesters are left alone", len(running) == 2 and still_running == running, still_running)
        release.verify("the stuck upgrade")
    release.upgrade(change)
    annotations = [pod["metadata"]["annotations"] for pod in release.pods("ingester").values()]
    release.check("the next upgrade restarts all", all("upgraded" in one for one in annotations), annotations)
    release.verify("the finished upgrade")
    # Later upgrades would otherwise restart the ingesters again.
    release.values["ingester"] = {"pod": {"annotations": {"upgraded": "yes"}}}


def rendered_chart(stage: Stage) -> None:
    """`helm template` with its hooks, as in Argo CD: an install, refused changes, and scaling up and down."""
    release = stage.new_release()
    sync(release, 3)
    release.sign_in()
    release.start_writer()
    for change, reason in {TYPO: "ingestion_rat", **FIXED_VALUES}.items():
        before = live_state(release)
        try:
            sync(release, 3, change)
        except Failed as refusal:
            release.check(f"a hook refuses {change}, and says `{reason}`", re.match(rf"(?s)the hook .*{reason}", str(refusal)), refusal)
        else:
            raise Failed(f"the sync with {change} succeeded")
        check_unchanged(release, before)
    pods = release.pod_ids()
    sync(release, 5)
    release.wait_for_replicas(5)
    sync(release, 3)
    release.check("scaling restarts no other pod", release.pod_ids() == pods, list(release.pods()))
    release.verify("scaling from 3 to 5 to 3")
