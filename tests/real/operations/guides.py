"""Tries each fenced block of docs/guides with the program, on a server with default settings.

A block that is of no known kind, or that needs another program, fails unless `NOT_RUN` gives a reason.
No example reaches another host: an agent or a receiver is only checked, and a command that names a host is only parsed.
"""

import json
import re
import shlex
import shutil
import subprocess
import time
import urllib.parse
from collections import Counter
from contextlib import closing
from pathlib import Path

from tests.real.harness import ROOT, Failed, Ouro, Story, install, wait_for
from tests.real.marks import mark
from tests.real.operations.manual import PageBlock, ReaderShell, read_blocks
from tests.real.senders.pushes import encode_series, post, push_line, push_series

pytestmark = mark.guides

GUIDES = ROOT / "docs/guides"

# The page, a text in the block, and the test that runs the block or the reason why none does.
NOT_RUN = [
    ("agent-on-kubernetes.md", "agent:\n", "tests/deploy/chart_checks.py"),
    ("agent-on-kubernetes.md", "--accesslog", "configures Traefik"),
    ("agent-on-kubernetes.md", "kubectl create", "needs Kubernetes"),
    ("coming-from.md", "LOKI=", "names the old systems"),
    ("coming-from.md", "// in loki.write", "is a fragment for Alloy"),
    ("explore.md", "googlebot OR bingbot", "is typed into a browser"),
    ("find-what-broke.md", "LOGGING =", "configures Django"),
    ("import.md", "admin/tsdb/snapshot", "needs Prometheus"),
    ("lines.md", "%{strftime", "configures Fastly"),
    ("lines.md", "destination d_ouro", "configures syslog-ng"),
    ("lines.md", "omprog", "configures rsyslog"),
    ("notifications.md", "/api/v1/alerts/test", "would send a message to Slack"),
    ("sending.md", "pip install", "installs Python packages"),
    ("sending.md", "uvicorn.access", "tests/real/senders/fastapi.py"),
    ("sending.md", "import logging", "tests/real/web/site_programs.py"),
    ("sending.md", "opentelemetry-instrument python", "crates/web/ui/e2e/recipes.e2e.ts"),
    ("sending.md", "npm install", "installs Node.js packages"),
    ("sending.md", "process.on(", "is code for Node.js"),
    ("sending.md", "statusWriter", "is code for Go"),
    ("sending.md", "mvn dependency", "needs Maven"),
    ("sending.md", "otlphttp:", "configures OpenTelemetry's collector"),
    ("sentry.md", "import sentry_sdk", "needs Sentry's SDK"),
    ("sentry.md", "OTLPIntegration", "tests/real/senders/sentry_sdks.py"),
    ("sentry.md", "openTelemetryIntegration", "tests/real/senders/sentry_sdks.py"),
    ("services.md", "option httplog", "configures HAProxy"),
    ("services.md", "reverse_proxy", "configures Caddy"),
    ("traces.md", "datasources:", "configures Grafana"),
]
# A text in a block, and the setting that its page asks for. Such a block runs last, after a restart with that setting.
NEEDED_SETTINGS = {
    "/tempo/api/delete": "limits: {deletion: true}", "ouro tokens create": "access: {mode: tokens}",
    "included_": "web: {installations: {index: 'http://127.0.0.1:1'}}",
}

# Only these programs are in the PATH of the examples, so that none installs or contacts anything.
TOOLS = ["bash", "chmod", "date", "grep", "openssl", "rm", "sed", "split", "tr"]
# These only print a line, so that Ouro's part of their block can run.
STAND_INS = ["./backup.sh", "chgrp", "duckdb", "go", "java", "node", "opentelemetry-instrument", "some-program"]

