"""Workers, bots and scheduled jobs."""

import base64
import json
import os
import time
import uuid

from tests.recordings.recorder.host import Service, fill_disk, free_disk, mount_disk, replace, shell, wait_until, write
from tests.recordings.recorder.peers import PeerServer, WebHandler
from tests.recordings.recorder.program import TOPICS, Program
from tests.recordings.recorder.programs.databases import ask_redis


class Celery(Program):
    name = "celery"
    packages = ["python3-celery", "python3-redis", "redis-server"]
    fault = "A deploy loses a variable that the task needs."
    harmless_event = "A deploy restarts the worker."

    def start(self) -> None:
        Service("redis-server --bind 127.0.0.1 --save ''", None, 6379)
        shell("install -d -o www-data /srv/shop/receipts")
        write("/srv/shop/tasks.py", """
            import os
            from celery import Celery

            app = Celery("shop", broker="redis://localhost")

            @app.task
            def write_receipt(order, email):
                if "@" not in email:
                    raise ValueError(f"invalid address {email!r}")
                path = os.path.join(os.environ["RECEIPT_DIR"], f"{order}.txt")
                with open(path, "w") as file:
                    file.write(email)
                return path
        """)
        command = "setpriv --reuid www-data --regid www-data --clear-groups python3 -m celery -A tasks worker -l INFO -c 1"
        self.worker = Service(command, self.log, PYTHONPATH="/srv/shop", RECEIPT_DIR="/srv/shop/receipts")
        wait_until(lambda: b"celery" in ask_redis("PUBSUB", "CHANNELS", "*") or b"brpop" in ask_redis("CLIENT", "LIST"), 60)

    def enqueue(self, email: str) -> int:
        order = self.number()
        task = str(uuid.uuid4())
        message = {
            "body": base64.b64encode(json.dumps([[order, email], {}, {}]).encode()).decode(),
            "content-type": "application/json",
            "content-encoding": "utf-8",
            "headers": {"lang": "py", "task": "tasks.write_receipt", "id": task},
            "properties": {"body_encoding": "base64", "delivery_tag": task, "delivery_info": {"exchange": "", "routing_key": "celery"}},
        }
        ask_redis("LPUSH", "celery", json.dumps(message))
        return order

    def attempt(self) -> bool:
        order = self.enqueue(f"{self.user()}@example.net")
        return wait_until(lambda: os.path.exists(f"/srv/shop/receipts/{order}.txt"), 15)

    def make_noise(self) -> object:
        return self.enqueue(self.user())

    def cause_fault(self) -> None:
        del self.worker.variables["RECEIPT_DIR"]
        self.worker.restart()

    def mend(self) -> None:
        self.worker.variables["RECEIPT_DIR"] = "/srv/shop/receipts"
        self.worker.restart()

    def cause_harmless_event(self) -> None:
        self.worker.restart()


class SupervisedBot(Program):
    name = "supervisord"
    packages = ["supervisor"]
    fault = "The bot's settings have a syntax error, so it exits at each start until the supervisor gives up."
    harmless_event = "The bot is restarted with the log level DEBUG."
    settings = "/srv/bot/settings.json"

    def start(self) -> None:
        write(self.settings, '{"port": 8080, "level": "INFO"}')
        write("/srv/bot/bot.py", """
            import json, logging, socketserver

            with open("/srv/bot/settings.json") as file:
                settings = json.load(file)
            logging.basicConfig(level=settings["level"], format="%(asctime)s %(levelname)s %(name)s: %(message)s")
            log = logging.getLogger("bot")

            class Handler(socketserver.StreamRequestHandler):
                def handle(self):
                    line = self.rfile.readline().decode()
                    log.debug("received %r", line)
                    user, room, command = line.split()
                    if command not in ("!next", "!door", "!karma", "!help"):
                        log.warning("unknown command %s from %s", command, user)
                        return
                    self.wfile.write(b"done")
                    log.info("answered %s for %s in #%s", command, user, room)

            socketserver.TCPServer.allow_reuse_address = True
            server = socketserver.TCPServer(("", settings["port"]), Handler)
            log.info("connected and waiting for commands")
            server.serve_forever()
        """)
        write("/etc/supervisor/conf.d/bot.conf", """
            [program:bot]
            command=python3 /srv/bot/bot.py
            autorestart=true
            redirect_stderr=true
            stdout_logfile=/dev/stdout
            stdout_logfile_maxbytes=0
        """)
        Service("supervisord -n -c /etc/supervisor/supervisord.conf", self.log, 8080)

    def send(self, command: str) -> bool:
        with self.connect(8080) as connection:
            connection.sendall(f"{self.user()} {self.topic()} {command}\n".encode())
            return connection.recv(16) == b"done"

    def attempt(self) -> bool:
        return self.send(self.random.choice(["!next", "!door", "!karma", "!help"]))

    def make_noise(self) -> object:
        return self.send(self.random.choice(["!nxet", "!weather", "!dor"]))

    def deploy(self, old: str, new: str) -> None:
        replace(self.settings, old, new)
        shell("supervisorctl restart bot || true")

    def cause_fault(self) -> None:
        self.deploy('"}', '",}')

    def mend(self) -> None:
        self.deploy('",}', '"}')

    def cause_harmless_event(self) -> None:
        self.deploy("INFO", "DEBUG")


