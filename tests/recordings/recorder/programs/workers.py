"""Programs that work for members in the background: a mail queue, a backup and a chat bot."""

import os
import threading
import time
from pathlib import Path

from tests.recordings.recorder.host import Service, replace, shell, wait_until, write
from tests.recordings.recorder.peers import MailHandler, PeerServer
from tests.recordings.recorder.program import TOPICS, Program
from tests.recordings.recorder.programs.databases import ask_redis


class RedisQueue(Program):
    name = "rq"
    packages = ["python3-rq", "redis-server"]
    fault = "The mail relay that the jobs use is down."
    harmless_event = "The queue's Redis is restarted."

    def start(self) -> None:
        import redis
        import rq

        self.client_errors = (*self.client_errors, redis.RedisError)
        self.relay = PeerServer(25, MailHandler)
        self.redis = Service("redis-server --bind 127.0.0.1 --dir /srv", None, 6379)
        self.queue = rq.Queue(connection=redis.Redis())
        write("/srv/forum/notifications.py", """
            import smtplib

            def send_mail(recipient, subject):
                with smtplib.SMTP("relay.example.org", timeout=10) as smtp:
                    smtp.sendmail("forum@example.org", recipient, f"Subject: {subject}\\r\\n\\r\\nThere is a new reply.")
        """)
        Service("rq worker --path /srv/forum", self.log)
        wait_until(lambda: ask_redis("SCARD", "rq:workers") == b":1\r\n", 120)

    def notify(self, user: str) -> str:
        subject = f"{self.topic()} {self.number()}"
        self.queue.enqueue("notifications.send_mail", f"{user}@example.net", subject)
        return subject

    def attempt(self) -> bool:
        subject = self.notify(self.user())
        return wait_until(lambda: subject in self.relay.received, 15)

    def make_noise(self) -> object:
        return self.notify("nobody")

    def cause_fault(self) -> None:
        self.relay.stop()

    def mend(self) -> None:
        self.relay = PeerServer(25, MailHandler)

    def cause_harmless_event(self) -> None:
        self.redis.restart()


class Rsnapshot(Program):
    """Each attempt starts the job, as a timer does. The log holds its output and what it sends to syslog."""

    name = "rsnapshot"
    packages = ["rsnapshot", "rsync"]
    fault = "The file server has renamed the module from which the backup is fetched."
    harmless_event = "The administrator raises the verbosity, so each command is printed."
    is_scheduled = True
    settings = "/etc/rsnapshot.conf"

    def start(self) -> None:
        for topic in TOPICS:
            write(f"/srv/files/{topic}.txt", topic * 99)
        write("/etc/rsyncd.conf", "log file = /dev/null\n[shared]\npath = /srv/files\n")
        Service("rsync --daemon --no-detach", None, 873)
        shell(f"sed -i '/^backup/d' {self.settings}")
        write(self.settings, Path(self.settings).read_text() + "backup\trsync://files.example.org/shared/\tfiles/\n")
        self.one_run_at_a_time = threading.Lock()
        self.log.follow_syslog()

    def attempt(self) -> bool:
        with self.one_run_at_a_time:
            name = f"note-{self.number()}.txt"
            write(f"/srv/files/{name}", self.topic())
            Service("rsnapshot alpha", self.log).process.wait(60)
            os.remove(f"/srv/files/{name}")
            return os.path.exists(f"/var/cache/rsnapshot/alpha.0/files/{name}")

    def make_noise(self) -> object:
        path = f"/srv/files/private-{self.number()}.txt"
        write(path, "unreadable", 0o600)
        time.sleep(self.interval_seconds)
        os.remove(path)
        return None

    def cause_fault(self) -> None:
        replace("/etc/rsyncd.conf", "[shared]", "[documents]")

    def mend(self) -> None:
        shell(f"sed -i 's|/shared/|/documents/|' {self.settings}")

    def cause_harmless_event(self) -> None:
        shell(f"sed -i 's/^verbose.*/verbose\t3/' {self.settings}")


class Limnoria(Program):
    name = "limnoria"
    packages = ["limnoria", "ngircd"]
    fault = "The chat server comes back from a restart with a password that the bot does not know."
    harmless_event = "The chat server is restarted."
    settings = "/srv/bot/bot.conf"
    server_settings = "/srv/ngircd.conf"

    def start(self) -> None:
        self.password = "s3cret"
        write(self.server_settings, """
            [Global]
            Name = irc.example.org
            Info = Members' chat
            MotdPhrase = Welcome
            Password = s3cret
            [Limits]
            MaxConnectionsIP = 0
            MaxNickLength = 20
            MaxPenaltyTime = 0
            [Options]
            DNS = no
            Ident = no
            PAM = no
        """)
        self.server = Service(f"ngircd --nodaemon --config {self.server_settings}", None, 6667)
        write(self.settings, """
            supybot.nick: hubbot
            supybot.networks: members
            supybot.networks.members.servers: hub.example.org:6667
            supybot.networks.members.ssl: False
            supybot.networks.members.password: s3cret
            supybot.networks.members.channels: #general
            supybot.plugins: Utilities
            supybot.plugins.Utilities: True
            supybot.flush: False
        """)
        shell("chown -R irc /srv/bot")
        self.log.follow("/srv/bot/logs/messages.log")
        self.bot = Service(f"env -C /srv/bot setpriv --reuid irc --regid irc --clear-groups supybot {self.settings}", None)
        if not wait_until(lambda: self.ask("echo ready").endswith(":ready"), 180):
            raise TimeoutError("the bot does not answer")

    def ask(self, command: str) -> str:
        """Sends a private message to the bot. Returns the line with its answer, or nothing if the bot is not there."""
        user = self.user()
        with self.connect(6667) as connection:
            connection.settimeout(30)
            connection.sendall(f"PASS {self.password}\r\nNICK {user}{self.number() % 999}\r\nUSER {user} 0 * :{user}\r\n".encode())
            for line in connection.makefile():
                if " 376 " in line:
                    connection.sendall(f"PRIVMSG hubbot :{command}\r\n".encode())
                elif line.startswith(":hubbot!"):
                    return line.strip()
                elif " 401 " in line:
                    break
        return ""

    def attempt(self) -> bool:
        topic = self.topic()
        return self.ask(f"echo {topic}").endswith(f":{topic}")

    def make_noise(self) -> object:
        return self.ask(self.random.choice(["ehco hello", "weather", "load Karma"]))

    def cause_fault(self) -> None:
        self.password = "renewed"
        replace(self.server_settings, "s3cret", "renewed")
        self.server.restart()

    def mend(self) -> None:
        self.bot.stop()
        replace(self.settings, "s3cret", "renewed")
        self.bot.start()

    def cause_harmless_event(self) -> None:
        self.server.restart()