ACCESS_LINE = '203.0.113.7 - - [%d/%b/%Y:%H:%M:%S +0000] "GET / HTTP/1.1" 200 5 "-" "Firefox"\n'
# The files that the guides expect a reader to have. Each is a format for `strftime`.
FILES = {
    "app.log": "%d/%m/%Y %H:%M:%S started\n",
    "var/log/nginx/access.log": ACCESS_LINE,
    "var/log/nginx/error.log": "%Y/%m/%d %H:%M:%S [error] 7#7: no live upstreams\n",
    "etc/ouro/smtp-password": "password",
    "etc/ouro/secrets/smtp": "password",
    "etc/ouro/secrets/slack-team-a": "https://chat.example.org/hook",
    "promtail.yaml": "scrape_configs: [{job_name: app, static_configs: [{labels: {__path__: app.log}}]}]",
    "prometheus.yml": "scrape_configs: [{job_name: app, static_configs: [{targets: ['app.example.org:8000']}]}]",
    "config.alloy": 'loki.source.file "app" {\n targets = [{__path__ = "app.log"}]\n forward_to = [loki.write.old.receiver]\n}\n'
                    'loki.write "old" {\n endpoint {\n url = "http://loki.example.org/loki/api/v1/push"\n }\n}\n',
    "loki.yaml": "limits_config: {retention_period: 30d}",
    "mimir.yaml": "limits: {max_global_series_per_user: 0}",
    "rules/shop.yaml": "groups: [{name: shop, rules: [{record: 'job:up', expr: 'sum(up)'}]}]",
    "loki-rules/lines.yaml": "groups: [{name: lines, rules: [{record: lines, expr: 'sum(rate({job=\"a\"}[5m]))'}]}]",
}

# The first key of a file decides how it is tried. A file with any other key must be the server's settings.
YAML_KINDS = [
    ("groups", "rules saved", "ouro rules sync {file} --tenant team-a"),
    ("rule_files", "rule tests run", "ouro rules test {file}"),
    ("services", "services saved", "ouro services apply {file} --tenant website"),
    ("address|logs|metrics|host_metrics", "agent files checked", "ouro agent --config {file} --check"),
    ("remote_write|scrape_configs", "agent files checked", "ouro agent --prometheus {file} --check"),
    ("global|route|receivers", "receivers checked",
     "echo 'ruler: {{notifications: {{file: {file}}}}}' > receivers.yaml; ouro --config receivers.yaml --check"),
    (r"\w+", "settings checked", "ouro --config {file} --check"),
]

# `set -e` misses failures in lists and background jobs, so each call also leaves its outcome in the file $OUTCOMES.
OURO_WRAPPER = """
run() { "$PROGRAM" "$@" || { echo failed >>"$OUTCOMES"; exit 1; }; }
# --help rejects unknown flags and invalid values, but not missing ones.
parse() { run "$@" --help >/dev/null; }

if [[ -n ${ONLY_PARSE:-} || $1 == import || $1 == compare ]]; then
    parse "$@"
    echo parsed >>"$OUTCOMES"
elif [[ " $* " == *" --check "* ]]; then
    run "$@"
elif [[ $# == 0 || $1 == -* || $1 == agent ]]; then
    run "$@" --check
    echo checked >>"$OUTCOMES"
elif [[ $1 == tail ]]; then
    parse "$@"
    run query "${@:2}"
    echo shortened >>"$OUTCOMES"
elif [[ " $* " == *" --follow "* ]]; then
    parse "$@"
    for word; do [[ $word == --follow ]] || words+=("$word"); done
    run "${words[@]}"
    echo shortened >>"$OUTCOMES"
else
    run "$@"
fi
"""
CURL_WRAPPER = """
[[ -z ${ONLY_PARSE:-} ]] || { echo "curl names another host" >&2; echo failed >>"$OUTCOMES"; exit 1; }
[[ " $* " =~ \\ -[a-zA-Z]*f ]] || set -- --fail-with-body "$@"
"$CURL" --connect-to "::${OURO_ADDRESS#http://}" --no-progress-meter "$@" || { echo failed >>"$OUTCOMES"; exit 1; }
"""
STAND_IN = 'echo "a line"; echo replaced >>"$OUTCOMES"'
# The weakest outcome of its commands describes a block.
SHELL_OUTCOMES = {
    "parsed": "commands parsed, since they read another system",
    "checked": "commands checked, since they start an agent",
    "replaced": "commands run with a stand-in for another program",
    "shortened": "commands run without following",
}

