"""Web servers and proxies."""

import os
import signal

from tests.recordings.recorder.host import CLIENT_NETWORK, Service, replace, shell, write
from tests.recordings.recorder.peers import PeerServer, WebHandler
from tests.recordings.recorder.program import MISSING_PATHS, Program


class WebSite(Program):
    """A site whose visitors sometimes ask for a page that does not exist."""

    port = 80

    def attempt(self) -> bool:
        return self.request(self.port, self.page()) == 200

    def make_noise(self) -> object:
        return self.request(self.port, self.random.choice(MISSING_PATHS))


class Nginx(WebSite):
    name = "nginx"
    packages = ["nginx"]
    fault = "The application behind the proxy is gone."
    harmless_event = "A scanner asks for 300 pages that do not exist."

    def start(self) -> None:
        self.upstream = PeerServer(8000, WebHandler)
        shell("rm -f /etc/nginx/sites-enabled/*")
        write("/etc/nginx/sites-enabled/www", """
            server { listen 80; server_name www.example.org; location / { proxy_pass http://127.0.0.1:8000; } }
        """)
        self.log.follow("/var/log/nginx/access.log", "/var/log/nginx/error.log")
        Service("nginx -g 'daemon off;'", self.log, 80)

    def cause_fault(self) -> None:
        self.upstream.stop()

    def mend(self) -> None:
        self.upstream = PeerServer(8000, WebHandler)

    def cause_harmless_event(self) -> None:
        self.scan(80)


class Squid(Program):
    name = "squid"
    packages = ["squid"]
    fault = "A reload brings an access list with the wrong network, so every client is denied."
    harmless_event = "The configuration is reloaded."
    settings = "/etc/squid/conf.d/members.conf"

    def start(self) -> None:
        PeerServer(80, WebHandler)
        write(self.settings, f"acl members src {CLIENT_NETWORK}.0/24\nhttp_access allow members\npinger_enable off\n")
        self.log.follow("/var/log/squid/access.log", "/var/log/squid/cache.log")
        self.squid = Service("squid -N", self.log, 3128)

    def attempt(self) -> bool:
        return self.request(3128, f"http://{self.random.choice(['www', 'files', 'git'])}.example.org{self.page()}") == 200

    def make_noise(self) -> object:
        return self.request(3128, self.random.choice(["http://www.example.org/favicon.ico", "http://www.example.org:81/"]))

    def cause_fault(self) -> None:
        replace(self.settings, CLIENT_NETWORK, "192.0.2")
        self.squid.process.send_signal(signal.SIGHUP)

    def mend(self) -> None:
        replace(self.settings, "192.0.2", CLIENT_NETWORK)
        self.squid.process.send_signal(signal.SIGHUP)

    def cause_harmless_event(self) -> None:
        self.squid.process.send_signal(signal.SIGHUP)


class Express(WebSite):
    name = "express"
    packages = ["nodejs"]
    node_packages = ["express@5.1.0", "morgan@1.10.1"]
    fault = "A deploy loses the layout that every page needs."
    harmless_event = "A deploy changes the access log from the format `tiny` to `combined`."
    port = 3000

    def start(self) -> None:
        write("/srv/site/views/layout.html", "<html><body>CONTENT</body></html>")
        write("/srv/site/server.js", """
            const fs = require("fs/promises");
            const express = require("express");
            const app = express();
            app.use(require("morgan")(process.env.LOG_FORMAT));
            async function render(request, response) {
              const layout = await fs.readFile(`${__dirname}/views/layout.html`, "utf8");
              response.send(layout.replace("CONTENT", request.params.name ?? "Welcome"));
            }
            app.get(["/", "/wiki/:name", "/events/:name", "/members/:name"], render);
            app.listen(3000, () => console.log("Listening on port 3000"));
        """)
        self.node = Service("node /srv/site/server.js", self.log, 3000, NODE_ENV="production", LOG_FORMAT="tiny")

    def cause_fault(self) -> None:
        os.rename("/srv/site/views", "/srv/site/templates")
        self.node.restart()

    def mend(self) -> None:
        os.rename("/srv/site/templates", "/srv/site/views")
        self.node.restart()

    def cause_harmless_event(self) -> None:
        self.node.variables["LOG_FORMAT"] = "combined"
        self.node.restart()
