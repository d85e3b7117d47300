"""Scenes with changes that no hook sees."""

from tests.kubernetes.cluster_release import ClusterRelease, is_ready
from tests.kubernetes.commands import wait_for
from tests.kubernetes.rendered_sync import apply, render, run_hooks
from tests.kubernetes.scenes_install import ROLES
from tests.kubernetes.scenes_scale import expect_three_ingesters, wait_for_majority_on_new_ingesters
from tests.kubernetes.scenes_settings import TYPO
from tests.kubernetes.stage import Stage


def wait_for_restart(release: ClusterRelease, old_ids: set[str]) -> None:
    """Waits until all ingesters are replaced, and checks that they took turns."""
    ready_counts = set()

    def are_replaced() -> bool:
        ready = {pod["metadata"]["uid"] for pod in release.pods("ingester").values() if is_ready(pod)}
        ready_counts.add(len(ready))
        return len(ready - old_ids) == len(old_ids)

    wait_for("the restart of all ingesters", are_replaced)
    release.check("the ingesters restart one at a time", min(ready_counts) >= len(old_ids) - 1, ready_counts)


def rollout_restart(stage: Stage) -> None:
    """`kubectl rollout restart` of the ingesters."""
    release = stage.shared_release()
    pods = release.pod_ids("ingester")
    release.kubectl("rollout restart statefulset ouro-ingester")
    wait_for_restart(release, pods)
    release.verify("the restart")


def reinstall_with_fewer(stage: Stage) -> None:
    """`kubectl scale` to 5, an uninstall, and an install with 3 that keeps the volumes."""
    release = stage.shared_release()
    release.kubectl("scale statefulset ouro-ingester --replicas=5")
    wait_for_majority_on_new_ingesters(release)
    release.helm("uninstall", "ouro", "--no-hooks")
    wait_for("all pods to end", lambda: not release.pods())

    release.install("--no-hooks")
    stuck = [group["name"] for group in release.ring()["groups"] if not group["has_majority"]]
    release.check("every shard has a majority when --wait ends", not stuck, stuck)
    release.verify("the new install")

    release.upgrade()
    expect_three_ingesters(release, "the next upgrade")


def apply_rendered(release: ClusterRelease, *changes: str) -> None:
    apply(release, *render(release, "--no-hooks", *changes))


def kubectl_apply(stage: Stage) -> None:
    """`helm template --no-hooks | kubectl apply` in three zones: a typo in limits, and another cluster.name."""
    release = stage.new_release()
    release.values["ingester"] = {"zones": ["zone-1", "zone-2", "zone-3"]}
    # The hook stands in for cert-manager. Its certificates fit every cluster.name.
    release.values["tls"] = {"domain": "ouro.test"}
    run_hooks(release, render(release), "before")
    release.kubectl("delete configmaps --selector=ouro/release=ouro")
    apply_rendered(release)
    release.wait_for_pods(3)
    release.sign_in()
    release.start_writer()

    apply_rendered(release, TYPO)
    release.replace_pods(*(min(release.pods(role)) for role in ROLES))
    for role in ROLES:
        release.check(f"the {role} starts with the last valid limits", "a copy of the limits" in release.logs(role))
    release.check("the compactor waits", "retention wait" in release.logs("compactor"))
    release.verify("a typo")

    ingesters = release.pod_ids("ingester")
    distributors = release.pod_ids("distributor")
    apply_rendered(release, "cluster.name=other")
    wait_for_restart(release, ingesters)
    release.check("the ingesters name the setting", "cluster.name is" in release.logs("ingester"))
    release.check("the working distributor stays", distributors < release.pod_ids("distributor"), list(release.pods()))
    release.verify("another cluster.name")
