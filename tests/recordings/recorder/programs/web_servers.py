"""Web servers, load balancers and application servers."""

import signal
import time

from tests.recordings.recorder.host import CLIENT_NETWORK, Service, in_background, replace, shell, write
from tests.recordings.recorder.peers import PeerServer, WebHandler
from tests.recordings.recorder.program import TOPICS, USERS
from tests.recordings.recorder.programs.sites import WebSite


class StaticSite(WebSite):
    """A site whose pages are files."""

    def write_pages(self, root: str) -> None:
        write(f"{root}/index.html", "<h1>Welcome</h1>")
        for folder, names in [("wiki", TOPICS), ("members", USERS), ("events", [str(number) for number in range(400)])]:
            for name in names:
                write(f"{root}/{folder}/{name}", f"<p>{name}</p>" * (self.number() % 300 + 1))


class Apache(StaticSite):
    name = "apache2"
    packages = ["apache2"]
    fault = "A deploy brings an .htaccess file that needs a module which is not enabled."
    harmless_event = "A crawler follows 400 links in five minutes, and a third of them are outdated."

    def start(self) -> None:
        self.write_pages("/var/www/html")
        write("/etc/apache2/conf-enabled/site.conf", "<Directory /var/www/html>\nAllowOverride All\n</Directory>\n")
        self.log.follow("/var/log/apache2/access.log", "/var/log/apache2/error.log")
        Service("apache2ctl -D FOREGROUND", self.log, 80)

    def cause_fault(self) -> None:
        write("/var/www/html/.htaccess", 'Header set X-Frame-Options "SAMEORIGIN"\n')

    def mend(self) -> None:
        shell("a2enmod headers; apache2ctl graceful")

    def crawl(self) -> None:
        path = self.random.choice([self.page(), self.page(), f"/blog/{self.topic()}-{self.number() % 99}.html"])
        self.request(80, path, source=f"{CLIENT_NETWORK}.202", **{"User-Agent": "Mozilla/5.0 (compatible; ExampleBot/2.1)"})

    def cause_harmless_event(self) -> None:
        self.repeat(self.crawl, 400, 5)


class HaProxy(WebSite):
    name = "haproxy"
    packages = ["haproxy"]
    fault = "Both application servers hang."
    harmless_event = "One of the two application servers is down for five minutes of maintenance."

    def start(self) -> None:
        self.backends = [PeerServer(port, WebHandler) for port in [8001, 8002]]
        write("/etc/haproxy/site.cfg", """
            frontend www
                bind :80
                default_backend app
            backend app
                balance roundrobin
                option redispatch
                option httpchk GET /health
                server app1 127.0.0.1:8001 check
                server app2 127.0.0.1:8002 check
        """)
        self.log.follow_syslog()
        # The proxy logs from inside its chroot. Debian's rsyslog has a socket there.
        shell("mkdir -p /run/haproxy /var/lib/haproxy/dev; touch /var/lib/haproxy/dev/log; mount --bind /dev/log /var/lib/haproxy/dev/log")
        Service("haproxy -W -db -f /etc/haproxy/haproxy.cfg -f /etc/haproxy/site.cfg", self.log, 80)

    def cause_fault(self) -> None:
        # The ports stay open, but nothing accepts connections.
        for backend in self.backends:
            backend.shutdown()

    def mend(self) -> None:
        for backend in self.backends:
            in_background(backend.serve_forever, 2)

    def cause_harmless_event(self) -> None:
        self.backends[1].stop()
        time.sleep(5 * self.minute_seconds)
        self.backends[1] = PeerServer(8002, WebHandler)


class Caddy(StaticSite):
    name = "caddy"
    packages = ["caddy"]
    fault = "The volume with the site's files is no longer mounted."
    harmless_event = "A popular link brings 900 more visits in five minutes."

    def start(self) -> None:
        self.write_pages("/srv/volume")
        shell("mkdir /srv/www; mount --bind /srv/volume /srv/www")
        write("/etc/caddy/Caddyfile", """
            :80 {
            \troot * /srv/www
            \tfile_server
            \tlog
            }
        """)
        Service("caddy run --config /etc/caddy/Caddyfile", self.log, 80)

    def cause_fault(self) -> None:
        shell("umount --lazy /srv/www")

    def mend(self) -> None:
        shell("mount --bind /srv/volume /srv/www")

    def cause_harmless_event(self) -> None:
        self.repeat(lambda: self.request(80, "/wiki/repair-cafe", Referer="https://news.example.com/"), 900, 5)


class UwsgiFlask(WebSite):
    name = "uwsgi"
    packages = ["uwsgi-core", "uwsgi-plugin-python3", "python3-flask"]
    fault = "A deploy reads a new column, but its migration has not been run."
    harmless_event = "A deploy uses a deprecated setting, about which the application warns on each request."
    port = 8000
    source = "/srv/wiki/wiki.py"

    def start(self) -> None:
        write(self.source, """
            import contextlib, sqlite3
            from flask import Flask

            app = Flask("wiki")
            settings = {"theme": "plain"}

            @app.route("/")
            @app.route("/wiki/<name>")
            @app.route("/events/<name>")
            @app.route("/members/<name>")
            def show_page(name="home"):
                if "skin" in settings:
                    app.logger.warning("The setting 'skin' is deprecated; use 'theme'")
                with contextlib.closing(sqlite3.connect("/srv/wiki/wiki.db")) as database:
                    rows = database.execute("SELECT title, body FROM pages WHERE title = ?", [name]).fetchall()
                return f"<h1>{name}</h1>{rows}"
        """)
        self.migrate("create table pages (title text, body text)")
        options = "--plugin python3 --http-socket :8000 --master --processes 2 --uid www-data --gid www-data"
        self.uwsgi = Service(f"uwsgi {options} --chdir /srv/wiki --module wiki:app", self.log, self.port)

    def migrate(self, statement: str) -> None:
        shell(f"""python3 -c 'import sqlite3; sqlite3.connect("/srv/wiki/wiki.db").execute("{statement}")'""")

    def deploy(self, old: str, new: str) -> None:
        replace(self.source, old, new)
        self.uwsgi.process.send_signal(signal.SIGHUP)

    def cause_fault(self) -> None:
        self.deploy("title, body", "title, body, edited_at")

    def mend(self) -> None:
        self.migrate("alter table pages add column edited_at text")

    def cause_harmless_event(self) -> None:
        self.deploy('{"theme"', '{"skin"')
