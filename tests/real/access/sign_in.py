"""People sign in: in Chromium with npm's `oidc-provider` and a platform, and without a browser with `oidc-provider-mock`.

The first provider is strict about PKCE. The second one sends `aud` as a list, and no key id.
"""

import json
import urllib.error
import urllib.request
from typing import Any

from tests.real.harness import Story, free_ports, request, virtual_environment
from tests.real.marks import mark
from tests.real.web.node_packages import install_chromium, install_node_packages

pytestmark = mark.sign_in

# The mock uses attributes that later versions of Authlib lack.
REQUIREMENTS = ("oidc-provider-mock==0.3.4", "authlib==1.6.*")
GROUPS = {"team-a": {"tenants": ["a"], "rights": ["read", "write", "manage"]}}
# The second person has the claims that Entra sends for a member of more than 200 groups.
PEOPLE = [{"sub": "grace", "groups": ["team-a"]}, {"sub": "busy", "email": "busy@example.org", "_claim_names": {"groups": "src1"}}]


def start_ouro(story: Story, port: int, settings: dict[str, Any]) -> str:
    url = f"http://127.0.0.1:{port}"
    settings["access"] |= {"mode": "tokens", "public_url": url}
    settings["access"]["oidc"] |= {"client_id": "ouro", "client_secret_file": str(story.write("secret", "s3:cr+et%\n"))}
    config = story.write("ouro.yaml", json.dumps(settings | {"listen": f"127.0.0.1:{port}"}))
    story.ready(story.start("ouro", story.ouro_path, "--config", config), "/ready", lambda: request(f"{url}/ready")[0] == 200)
    return url


def in_a_browser(story: Story) -> None:
    chromium = install_chromium()
    scripts = install_node_packages()
    port, *others = free_ports(3)
    # To a browser, these are other sites than 127.0.0.1, so `SameSite` applies.
    provider, platform = (f"http://localhost:{other}" for other in others)
    access = {"oidc": {"issuer": provider, "audiences": ["grafana"]}, "platform": {"issuer": platform, "jwks_url": f"{platform}/keys"}}
    url = start_ouro(story, port, {"access": access, "http": {"allowed_origins": [platform]}})
    browser = story.start("browser", "node", scripts / "sign_in.js", chromium, story.ouro_path, url, provider, platform)
    story.check("all steps in the browser", browser.process.wait(600) == 0, browser.output())
    ouro = story.children[0]
    story.check("the output has no link and no token", not any(text in ouro.output() for text in ("/auth#", "ouro_", "eyJ")))
    story.check("Ouro shuts down", ouro.end() == 0)


def sign_in_at_the_mock(url: str, person: str) -> str:
    """Returns the page at which the person ends: their rights, or the refusal."""
    client = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
    form = client.open(f"{url}/auth/login?next=/api/v1/ouro/whoami", timeout=60).url
    try:
        return str(client.open(form, f"sub={person}".encode(), timeout=60).read().decode())
    except urllib.error.HTTPError as refusal:
        return refusal.read().decode()


def with_the_mock(story: Story) -> None:
    python = virtual_environment(*REQUIREMENTS)
    port, other = free_ports(2)
    issuer = f"http://127.0.0.1:{other}"
    people = [argument for claims in PEOPLE for argument in ("--user-claims", json.dumps(claims))]
    mock = story.start("mock", python.parent / "oidc-provider-mock", "--port", other, *people)
    story.ready(mock, "the provider", lambda: request(f"{issuer}/.well-known/openid-configuration")[0] == 200)
    url = start_ouro(story, port, {"access": {"oidc": {"issuer": issuer}, "groups": GROUPS}})
    caller = json.loads(sign_in_at_the_mock(url, "grace"))
    story.check("the second provider signs in", caller["grants"]["tenants"] == {"a": ["read", "write", "manage"]}, caller)
    for person, reason in [("busy", "left out the groups"), ("stranger", 'sent no claim "groups"')]:
        page = sign_in_at_the_mock(url, person)
        story.check(f"the refusal says: {reason}", reason in page, page)

    story.children[-1].end()
    by_address = {"oidc": {"issuer": issuer, "groups_claim": "email"}, "groups": {"busy@example.org": GROUPS["team-a"]}}
    page = sign_in_at_the_mock(start_ouro(story, port, {"access": by_address}), "busy")
    story.check("an address without email_verified is refused, with the reason", "email_verified" in page, page)


def test_sign_in() -> None:
    story = Story("sign_in")
    with story:
        in_a_browser(story)
        with_the_mock(story)