OURO_URL = re.compile(r"(?<=[/@])(127\.0\.0\.1|localhost|ouro|other):3100\b")
URL_HOST = re.compile(r"(?:\w+://|--address[ =]|OURO_ADDRESS=)+(?:\w+@)?([^/\s'\"]+)")
SYSTEM_PATH = re.compile(r"(?<![\w/])(?=/(etc|var)/)")
DSN = re.compile(r"http://\w+@\S+/sentry/\d+")


def write_script(path: Path, text: str) -> None:
    path.write_text(f"#!{shutil.which('bash')}\n{text}\n")
    path.chmod(0o755)


class GuideReader:
    """Follows one page, in a folder and a shell of its own. The folder also stands for /etc and /var."""

    def __init__(self, ouro: Ouro, name: str, variables: dict[str, str]) -> None:
        self.ouro = ouro
        self.folder = ouro.story.folder.resolve() / name
        self.outcomes = self.folder / "outcomes"
        self.dsn = ""

        programs = self.folder / "bin"
        programs.mkdir(parents=True)
        for tool in TOOLS:
            (programs / tool).symlink_to(str(shutil.which(tool)))
        write_script(programs / "ouro", OURO_WRAPPER)
        write_script(programs / "curl", CURL_WRAPPER)
        for program in STAND_INS:
            write_script((self.folder if "/" in program else programs) / program, STAND_IN)

        for file, text in FILES.items():
            self.save(file, time.strftime(text, time.gmtime()))
        (self.folder / "var/lib/alloy/data").mkdir(parents=True)
        for shipped in ("deploy/alerts", "deploy/rules"):
            shutil.copytree(ROOT / shipped, self.folder / shipped)
        # An installation refuses a second folder of projects, and a reader of several pages has only one.
        projects = ouro.story.folder / "projects"
        projects.mkdir(exist_ok=True)
        (self.folder / "projects").symlink_to(projects)

        self.shell = ReaderShell(self.folder, variables | {
            "PATH": str(programs), "HOME": str(self.folder), "TZ": "UTC", "OUTCOMES": str(self.outcomes),
            "PROGRAM": str(ouro.story.ouro_path), "CURL": str(shutil.which("curl")),
            "OURO_ADDRESS": ouro.url, "DOCKER_HOST": f"unix://{self.folder}/docker.sock", "TENANT": "infra",
        })

    def close(self) -> None:
        self.shell.close()

    def save(self, name: str, text: str) -> Path:
        path = self.folder / name.lstrip("/")
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(self, commands: str) -> list[str]:
        """Returns the outcomes that the commands have left."""
        self.outcomes.write_text("")
        self.shell.run(f"set -o pipefail\n{commands}\nended=$?; wait; [[ $ended == 0 ]]\n")
        outcomes = self.outcomes.read_text().split()
        if "failed" in outcomes:
            raise Failed(f"{commands}failed: {self.shell.read_output()}")
        return outcomes

    def try_block(self, block: PageBlock) -> str:
        """Returns what was done with the block."""
        text = OURO_URL.sub(self.ouro.listen, SYSTEM_PATH.sub(str(self.folder), block.text))
        match block.language:
            case "sh":
                return self.try_commands(text)
            case "ini" if commands := re.findall(r"(?m)^ExecStart=(.*\n)", text):
                return self.try_commands("".join(commands))
            case "yaml" if block.file and block.file.startswith("projects/"):
                self.save(block.file, text)
                return "project files saved"
            case "yaml":
                return self.try_yaml(text, self.save(block.file or "example.yaml", text))
            case "alloy":
                self.run(f"ouro agent --alloy {self.save('example.alloy', text)} --check")
                return "agent files checked"
            case "logql" | "promql" | "traceql":
                self.run_queries(re.split(r"\n(?=[^\s)])", text))
                return "queries run"
            case "text" if all(line.startswith("/ui/") for line in text.splitlines()):
                return self.try_links(text.splitlines())
            case "json" if "mcpServers" in json.loads(text):
                return self.try_assistant(json.loads(text)["mcpServers"]["ouro"])
            case "json" if "panels" in json.loads(text):
                self.send("/api/dashboards/db", {"dashboard": json.loads(text)}, {})
                return "dashboards saved"
        raise Failed("the block is of no known kind; teach it to this test, or add it to NOT_RUN")

    def try_commands(self, text: str) -> str:
        # The page tells its reader to use the DSN that an earlier command has printed.
        commands = text
        if self.dsn:
            key = self.dsn.removeprefix("http://").partition("@")[0]
            commands = DSN.sub(self.dsn, text).replace("/KEY/", f"/{key}/")
        if set(URL_HOST.findall(commands)) - {self.ouro.listen}:
            # A subshell, so that no variable takes the host to a later block.
            outcomes = self.run(f"(\nexport ONLY_PARSE=1\n{commands})")
            if "parsed" not in outcomes:
                raise Failed("the block names another host, and has no command of Ouro; add it to NOT_RUN")
        else:
            outcomes = self.run(commands)

        if printed := DSN.search(self.shell.read_output()):
            self.dsn = printed[0]
        return next((result for outcome, result in SHELL_OUTCOMES.items() if outcome in outcomes), "commands run")

    def try_yaml(self, text: str, file: Path) -> str:
        first_key = next(iter(re.findall(r"(?m)^(\w+):", text)), "")
        for keys, result, command in YAML_KINDS:
            if re.fullmatch(keys, first_key):
                self.run(command.format(file=file))
                return result
        raise Failed("the block has no key")

    def run_queries(self, queries: list[str]) -> None:
        for query in queries:
            self.run(shlex.join(["ouro", "query", query]))

    def try_links(self, links: list[str]) -> str:
        for link in links:
            self.run(shlex.join(["curl", "--globoff", self.ouro.url + link]))
            self.run_queries(urllib.parse.parse_qs(link.partition("?")[2]).get("query", []))
        return "links fetched, and their queries run"

    def try_assistant(self, server: dict) -> str:
        if not server["url"].startswith(f"{self.ouro.url}/"):
            raise Failed("the block names another host")
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/list"}
        self.send(server["url"].removeprefix(self.ouro.url), call, server["headers"] | {"Accept": "application/json, text/event-stream"})
        if '"tools"' not in self.shell.read_output():
            raise Failed(f"the answer lists no tools: {self.shell.read_output()}")
        return "assistants connected"

    def send(self, path: str, body: dict, headers: dict[str, str]) -> None:
        flags = [word for name, value in headers.items() for word in ("-H", f"{name}: {value}")]
        self.run(shlex.join(["curl", self.ouro.url + path, *flags, "--json", json.dumps(body)]))


