"""Installs MinIO from conda-forge, and runs it."""

import hashlib
import re
import shutil
import subprocess
import urllib.parse
from pathlib import Path

from tests.real.harness import TARGET, Story, exclusive, free_ports

S3_USER, S3_PASSWORD = "test-user", "test-password"
UNSIGNED_BODY = ("--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD")


def install_minio() -> Path | None:
    """Returns the program, or None if the machine has no micromamba."""
    program: Path = TARGET / "minio/bin/minio"
    with exclusive("minio"):
        if not program.exists() and shutil.which("micromamba"):
            command = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(program.parents[1]), "--channel", "conda-forge"]
            subprocess.run([*command, "minio-server"], check=True)
    return program if program.exists() else None


class Minio:
    """A running server. It serves HTTPS if the folder `certificates` has `public.crt` and `private.key`."""

    def __init__(self, story: Story, program: Path, region: str = "us-east-1", certificates: Path | None = None,
                 host: str = "127.0.0.1") -> None:
        self.port: int = free_ports(1)[0]
        self.region = region
        self.url = f"{'https' if certificates else 'http'}://{host}:{self.port}"
        name = f"minio-{self.port}"
        env = {"HOME": str(story.folder), "MINIO_ROOT_USER": S3_USER, "MINIO_ROOT_PASSWORD": S3_PASSWORD, "MINIO_SITE_REGION": region,
               "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        flags = ["--certs-dir", certificates] if certificates else []
        child = story.start(name, program, "server", "--address", f"{host}:{self.port}", *flags, story.folder / name, env=env)
        story.ready(child, "MinIO", self.is_ready)

    def is_ready(self) -> bool:
        try:
            self.send("GET", "")
        except subprocess.CalledProcessError:
            return False
        return True

    def send(self, method: str, path: str, body: bytes = b"") -> str:
        """Sends a signed request for `BUCKET` or `BUCKET/KEY`, and returns the answer."""
        return self.curl("s3", path, body, "--request", method, *UNSIGNED_BODY)

    def read_object(self, path: str) -> bytes:
        return self.curl("s3", path, b"", "--request", "GET", *UNSIGNED_BODY).encode(errors="surrogateescape")

    def list_objects(self, bucket: str, prefix: str) -> list[str]:
        """Returns `BUCKET/KEY` of the objects with this prefix, among the bucket's first thousand."""
        return [f"{bucket}/{key}" for key in re.findall("<Key>(.*?)</Key>", self.send("GET", bucket)) if key.startswith(prefix)]

    def assume_role(self, policy: str) -> str:
        """Asks for temporary keys with only the rights of `policy`, and returns the answer."""
        form = {"Action": "AssumeRole", "Version": "2011-06-15", "Policy": policy}
        return self.curl("sts", "", urllib.parse.urlencode(form).encode())

    def administer(self, operation: str, parameters: dict[str, str], body: bytes) -> str:
        """Changes a setting through MinIO's own API."""
        digest = f"x-amz-content-sha256: {hashlib.sha256(body).hexdigest()}"
        query = urllib.parse.urlencode(parameters)
        return self.curl("s3", f"minio/admin/v3/{operation}", body, "--request", "PUT", "--header", digest, query=f"?{query}")

    def curl(self, service: str, path: str, body: bytes, *flags: str, query: str = "") -> str:
        command = ["curl", "--silent", "--show-error", "--fail", "--insecure", "--noproxy", "*", "--user", f"{S3_USER}:{S3_PASSWORD}",
                   "--aws-sigv4", f"aws:amz:{self.region}:{service}", "--data-binary", "@-", *flags]
        url = f"{self.url}/{urllib.parse.quote(path)}{query}"
        done = subprocess.run([*command, url], input=body, capture_output=True, check=True, timeout=60)
        return done.stdout.decode(errors="surrogateescape")