class ApScheduler(Program):
    name = "apscheduler"
    packages = ["python3-apscheduler", "python3-requests"]
    fault = "The token for the calendar's API has expired."
    harmless_event = "A deploy changes the log format to JSON."
    is_scheduled = True

    def start(self) -> None:
        self.api = PeerServer(80, WebHandler)
        write("/srv/calendar/sync.py", """
            import json, logging, os
            import requests
            from apscheduler.schedulers.blocking import BlockingScheduler

            class JsonFormatter(logging.Formatter):
                def format(self, record):
                    fields = {"time": self.formatTime(record), "level": record.levelname, "logger": record.name}
                    fields["message"] = record.getMessage()
                    if record.exc_info:
                        fields["exception"] = self.formatException(record.exc_info)
                    return json.dumps(fields)

            def sync_calendar():
                response = requests.get("http://api.example.org/api/events", headers={"Authorization": "Bearer " + os.environ["TOKEN"]})
                response.raise_for_status()
                with open("/srv/calendar/events.json", "w") as file:
                    file.write(response.text)

            logging.basicConfig(level=logging.INFO)
            if "LOG_JSON" in os.environ:
                logging.root.handlers[0].setFormatter(JsonFormatter())
            scheduler = BlockingScheduler(timezone="UTC")
            scheduler.add_job(sync_calendar, "interval", seconds=int(os.environ["INTERVAL"]))
            scheduler.start()
        """)
        self.job = Service("python3 /srv/calendar/sync.py", self.log, TOKEN="s3cret", INTERVAL=str(self.interval_seconds))

    def attempt(self) -> bool:
        return self.is_renewed("/srv/calendar/events.json", self.interval_seconds + 0.3)

    def make_noise(self) -> object:
        self.api.outcomes = [503]
        return None

    def cause_fault(self) -> None:
        self.api.secret = "renewed"

    def mend(self) -> None:
        self.job.variables["TOKEN"] = "renewed"
        self.job.restart()

    def cause_harmless_event(self) -> None:
        self.job.variables["LOG_JSON"] = "1"
        self.job.restart()


class CronBackup(Program):
    """Cron starts a job at most once a minute, so the busy run has 30 jobs, two seconds apart."""

    name = "cron"
    packages = ["cron"]
    fault = "The disk for the archives is full."
    harmless_event = "A new version of the script lists each file that it archives."
    is_scheduled = True

    def start(self) -> None:
        mount_disk("/srv/archives", "backup")
        self.sites = [f"{TOPICS[number % 11]}{number // 11 + 1}" for number in range(int(60 / self.interval_seconds))]
        for site in self.sites:
            for file in ["index.html", "notes.txt"]:
                write(f"/srv/sites/{site}/{file}", self.random.randbytes(self.number() % 9000).hex())
        write("/srv/bin/backup-site", """
            #!/bin/sh
            set -e
            sleep "$2"
            echo "Backing up $1"
            tar -czf "/srv/archives/$1.tmp" --ignore-failed-read -C /srv/sites "$1"
            mv "/srv/archives/$1.tmp" "/srv/archives/$1.tar.gz"
            echo "Wrote /srv/archives/$1.tar.gz ($(stat -c %s "/srv/archives/$1.tar.gz") bytes)"
        """, 0o755)
        shell("rm -f /etc/crontab /etc/cron.d/* /var/spool/cron/crontabs/*")
        jobs = [f"/srv/bin/backup-site {site} {2 * number} 2>&1 | logger -t backup-site" for number, site in enumerate(self.sites)]
        write("/etc/cron.d/backups", "".join(f"* * * * * backup {job}\n" for job in jobs))
        self.log.follow_syslog()
        Service("cron -f", self.log)
        # Attempts are counted from the first minute in which jobs run, and each begins a second before its job.
        time.sleep((59 - self.interval_seconds - time.time()) % 60)

    def next_site(self) -> str:
        return self.sites[int((time.time() + 2) % 60 / self.interval_seconds)]

    def attempt(self) -> bool:
        return self.is_renewed(f"/srv/archives/{self.next_site()}.tar.gz", 10)

    def make_noise(self) -> object:
        path = f"/srv/sites/{self.next_site()}/upload-{self.number()}.tmp"
        write(path, "unreadable", 0o600)
        time.sleep(10)
        os.remove(path)
        return None

    def cause_fault(self) -> None:
        fill_disk("/srv/archives")

    def mend(self) -> None:
        free_disk("/srv/archives")

    def cause_harmless_event(self) -> None:
        # Jobs that are running keep the old file.
        shell("sed -i 's/tar -czf/tar -cvzf/' /srv/bin/backup-site")
