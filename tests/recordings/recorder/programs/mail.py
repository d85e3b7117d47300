"""Programs that send, fetch and serve mail."""

import smtplib

from tests.recordings.recorder.host import CLIENT_NETWORK, Service, shell, wait_until, write
from tests.recordings.recorder.peers import MailHandler, PeerServer
from tests.recordings.recorder.program import Program


class Postfix(Program):
    name = "postfix"
    packages = ["postfix", "libsasl2-modules"]
    fault = "The password for the provider's relay has expired, so all mail is deferred."
    harmless_event = "A newsletter of 150 mails is sent in a minute."

    def start(self) -> None:
        self.relay = PeerServer(587, MailHandler)
        write("/etc/postfix/main.cf", f"""
            compatibility_level = 3.6
            myhostname = mail.example.org
            mydestination = example.org
            mynetworks = 127.0.0.0/8 {CLIENT_NETWORK}.0/24
            inet_protocols = ipv4
            alias_maps =
            relayhost = [relay.example.org]:587
            smtp_host_lookup = native
            smtp_sasl_auth_enable = yes
            smtp_sasl_security_options = noanonymous
            smtp_sasl_password_maps = static:hub:s3cret
        """)
        shell("postconf -F '*/*/chroot = n'")
        self.log.follow_syslog()
        Service("postfix start", None, 25)

    def send(self, recipient: str) -> str:
        subject = f"{self.topic()} {self.number()}"
        with smtplib.SMTP("mail.example.org", 25, "app.example.org", 10, (f"{CLIENT_NETWORK}.{self.random.randrange(10, 13)}", 0)) as smtp:
            smtp.sendmail(f"{self.topic()}@lists.example.org", recipient, f"Subject: {subject}\r\n\r\n{'Hello. ' * (self.number() % 99)}")
        return subject

    def attempt(self) -> bool:
        subject = self.send(f"{self.user()}@example.{self.random.choice(['com', 'net'])}")
        return wait_until(lambda: subject in self.relay.received, 10)

    def make_noise(self) -> object:
        if self.random.random() < 0.3:
            self.connect(25).close()
            return None
        return self.send(self.random.choice(["nobody@example.net", f"{self.user()}@example.org"]))

    def cause_fault(self) -> None:
        self.relay.secret = "renewed"

    def mend(self) -> None:
        shell("postconf smtp_sasl_password_maps=static:hub:renewed; postfix reload; postqueue -f")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.send(f"{self.user()}{self.number() % 99}@example.net"), 150, 1)
