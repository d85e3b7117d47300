"""A stand-in for GitHub, a platform and an OpenID provider. It checks nothing of what it is sent."""

import base64
import http.server
import json
import subprocess
import threading
import time
from typing import Any

from tests.real.harness import Story, install


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments: str, data: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def serve_json(answers: dict[str, Any]) -> str:
    """Answers by the last segment of the path. Returns the server's URL."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(json.dumps(answers[self.path.split("?")[0].split("/")[-1]]).encode())

        def do_POST(self) -> None:
            self.do_GET()

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{server.server_port}"


class IdentityProvider:
    """`settings` are the keys of `access` for GitHub and the platform, and `oidc_settings` is `access.oidc`."""

    def __init__(self, story: Story) -> None:
        install({"openssl": "openssl"})
        self.key = str(story.write("key.pem", openssl("genrsa", "2048").decode()))
        modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().split("=")[1])
        self.answers: dict[str, Any] = {
            "keys": {"keys": [{"kty": "RSA", "n": encode(modulus), "e": "AQAB"}]},
            "access_token": {"access_token": "t"},
            "user": {"id": 7, "login": "kim"},
            "orgs": [{"login": "Py"}],
            "teams": [],
        }
        self.url = serve_json(self.answers)
        self.settings = {
            "platform": {"issuer": self.url, "jwks_url": f"{self.url}/keys"},
            "github": {"url": self.url, "client_id": "c", "client_secret_file": str(story.write("secret", "s"))},
        }

        self.oidc_settings = {"issuer": f"{self.url}/oidc", "client_id": "ouro"}
        self.answers["openid-configuration"] = {
            "issuer": self.oidc_settings["issuer"],
            "jwks_uri": f"{self.url}/keys",
            "authorization_endpoint": f"{self.url}/authorize",
            "token_endpoint": f"{self.url}/token",
        }

    def sign(self, subject: str, **more_claims: object) -> str:
        claims = {"iss": self.url, "aud": "ouro", "sub": subject, "exp": int(time.time()) + 3600, "jti": str(time.time_ns())}
        message = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "RS256"}, claims | more_claims))
        return message + "." + encode(openssl("dgst", "-sha256", "-sign", self.key, data=message.encode()))

    def prepare_id_token(self, nonce: str, group: str) -> None:
        """Sets the token of the next sign-in by OpenID Connect."""
        id_token = self.sign("kim", iss=self.oidc_settings["issuer"], nonce=nonce, groups=[group])
        self.answers["token"] = {"access_token": "t", "id_token": id_token}
