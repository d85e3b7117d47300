"""Gives each scene a release. Scenes that begin and end with a healthy default release share one."""

import contextlib
import itertools
import time
from collections.abc import Iterator
from pathlib import Path

from tests.kubernetes.addresses import address_plan
from tests.kubernetes.cluster_release import ClusterRelease
from tests.kubernetes.object_store import start_minio, store_values
from tests.kubernetes.release import kubectl
from tests.kubernetes.volumes import recycle_volumes, reserve_volumes
from tests.real.harness import Story

# The zones of ingesters decide where shards go. With these, the last two become the majority of a shard of logs.
NODES_OF_INGESTERS = ["node-1", "node-2", "node-3", "node-3", "node-1"]
# Exists only for the scene that replaces a node.
SPARE_NODE = "node-4"


class Stage:
    def __init__(self, story: Story, cluster_folder: Path) -> None:
        self.story = story
        self.host = address_plan(cluster_folder).gateway
        self.endpoint = start_minio(story, self.host)
        self.release: ClusterRelease | None = None
        self.is_shared = False
        if (cluster_folder / SPARE_NODE).exists():
            kubectl("cordon", SPARE_NODE)
        # Namespaces of an earlier run in the same cluster may still be there.
        self.namespaces = (f"ouro-{time.strftime('%H%M%S')}-{number}" for number in itertools.count(1))

    def new_release(self) -> ClusterRelease:
        """Returns a release that is not installed yet, with an empty prefix in MinIO."""
        self.clear()
        namespace = next(self.namespaces)
        recycle_volumes()
        reserve_volumes(namespace, {f"data-ouro-ingester-{number}": node for number, node in enumerate(NODES_OF_INGESTERS)})
        self.release = ClusterRelease(namespace, self.story.folder.resolve() / namespace, self.story.ouro_path)
        self.release.create_namespace()
        self.release.values["objects"] = store_values(self.endpoint, namespace)
        return self.release

    def shared_release(self) -> ClusterRelease:
        """Returns a release with three ingesters and a running writer. The scene must leave it so, or fail."""
        if self.release and self.is_shared:
            self.release.begun = time.monotonic()
            return self.release
        release = self.new_release()
        release.install()
        release.start_writer()
        # A new leader logs an entry of its own.
        used = lambda: all(group["entries"] > 10 for group in release.ring()["groups"] if group["name"].startswith("logs-"))
        release.wait_until("lines in every shard", used)
        self.is_shared = True
        return release

    def clear(self) -> None:
        if self.release:
            self.release.discard()
        self.release = None
        self.is_shared = False


@contextlib.contextmanager
def cordoned(*nodes: str) -> Iterator[None]:
    """An ingester cannot come back while its node is cordoned, because its volume is there."""
    kubectl("cordon", *nodes)
    try:
        yield
    finally:
        kubectl("uncordon", *nodes)
