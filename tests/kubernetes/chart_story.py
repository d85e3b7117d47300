"""Plays the scenes of chart.py."""

import time
from collections.abc import Callable
from pathlib import Path

from tests.kubernetes import (
    scenes_backup,
    scenes_capacity,
    scenes_install,
    scenes_loss,
    scenes_operate,
    scenes_scale,
    scenes_settings,
    scenes_without_hooks,
)
from tests.kubernetes.stage import Stage
from tests.real.harness import Failed, Story

Scene = Callable[[Stage], None]
# Scenes are played in this order. Those with a shared release come first, and among them those that keep its volumes.
ORDER: list[Scene] = [
    scenes_operate.helm_test,
    scenes_operate.load_job,
    scenes_scale.rollback,
    scenes_settings.typo,
    scenes_settings.changed_identity,
    scenes_scale.scale_down,
    scenes_scale.rollback_on_failure,
    scenes_scale.kubectl_scale,
    scenes_scale.scale_to_one,
    scenes_scale.scale_to_zero,
    scenes_scale.two_deleted_ingesters,
    scenes_settings.upgrade_during_outage,
    scenes_settings.typo_without_hooks,
    scenes_settings.typo_by_kubectl,
    scenes_without_hooks.rollout_restart,
    scenes_without_hooks.reinstall_with_fewer,
    scenes_operate.lost_majority,
    scenes_operate.lost_control_group,
    scenes_install.reinstall,
    scenes_install.deleted_namespace,
    scenes_settings.rendered_chart,
    scenes_without_hooks.kubectl_apply,
    scenes_operate.commands_with_tls,
    scenes_operate.certificate_renewal,
    scenes_install.plain_http_store,
    scenes_install.self_signed_store,
    scenes_install.unready_pods,
    scenes_install.zone_from_label,
    scenes_install.zones,
    scenes_install.previous_release,
    scenes_backup.restore_cluster,
    scenes_backup.restore_volume,
    scenes_loss.lost_volumes,
    # Its node does not come back.
    scenes_loss.lost_node,
]
# These measure, and are played only by name.
BENCHMARKS: list[Scene] = [scenes_capacity.three_times_the_replicas]
SCENES = {scene.__name__: scene for scene in BENCHMARKS + ORDER}
FULL_SCENES = [scene.__name__ for scene in ORDER]
QUICK_SCENES = ["helm_test", "rollback", "typo"]


def play(stage: Stage, name: str) -> bool:
    """Returns whether the scene passed. After a failure, the next scene gets a new release."""
    print(f"{name}: {SCENES[name].__doc__}", flush=True)
    begun = time.monotonic()
    try:
        SCENES[name](stage)
    except (Failed, OSError) as error:
        print(f"{name}: FAILED after {time.monotonic() - begun:.0f} s: {error}", flush=True)
        if stage.release:
            print(stage.release.describe(), flush=True)
        stage.clear()
        return False
    print(f"{name}: passed after {time.monotonic() - begun:.0f} s", flush=True)
    return True


def main(cluster_folder: str, *names: str) -> None:
    with Story("kubernetes_chart") as story:
        stage = Stage(story, Path(cluster_folder))
        try:
            failed = [name for name in SCENES if name in names and not play(stage, name)]
        finally:
            stage.clear()
        if failed:
            raise Failed(f"the scenes {', '.join(failed)}")
