"""Scenes in which ingesters are removed, on purpose or by mistake."""

from concurrent.futures import ThreadPoolExecutor

from tests.kubernetes.cluster_release import ClusterRelease, is_terminating
from tests.kubernetes.commands import wait_for
from tests.kubernetes.stage import Stage, cordoned


def scale_to_five(release: ClusterRelease) -> None:
    release.upgrade("ingester.replicas=5")
    wait_for_majority_on_new_ingesters(release)
    release.verify("scaling from 3 to 5")


def wait_for_majority_on_new_ingesters(release: ClusterRelease) -> None:
    """Otherwise, removing both would do no harm even without a guard. Replicas move in rounds, with pauses between."""

    def is_a_shard_at_risk() -> bool:
        return any(len(names) == 3 and names >= {"ouro-ingester-3", "ouro-ingester-4"} for names in release.voters().values())

    release.wait_until("the two new ingesters to be a majority of a shard", is_a_shard_at_risk)
    release.wait_for_replicas(5)


def expect_three_ingesters(release: ClusterRelease, stage: str) -> None:
    release.wait_for_pods(3)
    release.verify(stage)
    release.wait_for_replicas(3)


def rollback(stage: Stage) -> None:
    """`helm rollback` after scaling from 3 to 5."""
    release = stage.shared_release()
    scale_to_five(release)
    release.helm("rollback", "ouro", "--wait")
    expect_three_ingesters(release, "the rollback")


def scale_down(stage: Stage) -> None:
    """One upgrade scales from 5 to 3, without a token in the values."""
    release = stage.shared_release()
    scale_to_five(release)
    release.upgrade("ingester.replicas=3")
    expect_three_ingesters(release, "scaling from 5 to 3")


def rollback_on_failure(stage: Stage) -> None:
    """An upgrade to 5 ingesters fails for another reason, and Helm rolls it back."""
    release = stage.shared_release()
    changes = ["ingester.replicas=5", "ruler.pod.nodeSelector.disk=none", "--rollback-on-failure", "--timeout=150s"]
    with ThreadPoolExecutor() as pool:
        upgrade = pool.submit(release.try_upgrade, *changes)
        wait_for_majority_on_new_ingesters(release)
    outcome = upgrade.result()
    release.check("Helm rolls back", outcome.returncode and "has been rolled back" in outcome.stdout, outcome.stdout)
    expect_three_ingesters(release, "the automatic rollback")


def kubectl_scale(stage: Stage) -> None:
    """`kubectl scale` from 5 to 3, which runs no hook. Helm can still upgrade afterwards."""
    release = stage.shared_release()
    scale_to_five(release)
    release.kubectl("scale statefulset ouro-ingester --replicas=3")
    release.wait_for_pods(3)
    release.verify("kubectl scale")
    release.kubectl("scale deployment ouro-querier --replicas=2")
    release.upgrade("ingester.replicas=4")
    release.wait_for_pods(4)
    release.check("Helm takes the numbers of replicas back", len(release.pods("querier")) == 1, list(release.pods()))
    release.wait_for_replicas(4)
    release.upgrade()
    expect_three_ingesters(release, "the next upgrades")


def wait_for_delayed_stop(release: ClusterRelease, names: set[str]) -> None:
    """Waits until one of two deleted ingesters has ended, and checks that the other keeps the cluster working."""

    def terminating() -> set[str]:
        return {name for name, pod in release.pods("ingester").items() if is_terminating(pod)} & names

    wait_for("an ingester to end", lambda: len(terminating()) < 2)
    release.verify("the end of one ingester")
    release.check("the other one keeps running", len(terminating()) == 1, terminating())
    [name] = terminating()
    release.wait_until(f"{name} to log stop_delayed", lambda: "stop_delayed" in release.kubectl(f"logs {name}"))
    release.verify("its fault stop_delayed")


def scale_to_one(stage: Stage) -> None:
    """`kubectl scale` to one ingester, and back."""
    release = stage.shared_release()
    release.kubectl("scale statefulset ouro-ingester --replicas=1")
    wait_for("the deletions", lambda: any(map(is_terminating, release.pods("ingester").values())))
    wait_for_delayed_stop(release, {"ouro-ingester-1", "ouro-ingester-2"})
    release.kubectl("scale statefulset ouro-ingester --replicas=3")
    expect_three_ingesters(release, "scaling back")


def scale_to_zero(stage: Stage) -> None:
    """`kubectl scale` to no ingester, and back."""
    release = stage.shared_release()
    release.kubectl("scale statefulset ouro-ingester --replicas=0")
    wait_for("all ingesters to end", lambda: not release.pods("ingester"))
    release.kubectl("scale statefulset ouro-ingester --replicas=3")
    expect_three_ingesters(release, "scaling back")


def two_deleted_ingesters(stage: Stage) -> None:
    """`kubectl delete pod` of two ingesters at once, whose successors cannot start for a while."""
    release = stage.shared_release()
    pods = {name: pod for name, pod in release.pods("ingester").items() if name != "ouro-ingester-2"}
    with cordoned(*(pod["spec"]["nodeName"] for pod in pods.values())):
        release.kubectl("delete pod --wait=false", *pods)
        wait_for_delayed_stop(release, set(pods))
    expect_three_ingesters(release, "the return of both")
