"""Generates series and PromQL queries from a seed.

They avoid what Prometheus 3 has changed since Debian's Prometheus 2, and the tables of the crate `promql` cover that:

- No sample lies at the start of a window or of the lookback, which only Prometheus 2 includes.
- Counters are far from zero, where the two extrapolate differently.
- `atan2` is followed by another operator, since only Prometheus 2 keeps the metric name.
- No comparison filters ambiguous matches away, which is an error only in Prometheus 3.
- There are no native histograms and no experimental functions.
"""

import math
import random
import struct
from collections.abc import Callable, Iterator

from tests.real.senders.pushes import Labels, Sample

START = 1_700_000_000
END = START + 1500
STALE: float = struct.unpack("<d", struct.pack("<Q", 0x7FF0000000000002))[0]
TARGETS = [{"job": job, "instance": f"host-{number}"} for job in ("api", "db") for number in range(3)]
BUCKET_BOUNDS = ["0.1", "0.5", "2", "+Inf"]

COUNTER_FUNCTIONS = ["rate", "increase", "irate", "resets"]
WINDOW_FUNCTIONS = ["delta", "idelta", "changes", "resets", "deriv"] + [
    f"{name}_over_time" for name in ("sum", "avg", "min", "max", "count", "last", "present", "absent", "stddev", "stdvar")]
MATH_FUNCTIONS = ["abs", "ceil", "floor", "round", "sgn", "sqrt", "exp", "ln", "log2", "log10", "deg", "rad", "sin", "cos", "tan",
                  "asin", "acos", "atan", "sinh", "cosh", "tanh", "asinh", "acosh", "atanh"]
DATE_FUNCTIONS = ["year", "month", "day_of_month", "day_of_week", "day_of_year", "days_in_month", "hour", "minute"]
AGGREGATIONS = ["sum", "avg", "min", "max", "count", "group"]
GROUPINGS = ["", "by (job)", "by (instance, job)", "by (missing)", "without (instance)", "without ()"]
ARITHMETIC = ["+", "-", "*", "/", "%", "^"]
COMPARISONS = [f"{operator}{suffix}" for operator in ("==", "!=", "<", "<=", ">", ">=") for suffix in ("", " bool")]
SET_OPERATORS = ["and", "or", "unless"]
MATCHERS = ["", "", "", '{job="api"}', '{job!="api"}', '{instance=~"host-[01]"}', '{instance!~".*1"}', '{instance=~"host"}',
            '{missing=""}', '{job="db", instance="host-2"}']


