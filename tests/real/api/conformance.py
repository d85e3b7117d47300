"""The steps of `openapi.py`."""

import json
import subprocess

from tests.real.access.provider import IdentityProvider
from tests.real.api import scenes, stored_data, web_scenes
from tests.real.api.checked_client import CheckedClient, describe_exchange
from tests.real.api.generated import FULL, SHORT, send_generated
from tests.real.harness import Story

SETTINGS = {
    "distributor": {"fastly_challenge": ["*"]},
    "limits": {"deletion": True, "rules": {"min_interval": "1s"}},
    "ruler": {"notifications": {"allowed_networks": ["127.0.0.1/32"]}},
}
# Things are created before they are read, and deleted last.
METHOD_ORDER = ["PUT", "POST", "GET", "DELETE"]
# A querier answers these differently than a single process.
CLUSTER_PATHS = ("/ring", "/compactor/status", "/doctor", "/api/v1/ouro/cluster", "/ready", "/openapi.json")
# They contact the receivers of the request.
NOT_GENERATED = ("POST /api/v1/alerts/test", "POST /api/v1/alerts/subscriptions")
# They succeed only with a mail server, which the browser tests have.
NEEDS_MAIL = {"POST /api/v1/alerts/unsubscribe", "POST /status/{id}/subscribe", "POST /status/{id}/confirm"}


def check_api(story: Story, is_full: bool, seed: int) -> None:
    provider = IdentityProvider(story)
    api = start_server(story, provider)
    api.schema.validate()
    names = sorted(api.operations, key=lambda name: METHOD_ORDER.index(name.split()[0]))
    play_scenes(story, api)
    web_scenes.play(api, provider, log_in(story))

    single = [name for name in names if " /ring" not in name]
    send_examples(api, single)
    for name in single:
        if name not in NOT_GENERATED and (is_full or not is_repetition(api, name)):
            send_generated(api, name, FULL if is_full else SHORT, seed)

    api.url = story.cluster("--ingesters", "4").query
    for name in names:
        if name.split()[1].startswith(CLUSTER_PATHS):
            api.call(name, headers={"Authorization": None})
            send_generated(api, name, SHORT, seed)

    print(f"responses by status: {dict(sorted(api.statuses.items()))}")
    story.check(f"{api.statuses.total()} responses are as described", not api.differences, "\n\n".join(api.differences.values()))
    missing = sorted(set(names) - api.succeeded - NEEDS_MAIL)
    story.check(f"all {len(names)} operations have succeeded", not missing, f"not {missing}")


def start_server(story: Story, provider: IdentityProvider) -> CheckedClient:
    access = {"mode": "tokens", "public_url": "http://127.0.0.1", "oidc": provider.oidc_settings, **provider.settings}
    server = story.ouro("--config", story.write("ouro.yaml", json.dumps(SETTINGS | {"access": access})))
    return CheckedClient(server.url, log_in(story, "--print-token"))


def log_in(story: Story, *flags: str) -> str:
    return subprocess.check_output([story.ouro_path, "login", "--data", story.folder / "data", *flags], text=True).strip()


def play_scenes(story: Story, api: CheckedClient) -> None:
    scenes.import_segment(api, story.folder / "data")
    stored_data.push_lines(api)
    stored_data.push_metrics(api)
    stored_data.push_trace(api)

    scenes.query_all_result_types(api)
    scenes.edit_rules(api)
    scenes.silence_an_alert(api)
    scenes.cancel_deletions(api)


def send_examples(api: CheckedClient, names: list[str]) -> None:
    """Sends each example with and without the token."""
    bodies = stored_data.binary_examples()
    for name in names:
        has_whole_path = name.count("{") == len(api.example(name).path_parameters)
        if name in NOT_GENERATED or not has_whole_path:
            continue

        body = bodies.get(api.description.operation(name)["operationId"].split("Alias")[0])
        response = api.send(api.example(name, body=body))
        if name not in api.succeeded:
            print(f"an example failed: {describe_exchange(response)}")
        api.send(api.example(name, body=body, headers={"Authorization": None}))


def is_repetition(api: CheckedClient, name: str) -> bool:
    """Whether another operation has the same handler."""
    return any(suffix in api.description.operation(name)["operationId"] for suffix in ["Alias", "ByForm", "ByPut"])
