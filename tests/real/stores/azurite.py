"""Installs Azurite, Microsoft's emulator of Azure Storage, and runs its blob service on 127.0.0.1."""

import base64
import email.utils
import hmac
import os
from pathlib import Path

from tests.real.harness import Failed, Story, free_ports, node_modules, request

VERSION = "3.35.0"
ACCOUNT = "ourotest"
ACCOUNT_KEY = base64.b64encode(b"a key that only these tests use!").decode()


def install_azurite() -> Path:
    return node_modules(f"azurite@{VERSION}") / ".bin/azurite-blob"


class Azurite:
    """A running server with one account."""

    def __init__(self, story: Story, program: Path) -> None:
        port = free_ports(1)[0]
        self.url = f"http://127.0.0.1:{port}/{ACCOUNT}"
        env = {"PATH": os.environ["PATH"], "HOME": str(story.folder), "AZURITE_ACCOUNTS": f"{ACCOUNT}:{ACCOUNT_KEY}"}
        flags = ["--disableTelemetry", "--inMemoryPersistence", "--blobHost", "127.0.0.1", "--blobPort", port]
        self.child = story.start("azurite", program, *flags, env=env)
        story.ready(self.child, "Azurite", lambda: request(self.url))

    def create_container(self, name: str) -> None:
        """Signs the request with the account's key."""
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2023-11-03"}
        # The method, eleven standard headers that are not sent, Azure's headers, the resource, and its parameters.
        lines = ["PUT", *[""] * 11, *(f"{header}:{value}" for header, value in headers.items()),
                 f"/{ACCOUNT}/{ACCOUNT}/{name}", "restype:container"]
        signature = base64.b64encode(hmac.digest(base64.b64decode(ACCOUNT_KEY), "\n".join(lines).encode(), "sha256")).decode()
        headers["Authorization"] = f"SharedKey {ACCOUNT}:{signature}"
        status, text = request(f"{self.url}/{name}?restype=container", headers=headers, method="PUT")
        if status != 201:
            raise Failed(f"Azurite answered {status}: {text}")
