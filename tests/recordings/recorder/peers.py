"""Small servers that the recorded programs depend on. They are not recorded."""

import base64
import json
import socketserver
from http.server import BaseHTTPRequestHandler

from tests.recordings.recorder.host import in_background
from tests.recordings.recorder.program import MISSING_PATHS, SCANNED_PATHS


class PeerServer(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, port: int, handler: type[socketserver.BaseRequestHandler]) -> None:
        super().__init__(("", port), handler)
        self.secret = "s3cret"
        self.received: set[str] = set()
        self.outcomes: list[int] = []
        in_background(self.serve_forever, 2)

    def stop(self) -> None:
        self.shutdown()
        self.server_close()

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignores clients that hang up."""


class WebHandler(BaseHTTPRequestHandler):
    """Serves pages, and a feed under `/api` that needs the secret. Statuses in `outcomes` are used first there."""

    server: PeerServer

    def do_GET(self) -> None:
        status = 200
        if self.path in MISSING_PATHS + SCANNED_PATHS:
            status = 404
        elif self.path.startswith("/api") and self.headers["Authorization"] != f"Bearer {self.server.secret}":
            status = 401
        elif self.server.outcomes:
            status = self.server.outcomes.pop()
        body = json.dumps({"items": [self.path] * (len(self.path) % 7 + 1)}).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


class MailHandler(socketserver.StreamRequestHandler):
    """Accepts mail, and keeps the subjects. It refuses a wrong password and the recipient `nobody`."""

    server: PeerServer

    def handle(self) -> None:
        self.wfile.write(b"220 relay.example.org ESMTP\r\n")
        for line in self.rfile:
            self.wfile.write(self.answer(line.decode().strip()).encode() + b"\r\n")

    def answer(self, command: str) -> str:
        verb = command[:4].upper()
        if verb == "EHLO":
            return "250-relay.example.org\r\n250-AUTH PLAIN\r\n250 8BITMIME"
        if verb == "AUTH":
            is_valid = base64.b64decode(command.split()[-1]).decode().endswith(f"\0{self.server.secret}")
            return "235 2.7.0 Authentication successful" if is_valid else "535 5.7.8 Authentication credentials invalid"
        if verb == "RCPT" and "<nobody@" in command:
            return "550 5.1.1 No such user"
        if verb == "DATA":
            self.wfile.write(b"354 Go ahead\r\n")
            for line in self.rfile:
                if line == b".\r\n":
                    break
                if line.startswith(b"Subject: "):
                    self.server.received.add(line[9:].decode().strip())
        return "221 2.0.0 Bye" if verb == "QUIT" else "250 2.0.0 Ok"
