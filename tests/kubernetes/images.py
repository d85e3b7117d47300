"""Makes container images of programs of this machine, so that a test cluster pulls none."""

import hashlib
import io
import json
import re
import subprocess
import tarfile
from pathlib import Path

from commands import run


def archive_of(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path.lstrip("/"))
            entry.size = len(content)
            entry.mode = 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def build_image(name: str, program: Path, *arguments: str) -> bytes:
    """Returns an archive as of `docker save`: the image of deploy/Dockerfile, plus the program's shared libraries."""
    libraries = re.findall(r"(/\S+) \(0x", subprocess.run(["ldd", program], capture_output=True, text=True).stdout)
    files = {path: Path(path).read_bytes() for path in [*libraries, "/etc/ssl/certs/ca-certificates.crt"]}
    layer = archive_of(files | {program.name: program.read_bytes()})
    config = {
        "os": "linux",
        "architecture": run("dpkg", "--print-architecture").strip(),
        "config": {"User": "65532:65532", "Entrypoint": [f"/{program.name}", *arguments]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    return archive_of({"layer.tar": layer, "config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()})


def import_image(node: Path, archive: bytes) -> None:
    run("ctr", "--address", node / "containerd.sock", "--namespace=k8s.io", "images", "import", "-", stdin=archive)
