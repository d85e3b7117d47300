"""Access that is passed on: nothing outlasts a token, invitations end with their inviter, and a person leaves.

A local server stands in for GitHub and for the keys of a platform.
"""

import http.client
import json
import os
import time
import urllib.parse
from typing import Any

from tests.real.access.provider import IdentityProvider
from tests.real.access.tokens import run
from tests.real.harness import Story, free_ports, request, wait_for
from tests.real.marks import mark

pytestmark = mark.tokens

API = "/api/v1/ouro/"
MANAGER = {"tenants": ["a"], "rights": ["read", "manage"]}
READER = {"tenants": ["a"], "rights": ["read"]}
ADMIN = {"admin": True}


class Server:
    """A running Ouro. A `caller` is a token, or a cookie as NAME=VALUE."""

    def __init__(self, story: Story) -> None:
        self.story = story
        self.provider = IdentityProvider(story)
        [self.port] = free_ports(1)
        self.url = f"http://127.0.0.1:{self.port}"
        self.configured_token = run(story, "tokens generate")
        story.write("lead.token", self.configured_token)
        self.write_settings({"platform:team": MANAGER, "platform:root": ADMIN})

        child = story.start("ouro", story.ouro_path, "--config", "ouro.yaml")
        story.ready(child, "/ready", lambda: request(f"{self.url}/ready")[0] == 200)
        os.environ["OURO_ADDRESS"] = self.url
        self.owner = run(story, "login --print-token")

    def write_settings(self, groups: dict[str, Any]) -> None:
        access = {"mode": "tokens", "public_url": self.url, "max_failures_per_minute": 100_000, "groups": groups,
                  "tokens": {"lead": {"file": "lead.token", **MANAGER}}, **self.provider.settings}
        self.story.write("ouro.yaml", json.dumps({"listen": f"127.0.0.1:{self.port}", "access": access}))

    def call(self, caller: str, method: str, path: str, body: object = None) -> tuple[int, Any]:
        headers = {"Cookie": caller} if "=" in caller else {"Authorization": f"Bearer {caller}"}
        status, text = request(self.url + API + path, None, headers | {"X-Scope-OrgID": "a"}, method, json.dumps(body).encode())
        return status, json.loads(text) if status in (200, 201) else text

    def browse(self, path: str, cookie: str = "", form: str | None = None) -> tuple[str, str]:
        """Returns the first new cookie, and the target of the redirect."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        sent = {"Cookie": cookie, "Content-Type": "application/x-www-form-urlencoded"}
        connection.request("GET" if form is None else "POST", path, form, sent)
        headers = connection.getresponse().headers
        connection.close()
        return headers["Set-Cookie"].split(";")[0], headers.get("Location", "")

    def sign_in_with_github(self) -> str:
        cookie, target = self.browse("/auth/github")
        [state] = urllib.parse.parse_qs(target)["state"]
        return self.browse(f"/auth/github/callback?code=c&state={state}", cookie)[0]

    def hand_over(self, subject: str) -> str:
        return self.browse("/auth/handover", form=f"token={self.provider.sign(subject)}")[0]

    def create_token(self, caller: str, scope: dict[str, Any], expires_in: str | None = None) -> str:
        return str(self.call(caller, "POST", "tokens", {"name": "login", "expires_in": expires_in, **scope})[1]["token"])

    def create_link(self, caller: str) -> Any:
        link = {"title": "Use", "tenants": ["a"], "days": 31, "expires": int(time.time()) + 300 * 86400}
        return self.call(caller, "POST", "usage/links", link)[1]

    def invite(self, caller: str, name: str = "Eve") -> str:
        return str(self.call(caller, "POST", "people", {"name": name, **MANAGER})[1]["link"].split("=")[1])

    def accept(self, invitation: str) -> str:
        """Returns the key, which is empty after a refusal."""
        status, text = request(f"{self.url}/auth/invitation/accept", {"token": invitation})
        return str(json.loads(text)["key"]) if status == 200 else ""

    def is_valid(self, caller: str) -> bool:
        return self.call(caller, "GET", "whoami")[0] == 200


def id_of(secret: str) -> str:
    return secret.split("_")[-2]


def nothing_outlasts_a_token(story: Story, server: Server) -> None:
    signed = server.provider.sign("root")
    derived = server.create_token(signed, MANAGER, "30m")
    callers = {"a signed token": signed, "its token": derived, "its session": server.hand_over("root"),
               "the session of its token": server.browse("/auth/token", form=f"token={derived}")[0],
               "the key of its guest": server.accept(server.invite(server.hand_over("team")))}
    for what, caller in callers.items():
        statuses = [server.call(caller, "POST", "tokens", {"name": "t", "expires_in": life, **READER})[0] for life in ("1m", "31d", None)]
        statuses.append(server.call(caller, "POST", "tokens", {"name": "t", "expires_in": "1m", **ADMIN})[0])
        story.check(f"{what} creates no lasting token, and no administrator", statuses == [201, 403, 403, 403], statuses)
        story.check(f"{what} creates no lasting link", server.create_link(caller)["expires"] < time.time() + 31 * 86400)
    story.check("a signed token cannot invite", server.call(signed, "POST", "people", {"name": "Eve", **READER})[0] == 403)

    rotated = server.create_token(server.owner, ADMIN, "90d")
    statuses = [server.call(rotated, "POST", "tokens", {"name": "t", **READER})[0], server.call(rotated, "PUT", "groups/new", READER)[0]]
    story.check("an administrator's own token makes lasting tokens and groups", statuses == [201, 204], statuses)


def invitations_end_with_their_inviter(story: Story, server: Server) -> None:
    server.call(server.owner, "PUT", "groups/github:Py", MANAGER)
    session = server.sign_in_with_github()
    for method in ("PUT", "DELETE"):
        invitation = server.invite(session)
        server.call(server.owner, method, "groups/github:PY", READER)
        server.call(server.owner, "PUT", "groups/github:Py", MANAGER)
        story.check(f"{method} of the group ends an invitation for good", not server.accept(invitation))

    invitation = server.invite(session)
    server.browse("/auth/logout", session, "")
    story.check("an invitation ends with its session", not server.accept(invitation))

    login = server.browse("/auth/link", form="token=" + run(story, "login").split("#")[1])[0]
    invitation = server.invite(login)
    server.browse("/auth/logout", login, "")
    story.check("an invitation of `ouro login` outlasts the login", bool(server.accept(invitation)))

    invitations = [server.invite(server.configured_token), server.invite(server.hand_over("team"))]
    story.write("lead.token", run(story, "tokens generate"))
    server.write_settings({})
    wait_for("both withdrawals in the log", lambda: all(story.children[0].output().count(id_of(each)) > 1 for each in invitations))
    story.check("invitations end with tokens and groups of the settings", not any(map(server.accept, invitations)))


def a_person_leaves(story: Story, server: Server) -> None:
    session = server.sign_in_with_github()
    first = server.create_token(session, MANAGER)
    second = server.create_token(first, MANAGER)
    guest = server.accept(server.invite(first, "Guest"))
    colleague = server.accept(server.invite(session, "Bob"))
    links = [server.create_link(caller)["id"] for caller in (session, first, guest, colleague)]
    invitation = server.invite(second)
    ending = [second, guest, server.create_token(guest, READER), server.sign_in_with_github()]
    staying = [colleague, server.create_token(colleague, READER), server.owner]
    server.call(server.owner, "DELETE", f"tokens/{id_of(first)}")
    server.browse("/auth/logout", session, "")

    stranger = server.create_token(server.owner, {**MANAGER, "tenants": ["b"]})
    story.check("another team ends nothing", server.call(stranger, "DELETE", "people/kim/creations") == (200, []))
    story.check("a mistyped id ends nothing", "has no id" in run(story, "people offboard kim --end --keep typo", server.owner))
    story.check("a shared name ends nothing", "several people" in run(story, "people offboard Eve --end", server.owner))
    story.check("the caller stays", "Bob" not in run(story, "people offboard kim", colleague))
    for person in ("kim", "github:user:7"):
        listed = run(story, f"people offboard {person}", server.owner)
        story.check(f"all is listed for {person}", all(each in listed for each in [*links, *map(id_of, [*ending, invitation])]), listed)

    run(story, f"people offboard kim --end --keep {id_of(colleague)}", server.owner)
    story.check("the credentials have ended", not any(map(server.is_valid, ending)) and not server.accept(invitation))
    story.check("those that were kept still work", all(map(server.is_valid, staying)))
    left = [link["id"] for link in server.call(colleague, "GET", "links")[1] if link["id"] in links]
    story.check("only the colleague's link is left", left == links[-1:], left)


def a_chain_survives_removals(story: Story, server: Server) -> None:
    name = "Robin (contractor) for Example"
    robin = server.accept(server.invite(server.owner, name))
    intern = server.accept(server.invite(robin, "Intern"))
    ending = [robin, server.create_token(intern, READER), server.accept(server.invite(intern, "Visitor"))]
    link = server.create_link(intern)["id"]
    server.call(robin, "DELETE", f"people/{id_of(intern)}")

    story.write("lead.token", ending[1])
    wait_for("the token of the settings", lambda: not server.is_valid(server.configured_token))
    path = f"people/{urllib.parse.quote(name)}/creations"
    story.check("a token that the settings keep valid is not reported as ended", server.call(server.owner, "DELETE", path)[0] == 400)

    story.write("lead.token", server.configured_token)
    wait_for("the token of the settings", lambda: server.is_valid(server.configured_token))
    status, ended = server.call(server.owner, "DELETE", path)
    story.check("a removed person hides nothing", status == 200 and {each["id"] for each in ended} == {link, *map(id_of, ending)}, ended)
    story.check("all of that has ended", not any(map(server.is_valid, ending)))

    signed = server.provider.sign("root")
    token = server.create_token(signed, READER, "30m")
    listed = run(story, "people offboard platform:root", server.owner)
    story.check("a signed token is traced to its subject", id_of(token) in listed, listed)


def test_delegation() -> None:
    story = Story("delegation")
    with story:
        server = Server(story)
        a_chain_survives_removals(story, server)
        nothing_outlasts_a_token(story, server)
        invitations_end_with_their_inviter(story, server)
        a_person_leaves(story, server)
