"""An HTTP client that compares every response with the server's OpenAPI description."""

from collections import Counter
from typing import Any

import requests
import schemathesis
from schemathesis.core.failures import FailureGroup
from schemathesis.specs.openapi import checks

from tests.real.api.description import ApiDescription
from tests.real.harness import Failed

CHECKS = [
    checks.status_code_conformance,
    checks.content_type_conformance,
    checks.response_headers_conformance,
    checks.response_schema_conformance,
]
ENDLESS = "GET /loki/api/v1/tail"

schemathesis.serializer.alias(["application/x-protobuf", "application/grpc"], "application/octet-stream")


class CheckedClient:
    """An operation is named by its method and path, as in `GET /tempo/api/traces/{id}`."""

    def __init__(self, url: str, token: str) -> None:
        self.url = url
        self.token = token
        self.session = requests.Session()
        self.session.trust_env = False
        issued = self.session.post(f"{url}/api/v1/ouro/sentry-keys", json={"application": "shop"},
                                   headers={"Authorization": f"Bearer {token}", "X-Scope-OrgID": "shop"})
        self.sentry_key = issued.json()["key"]

        self.description = ApiDescription(self.session.get(f"{url}/openapi.json").json())
        self.schema = schemathesis.openapi.from_dict(self.description.document)
        self.operations = {result.ok().label: result.ok() for result in self.schema.get_all_operations()}

        self.succeeded: set[str] = set()
        self.statuses: Counter[int] = Counter()
        # The first difference of each operation and status.
        self.differences: dict[tuple[str, int], str] = {}

    def call(self, name: str, status: int | None = None, **parts: Any) -> requests.Response:
        """Sends an `example`. It must succeed, or have `status`."""
        response = self.send(self.example(name, **parts))
        if not (response.status_code == status if status else is_success(response)):
            raise Failed(describe_exchange(response))
        return response

    def example(self, name: str, path=(), query=(), headers=(), body=None, media_type=None) -> schemathesis.Case:
        """Takes what is not given from the examples of the description. A parameter that is `None` is left out."""
        values = self.description.example_parameters(name)
        case = self.operations[name].Case(
            path_parameters=values["path"] | dict(path),
            query=values["query"] | dict(query),
            headers=values["header"] | dict(headers),
        )

        example_type, example_body = self.description.example_body(name)
        if body is not None or example_body is not None:
            case.body = example_body if body is None else body
            case.media_type = media_type or example_type
        return case

    def send(self, case: schemathesis.Case) -> requests.Response:
        name = case.operation.label
        arguments = case.as_transport_kwargs(self.url)
        credential = f"Sentry sentry_key={self.sentry_key}" if " /sentry/" in name else f"Bearer {self.token}"
        arguments["headers"].setdefault("Authorization", credential)
        self.session.cookies.clear()
        response = self.session.request(**arguments, allow_redirects=False, stream=name == ENDLESS, timeout=60)
        if name == ENDLESS and response.ok:
            response.close()

        self.statuses[response.status_code] += 1
        if is_success(response):
            self.succeeded.add(name)
        if difference := self.find_difference(case, response):
            self.differences.setdefault((name, response.status_code), f"{describe_exchange(response)}\n  {difference}")
        return response

    def find_difference(self, case: schemathesis.Case, response: requests.Response) -> str | None:
        if response.status_code >= 500 and not is_requested_timeout(response):
            return "a server error"
        try:
            case.validate_response(response, checks=CHECKS)
        except FailureGroup as group:
            return "\n".join(str(failure)[:600] for failure in group.exceptions)

        if response.headers.get("Content-Type", "").startswith("application/json"):
            if fields := self.description.undescribed_fields(case.operation.label, response.status_code, response.json()):
                return f"fields without a description: {sorted(fields)}"
        return None


def is_success(response: requests.Response) -> bool:
    # A failed call of gRPC has its status in the headers.
    return response.ok and response.headers.get("grpc-status", "0") == "0"


def is_requested_timeout(response: requests.Response) -> bool:
    """Prometheus's API answers 503 when the request's own `timeout` is over."""
    has_timeout = "timeout=" in f"{response.request.url} {response.request.body!r}"
    return has_timeout and '"errorType":"timeout"' in response.text


def describe_exchange(response: requests.Response) -> str:
    sent = response.request
    return f"{sent.method} {sent.url} {sent.body!r:.500} answered {response.status_code}: {response.text[:300]!r}"