def send_rows(ouro: Ouro) -> None:
    """Sends a few rows like the demo's, which takes too long to start."""
    now = time.time() - 10
    meetups = {"X-Scope-OrgID": "meetups"}
    packages = {"X-Scope-OrgID": "packages"}
    request = time.strftime(ACCESS_LINE, time.gmtime(now)).strip()
    push_line(ouro.url, meetups, {"service_name": "meetup-site"}, now, "KeyError: 'venue'")
    push_line(ouro.url, meetups, {"service_name": "meetup-site"}, now, request)
    push_line(ouro.url, {"X-Scope-OrgID": "website"}, {"service_name": "blog"}, now, request)
    push_line(ouro.url, packages, {"container": "downloads"}, now, "a|b|c|d|e|f|quilfeather|1.0")
    push_series(ouro.url, meetups, [encode_series({"__name__": name}, [(now, 1)]) for name in ("probe_success", "http_requests_total")])
    push_series(ouro.url, packages, [encode_series({"__name__": "downloads", "project": "quilfeather"}, [(now - 86_400, 1)])])

    span = {"traceId": "ab" * 16, "spanId": "cd" * 8, "name": "GET /", "status": {"code": 2},
            "startTimeUnixNano": str(int((now - 1) * 1e9)), "endTimeUnixNano": str(int(now * 1e9))}
    resource = {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}]}
    body = json.dumps({"resourceSpans": [{"resource": resource, "scopeSpans": [{"spans": [span]}]}]}).encode()
    for tenant in ("meetups", "anonymous"):
        post(f"{ouro.url}/v1/traces", body, {"X-Scope-OrgID": tenant, "Content-Type": "application/json"})

    # Requests are counted after a flush.
    ouro.flush()
    wait_for("a proposed service", lambda: "blog" in ouro.client("services", "export", "--proposals", tenant="website"))


