"""Reserves and reuses the volumes of a test cluster, which has no provisioner."""

import json

from tests.kubernetes.commands import run
from tests.kubernetes.release import Json, kubectl


def list_volumes() -> list[Json]:
    return list(json.loads(kubectl("get persistentvolumes --output=json"))["items"])


def set_claim(volume: str, claim: Json | None) -> None:
    kubectl(f"patch persistentvolume {volume}", f"--patch={json.dumps({'spec': {'claimRef': claim}})}")


def recycle_volumes() -> None:
    """Offers the volumes again whose claims were deleted or never made."""
    for volume in list_volumes():
        if "claimRef" in volume["spec"] and volume["status"]["phase"] != "Bound":
            run("find", volume["spec"]["local"]["path"], "-mindepth", "1", "-delete")
            set_claim(volume["metadata"]["name"], None)


def reserve_volumes(namespace: str, nodes: dict[str, str]) -> None:
    """Decides on which node each future claim gets its volume, and so where its pod runs."""
    free = [volume["metadata"]["name"] for volume in list_volumes() if "claimRef" not in volume["spec"]]
    for claim, node in nodes.items():
        volume = next(name for name in free if name.startswith(f"{node}-"))
        free.remove(volume)
        set_claim(volume, {"namespace": namespace, "name": claim})
