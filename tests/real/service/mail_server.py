"""An SMTP server that requires STARTTLS and a password. Prints its port, and then each mail as a line of JSON.

    mail_server.py CERTIFICATE KEY PASSWORD_FILE
"""

import asyncio
import email
import email.policy
import json
import ssl
import sys
import time
from pathlib import Path

from aiosmtpd.smtp import SMTP, AuthResult, Envelope, LoginPassword, Session


class MailPrinter:
    async def handle_DATA(self, server: SMTP, session: Session, envelope: Envelope) -> str:
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        body = mail.get_body(("plain",))
        print(json.dumps({"at": time.time(), "message_id": mail["Message-ID"], "subject": mail["Subject"],
                          "text": body.get_content() if body else ""}), flush=True)
        return "250 OK"


async def serve(certificate: str, key: str, password_file: str) -> None:
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(certificate, key)
    login = LoginPassword(b"ouro", Path(password_file).read_bytes().strip())

    def connect() -> SMTP:
        return SMTP(MailPrinter(), hostname="localhost", tls_context=tls, require_starttls=True, auth_required=True,
                    authenticator=lambda *args: AuthResult(success=args[-1] == login, handled=False))

    server = await asyncio.get_running_loop().create_server(connect, "127.0.0.1", 0)
    print(f"port {server.sockets[0].getsockname()[1]}", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(serve(*sys.argv[1:]))