def leave_out_listed(blocks: list[PageBlock]) -> list[PageBlock]:
    """Prints the blocks of `NOT_RUN`, and returns the others."""
    for page, text, reason in NOT_RUN:
        listed = [block for block in blocks if block.page == page and text in block.text]
        if not listed:
            raise Failed(f"NOT_RUN is outdated: no block of {page} has {text!r}")
        if reason.endswith((".py", ".ts")) and not (ROOT / reason).exists():
            raise Failed(f"NOT_RUN is outdated: {reason} does not exist")
        print(f"  not run: {', '.join(map(str, listed))}: {reason}")
        blocks = [block for block in blocks if block not in listed]
    return blocks


def follow_pages(ouro: Ouro, blocks: list[PageBlock], variables: dict[str, str], counts: Counter[str]) -> list[str]:
    """Returns the first failure of each page, since its later blocks can depend on that one."""
    failures = []
    for page in sorted({block.page for block in blocks}):
        with closing(GuideReader(ouro, f"start-{ouro.starts}/{page}", variables)) as reader:
            for block in blocks:
                if block.page != page:
                    continue
                try:
                    counts[reader.try_block(block)] += 1
                except Failed as error:
                    failures.append(f"docs/guides/{block}: {error}")
                    break
    return failures


def test_guides() -> None:
    install({"curl": "curl", "openssl": "openssl"})
    blocks = [block for page in sorted(GUIDES.glob("*.md")) for block in read_blocks(page)]
    tried = leave_out_listed(blocks)
    last = [block for block in tried if any(text in block.text for text in NEEDED_SETTINGS)]
    counts: Counter[str] = Counter()

    with Story("guides") as story:
        ouro = story.ouro()
        send_rows(ouro)
        failures = follow_pages(ouro, [block for block in tried if block not in last], {}, counts)

        for text, settings in NEEDED_SETTINGS.items():
            ouro.args = ("--config", story.write("ouro.yaml", settings))
            ouro.restart()
            login = [story.ouro_path, "login", "--print-token", "--data", story.folder / "data"]
            variables = {"OURO_TOKEN": subprocess.check_output(login, text=True).strip()} if "tokens" in settings else {}
            failures += follow_pages(ouro, [block for block in last if text in block.text], variables, counts)

        for result, count in counts.most_common():
            print(f"  {count:3} {result}")
        print(f"  {len(blocks) - len(tried):3} not run, of {len(blocks)} blocks")
        has_passed = not failures and 0 < counts.total() == len(tried)
        story.check(f"{len(tried)} blocks are tried, {len(last)} of them with a setting", has_passed, "\n" + "\n".join(failures))
