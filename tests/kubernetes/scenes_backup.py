"""Scenes that back up and restore by the steps of the manual."""

import json

from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.manual_steps import follow, read_steps
from tests.kubernetes.object_store import BUCKET, KEYS
from tests.kubernetes.release import create_certificate
from tests.kubernetes.stage import Stage


def install_and_back_up(release: ClusterRelease) -> None:
    """Leaves the writer stopped, so that the backup has all its lines."""
    release.values.setdefault("backup", {}).update(url=f"s3://{BUCKET}/backups-of-{release.namespace}", maxAge="1s")
    release.install()
    release.start_writer()
    release.running_writer().stop()
    output = follow(release, read_steps("backup.md", "Back up on Kubernetes"))
    release.check("the Job completes a backup", "is complete" in output and "warning" not in output, output)
    release.wait_until("the doctor to call it old", lambda: "[backup_old]" in release.try_ouro("doctor").stdout)
    release.check("the doctor warns once it is older than backup.maxAge", True)


def check_restored(release: ClusterRelease, output: str) -> None:
    release.check("the Job restores it", "is restored" in output, output)
    release.sign_in()
    release.running_writer().start()
    release.verify("the restore")


def restore_cluster(stage: Stage) -> None:
    """A cluster with HTTPS is backed up by its CronJob, and restored to another prefix."""
    release = stage.new_release()
    create_certificate(release.folder, release.namespace)
    release.values["http"] = {"tlsSecret": "ouro-https"}
    install_and_back_up(release)
    notes = release.helm("upgrade", *release.chart_arguments("--dry-run=server"))
    release.check("so do Helm's notes", "NO BACKUP HAS SUCCEEDED SINCE" in notes, notes[-2000:])

    release.values["objects"]["url"] += "-restored"
    check_restored(release, follow(release, read_steps("backup.md", "Restore on Kubernetes")))


def restore_volume(stage: Stage) -> None:
    """A single pod without a bucket is backed up from its volume, and restored into a new one."""
    release = stage.new_release()
    repository = {"objects": {"options": release.values.pop("objects")["options"] | KEYS}}
    release.kubectl("create secret generic ouro-backups", f"--from-literal=repository.yaml={json.dumps(repository)}")
    release.values |= {"mode": "single", "backup": {"secret": "ouro-backups"}}
    install_and_back_up(release)

    start_job, wait_for_job, remove_release, install = read_steps("backup.md", "Restore on Kubernetes")
    check_restored(release, follow(release, [remove_release, start_job, wait_for_job, install]))