class CaseGenerator:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)

    def scrape_times(self) -> list[float]:
        """Returns times about 15 s apart, with short gaps and some that are longer than the lookback."""
        times = []
        second = START + self.random.randrange(200)
        while second < END:
            times.append(second + self.random.choice([0.25, 0.5, 0.75]))
            second += self.random.choices([14, 15, 16, 50, 340], [20, 50, 20, 4, 1])[0]
        return times

    def counter(self, count: int) -> list[float]:
        reset_at = self.random.randrange(count)
        values = [1_000_000.0]
        for index in range(1, count):
            values.append(10_000.0 if index == reset_at else values[-1] + self.random.randrange(20))
        return values

    def series(self) -> Iterator[tuple[Labels, list[Sample]]]:
        """`gauge` has no two equal values. `level` has many, and special ones."""
        for target in TARGETS:
            times = self.scrape_times()
            gauge = [STALE if self.random.random() < 0.04 else self.random.uniform(-3, 10) for _ in times]
            level = self.random.choices([0, 1, 2, 2.5, -1.5, math.nan, STALE], [4, 8, 8, 2, 2, 1, 1], k=len(times))
            yield target | {"__name__": "gauge"}, list(zip(times, gauge))
            yield target | {"__name__": "level"}, list(zip(times, level))
            yield target | {"__name__": "requests_total"}, list(zip(times, self.counter(len(times))))
            observations = [0.0] * len(times)
            for bound in BUCKET_BOUNDS:
                observations = [below + value for below, value in zip(observations, self.counter_without_reset(len(times)))]
                yield target | {"__name__": "latency_bucket", "le": bound}, list(zip(times, observations))
        for job in ("api", "cache"):
            yield {"__name__": "owner", "job": job, "team": f"{job}-team"}, [(at, 2) for at in self.scrape_times()]

    def counter_without_reset(self, count: int) -> list[float]:
        return [10_000.0 + 10 * index + self.random.randrange(10) for index in range(count)]

    def one_of(self, *generators: Callable[[], str]) -> str:
        return self.random.choice(generators)()

    def selector(self, *metrics: str) -> str:
        return self.random.choice(metrics) + self.random.choice(MATCHERS)

    def offset(self) -> str:
        return self.random.choice(["", "", "", " offset 1m", " offset -45s"])

    def time_shift(self) -> str:
        return self.offset() + self.random.choice(["", "", "", "", f" @ {START + 700}", " @ start()", " @ end()"])

    def window(self, *metrics: str) -> str:
        return f"{self.selector(*metrics)}[{self.random.choice(['20s', '45s', '1m30s', '4m'])}]"

    def exact(self) -> str:
        """Returns an expression without rounding errors, which comparisons and rounding functions would amplify."""
        pick = self.random.choice
        return self.one_of(
            lambda: self.selector("gauge", "level") + self.time_shift(),
            lambda: self.selector("gauge", "level") + self.time_shift(),
            lambda: f"{pick(['min', 'max', 'last', 'count'])}_over_time({self.window('gauge', 'level')}{self.time_shift()})",
        )

    def function_call(self) -> str:
        pick = self.random.choice
        quantile = pick([0, 0.25, 0.5, 0.9, 1, -1, 2])
        return self.one_of(
            lambda: f"{pick(COUNTER_FUNCTIONS)}({self.window('requests_total')}{self.time_shift()})",
            lambda: f"{pick(WINDOW_FUNCTIONS)}({self.window('gauge')}{self.time_shift()})",
            lambda: f"{pick(['changes', 'resets', 'idelta', 'sum_over_time'])}({self.window('level')}{self.time_shift()})",
            lambda: f"quantile_over_time({quantile}, {self.window('gauge', 'level')})",
            lambda: f"predict_linear({self.window('gauge')}{self.offset()}, {pick([0, 60, -30])})",
            lambda: f"{pick(MATH_FUNCTIONS)}({self.exact()})",
            lambda: f"{pick(DATE_FUNCTIONS)}({self.selector('gauge')} * 1e9)",
            lambda: f"round({self.exact()}, {pick([0.1, 0.5, 5])})",
            lambda: f"clamp({self.exact()}, {pick([-1, 1, 3])}, 2)",
            lambda: f"{pick(['clamp_min', 'clamp_max'])}({self.exact()}, 1)",
            lambda: f"{pick(['timestamp', 'absent'])}({self.selector('gauge', 'level')})",
            lambda: f"histogram_quantile({quantile}, rate({self.window('latency_bucket')}))",
            lambda: f"histogram_quantile({quantile}, sum by (le, job) ({self.selector('latency_bucket')}))",
        )

    def aggregation(self) -> str:
        pick = self.random.choice
        grouping = pick(GROUPINGS)
        return self.one_of(
            lambda: f"{pick(AGGREGATIONS)} {grouping} ({self.exact()})",
            lambda: f"{pick(AGGREGATIONS)} {grouping} ({self.function_call()})",
            lambda: f"{pick(['stddev', 'stdvar'])} {grouping} ({self.selector('gauge')})",
            lambda: f"{pick(['topk', 'bottomk'])} {grouping} ({pick([0, 1, 2, 9])}, {self.selector('gauge')})",
            lambda: f"quantile {grouping} ({pick([0, 0.3, 0.5, 1])}, {self.exact()})",
            lambda: f'count_values {grouping} ("value", {self.selector("level")})',
        )

    def operation(self) -> str:
        pick = self.random.choice
        operator = pick(ARITHMETIC + COMPARISONS)
        matching = pick(["", "", "on (job, instance)", "ignoring (missing)"])
        set_matching = pick(["", "on (job)", "on ()", "ignoring (job)"])
        return self.one_of(
            lambda: f"{self.exact()} {operator} {pick([0, 1, 2, -1.5])}",
            lambda: f"{pick([0, 1, 2, -1.5])} {operator} {self.exact()}",
            lambda: f"{self.exact()} {operator} {matching} {self.exact()}",
            lambda: f"{self.exact()} {pick(ARITHMETIC)} on (job) {self.exact()}",
            lambda: f"{self.exact()} atan2 {self.exact()} + 1",
            lambda: f"{self.exact()} {operator} scalar({self.selector('level')})",
            lambda: f"{self.exact()} {operator} on (job) group_left {pick(['()', '(team)', '(team, missing)'])} owner",
            lambda: f"owner {operator} ignoring (instance, team) group_right (team) {self.exact()}",
            lambda: f"{self.exact()} {pick(SET_OPERATORS)} {set_matching} {self.exact()} {pick(SET_OPERATORS)} {self.exact()}",
            # Without parentheses, so that precedence decides.
            lambda: f"-{self.selector('level')} {pick(ARITHMETIC)} 2 {pick(ARITHMETIC[:4])} 3 {pick(ARITHMETIC[:4])} 4",
        )

    def query(self) -> str:
        pick = self.random.choice
        inner = self.one_of(self.exact, self.function_call, self.function_call, self.aggregation, self.operation, self.operation)
        over_time = f"{pick(['min', 'max', 'count', 'last'])}_over_time"
        return pick([
            *[inner] * 7,
            # The extra millisecond keeps inner steps off the start of the window.
            f"{over_time}(({inner})[{pick(['1m', '3m'])}1ms:{pick([7, 20, 60])}s]{self.offset()})",
            f'label_replace({inner}, "{pick(["host", "job"])}", "{pick(["$1", "${2}x", ""])}", "instance", "(.*)-([01])")',
            f'label_join({inner}, "joined", "/", "job", "missing", "instance")',
        ])

    def times(self) -> dict[str, int]:
        """Returns the parameters of an instant query or of a range query."""
        start = self.random.randrange(START, END - 300)
        if self.random.random() < 0.3:
            return {"time": start}
        return {"start": start, "end": start + 600, "step": self.random.choice([13, 30, 120])}
