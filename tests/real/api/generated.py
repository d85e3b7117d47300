"""Sends the requests that schemathesis generates from the description, both valid and invalid ones."""

import random
from dataclasses import dataclass
from typing import Any

import hypothesis
from hypothesis.errors import Unsatisfiable
from schemathesis import Case, GenerationMode
from schemathesis.core.control import SkipTest

from tests.real.api.checked_client import CheckedClient

# At the ends of the integer types, also once they are converted to nanoseconds. Random values seldom hit them.
EXTREMES = [0, -1, 2**32 - 1, 2**63 - 1, -(2**63), 2**64 - 1, 2**63 // 10**9, -9e15, 9e15, 1e-9, "NaN", "292y", "9999-12-30T00:00:00Z"]


@dataclass(frozen=True)
class RequestCounts:
    # For each operation.
    valid: int
    invalid: int
    # For each query parameter.
    extremes: int


# Schemathesis takes much longer to make an invalid request than a valid one.
SHORT = RequestCounts(valid=3, invalid=0, extremes=1)
FULL = RequestCounts(valid=30, invalid=10, extremes=len(EXTREMES))


def send_generated(api: CheckedClient, name: str, counts: RequestCounts, seed: int) -> None:
    choices = random.Random(f"{seed} {name}")
    for parameter in api.description.parameters(name):
        if parameter["in"] == "query":
            for value in choices.sample(EXTREMES, counts.extremes):
                api.send(api.example(name, query={parameter["name"]: value}))

    for mode, count in [(GenerationMode.POSITIVE, counts.valid), (GenerationMode.NEGATIVE, counts.invalid)]:
        if count == 0:
            continue
        for case in generate(api.operations[name].as_strategy(mode), count, choices.getrandbits(64)):
            # Generated credentials and tenants would only test the gate.
            case.headers.pop("Authorization", None)
            case.headers.update(api.example(name).headers)
            api.send(case)
            api.send(mix_into_example(api, case, choices))


def generate(strategy: hypothesis.strategies.SearchStrategy, count: int, seed: int) -> list[Case]:
    cases = []

    @hypothesis.seed(seed)
    @hypothesis.settings(max_examples=count, database=None, deadline=None, suppress_health_check=list(hypothesis.HealthCheck))
    @hypothesis.given(strategy)
    def collect(case: Case) -> None:
        cases.append(case)

    try:
        collect()
    except (SkipTest, Unsatisfiable):
        # Some operations have no invalid input.
        pass
    return cases


def mix_into_example(api: CheckedClient, generated: Case, choices: random.Random) -> Case:
    """A random text is seldom a query. Beside the values of the example, generated ones reach stored data."""
    case = api.example(generated.operation.label)
    case.path_parameters = generated.path_parameters | case.path_parameters
    case.query = mix(case.query, generated.query, choices)
    case.body = mix(case.body, generated.body, choices) if case.media_type == generated.media_type else generated.body
    case.media_type = generated.media_type
    return case


def mix(example: Any, generated: Any, choices: random.Random) -> Any:
    if isinstance(example, dict) and isinstance(generated, dict):
        return example | {key: mix(example.get(key), value, choices) for key, value in generated.items() if choices.random() < 0.4}
    if isinstance(example, list) and isinstance(generated, list) and example:
        return [mix(example[0], item, choices) for item in generated]
    return generated
