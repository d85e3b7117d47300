"""Makes container images of programs of this machine, so that a test cluster pulls none."""

import hashlib
import io
import json
import re
import subprocess
import tarfile
import tempfile
from pathlib import Path
from typing import Any

from tests.kubernetes.commands import run, write
from tests.real.harness import ROOT, install

DEBIAN_PACKAGES = {"buildah": "buildah", "strip": "binutils"}


def archive_of(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.size = len(content)
            entry.mode = 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def shared_libraries(program: Path) -> dict[str, bytes]:
    paths = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", program], capture_output=True, text=True).stdout)
    return {path: Path(path).read_bytes() for path in paths}


def image_archive(name: str, config: dict[str, Any], layers: list[bytes]) -> bytes:
    """Returns an archive as of `docker save`."""
    files = {f"layer-{number}.tar": layer for number, layer in enumerate(layers)}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]}
    image = {"os": "linux", "architecture": run("dpkg", "--print-architecture").strip(), "config": config, "rootfs": rootfs}
    return archive_of(files | {"config.json": json.dumps(image).encode(), "manifest.json": json.dumps(manifest).encode()})


def build_image(name: str, program: Path, *arguments: str) -> bytes:
    """Returns an image like that of deploy/Dockerfile, plus the program's shared libraries."""
    authorities = Path("/etc/ssl/certs/ca-certificates.crt")
    files = shared_libraries(program) | {str(authorities): authorities.read_bytes(), program.name: program.read_bytes()}
    return image_archive(name, {"User": "65532:65532", "Entrypoint": [f"/{program.name}", *arguments]}, [archive_of(files)])


def package_image(name: str, program: Path) -> bytes:
    """Returns the image that deploy/package makes of `program`. A last layer adds its shared libraries, if it has any."""
    install(DEBIAN_PACKAGES)
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        # Buildah would otherwise keep every image that it has built.
        storage = write(folder / "storage.conf", f'storage = {{driver = "vfs", graphroot = "{folder}/graph", runroot = "{folder}/run"}}')
        variables = [f"PROGRAM={program}", f"CARGO_TARGET_DIR={folder}", f"CONTAINERS_STORAGE_CONF={storage}"]
        run("env", *variables, ROOT / "deploy/package", "image")
        [package] = folder.glob("packages/*-image.tar")
        run("tar", "--extract", "--file", package, "--directory", folder)
        [manifest] = json.loads((folder / "manifest.json").read_text())
        config = json.loads((folder / manifest["Config"]).read_text())["config"]
        layers = [(folder / path).read_bytes() for path in manifest["Layers"]]
    if libraries := shared_libraries(program):
        layers.append(archive_of(libraries))
    return image_archive(name, config, layers)


def import_image(node: Path, archive: bytes) -> None:
    run("ctr", "--address", node / "containerd.sock", "--namespace=k8s.io", "images", "import", "-", stdin=archive)
