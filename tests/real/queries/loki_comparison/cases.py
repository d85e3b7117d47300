"""Generates requests for Loki's query API from a seed. They use the labels and fields of `lines`."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from tests.real.queries.loki_comparison.lines import SECOND, SPAN_SECONDS

JSON_SELECTORS = ['{app="json"}', '{app="json", env="prod"}', '{app="json", zone!="us"}']
LOGFMT_SELECTORS = ['{app="logfmt"}', '{app=~"log.*", zone=""}']
MIXED_SELECTORS = ['{env=~".+"}', '{env="prod"}', '{env="dev", app!~"json|logfmt"}', '{app=~"(?i)ODD.*"}', '{app="text"}',
                   '{zone="süd"}', '{service_name=~"of-.+|unknown.*"}', '{app="absent"}']
LINE_FILTERS = [
    '|= "GET"', '!= "200"', '|= ""', '!= ""', '|= "\\t"', '|= "\\n"', '|= "ß"', '|= "\\""', '|= "cart" or "users"', '!= "GET" or "POST"',
    '|= "detected_level"', '!= "detected_level"', '|~ "5[0-9]{2}"', '!~ "^\\\\s*$"', '|~ "^$"', '|~ "(?i)timeout"', '|~ "(?i)école"',
    '|~ "warn|error"', '|~ ".*"', '|~ ".+"', '|~ "GET.*200"', '|~ "first.*third"', '|~ `\\bGET\\b`', '|~ "^GET"', '|~ "200$"',
    '|~ `a\\.b\\*c`', '|~ "user(s|_id)"', '|> "GET <_> 200"', '!> "<_>status<_>"', '|> "<_>"', '|= ip("10.0.0.0/24")',
    '!= ip("192.168.1.1-192.168.1.30")', '|= ip("2001:db8::/32")',
]
JSON_PARSERS = ["| json", "| json", "| json", "| json status, msg, n, took, size", '| json status="status", user_id="user.id", n="n"',
                '| json msg="user.tags[1]", user="user"', '| json method=`["http.method"]`, app="app"',
                '| json n="user.id" | json n="n"', "| label_format msg=`old` | json", '| json | json status="user.id"']
LOGFMT_PARSERS = ["| logfmt", "| logfmt", "| logfmt", "| logfmt --strict", "| logfmt --keep-empty", "| logfmt --strict --keep-empty",
                  "| logfmt status, msg, n, took, size", '| logfmt code="status", app="app"']
OTHER_PARSERS = [
    "| unpack", "| unpack | logfmt", "| decolorize", '| pattern "<method> <path> <status>"', '| pattern "<_>status=<status> <_>"',
    '| pattern "[<level>] <msg>"', "| regexp `(?P<method>[A-Z]+)\\s+(?P<path>/\\S*)`", "| regexp `(?P<status>\\d{3})(?P<env>,)?`",
    "| json | logfmt", "| json | line_format `{{._entry}}` | logfmt msg", "| json | drop status | json",
]
TEXT_FILTERS = [
    '| status="200"', '| status!="200"', '| status=~"5.."', '| status!~"2.*"', '| msg=""', '| msg!=""', '| msg=~".*"', '| msg=~".+"',
    '| msg=~"(?i)CACHE.*"', '| path=~"/users|/cart"', '| trace="t1"', '| trace!=""', '| env="prod"', '| env_extracted!=""', '| user_id="1"',
    '| detected_level="error"', '| detected_level=~"warn|unknown"', '| method="GET" or trace="t2"', '| __error__=""', '| __error__!=""',
]
TYPED_FILTERS = [
    "| status >= 500", "| status == 200", "| status != 200", "| n < 10.5", "| shard > 2", "| took > 50ms", "| took <= 1.5s", "| size >= 2KB",
    "| size < 1MiB", '| addr = ip("10.0.0.0/16")', '| addr != ip("10.0.0.7")', '| status < 300 and method="GET"', "| status > 499, n > 0",
    '| (status == 404 or took > 1s) and msg!="done"', "| status == 404 or status == 200 and n > 50",
]
TEMPLATES = [
    "{{.method}} {{.status}}", "{{.missing}}", "{{__line__}}!", "{{.msg | upper}}", "{{.msg | trunc 3}}", '{{.msg | default "none"}}',
    '{{.path | replace "/" "_"}}', '{{if eq .status "200"}}good{{else}}bad{{end}}', '{{printf "%5s|%q" .status .method}}',
    "{{add .status 1}}", "{{mulf .n 2}}", "{{__timestamp__ | unixEpoch}}", "{{.msg | b64enc}}", "{{__line__ | trim | len}}",
    '{{regexReplaceAll "[0-9]+" .path "N"}}', "{{.took | duration}}", "{{.size | bytes}}", "{{.msg | urlencode}}", "{{.msg | title}}",
    "{{alignLeft 4 .msg}}", '{{contains "GET" __line__}}', "{{.trace}}/{{.env}}", "{{.path | upper}}", "{{.msg | lower}}",
]
LABEL_STAGES = [
    "| label_format code=status", "| label_format env=status", "| label_format zone=missing", "| label_format trace=msg, place=zone",
    '| label_format env=""', "| drop status", "| drop env, trace", '| drop status="200", msg=~"c.*"', "| drop __error__, __error_details__",
    "| drop __error__", "| keep status", "| keep app, trace, n", '| keep env="prod", status=~"2.."',
]
UNWRAPS = ["n", "n", "status", "shard", "duration(took)", "duration_seconds(took)", "bytes(size)"]
COUNTS = ["count_over_time", "count_over_time", "rate", "bytes_over_time", "bytes_rate"]
GROUPED_FUNCTIONS = [f"{name}_over_time" for name in ("avg", "min", "max", "first", "last", "stddev", "stdvar", "quantile")]
AGGREGATIONS = ["sum", "sum", "avg", "min", "max", "count", "stddev", "stdvar"]
GROUPINGS = ["by (app)", "by (env, zone)", "by (status)", "by (method, status)", "by (trace)", "by (missing)", "by (detected_level)",
             "by (service_name)", "by (__tenant_id__)", "by ()", "without (n, took, size, addr, path)", "without ()"]
ARITHMETIC = ["+", "-", "*", "/", "%", "^"]
COMPARISONS = [f"{operator}{suffix}" for operator in ("==", "!=", "<", "<=", ">", ">=") for suffix in ("", " bool")]
SET_OPERATORS = ["and", "or", "unless"]
# The last four arguments of `label_replace`. Most of them give several series the same labels.
REPLACEMENTS = ['"status", "${1}xx", "status", "(.).."', '"status", "", "status", "2.*"', '"env", "all", "missing", ""',
                '"class", "$1-$2", "status", "(.)(.*)"', '"status", "$name", "env", "(?P<name>p).*"', '"status", "x", "status", "0"']


@dataclass(frozen=True)
class Case:
    """A GET request. `route` follows `/loki/api/v1/`, and `tenants` has the names `a` and `b`."""

    route: str
    query: str
    params: dict[str, int | str] = field(default_factory=dict)
    tenants: tuple[str, ...] = ("a",)
    categorizes_labels: bool = False

    def __str__(self) -> str:
        params = " ".join(f"{name}={value}" for name, value in self.params.items())
        return f"{self.query}  ({'|'.join(self.tenants)} {self.route} {params}{' categorized' * self.categorizes_labels})"


class CaseGenerator:
    def __init__(self, seed: int, start_seconds: int) -> None:
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.start_seconds = start_seconds

    def one_of(self, *generators: Callable[[], str]) -> str:
        return self.pick(generators)()

    def sometimes(self, probability: float, text: str) -> str:
        return f" {text}" if self.random.random() < probability else ""

    def regular_source(self) -> str:
        """Returns a selector and a parser that reads all its lines."""
        return self.pick([f"{self.pick(JSON_SELECTORS)} | json", f"{self.pick(LOGFMT_SELECTORS)} | logfmt"])

    def odd_source(self) -> str:
        selector, parsers = self.pick([
            ('{app="odd-json"}', JSON_PARSERS),
            ('{app="odd-logfmt"}', LOGFMT_PARSERS),
            (self.pick(MIXED_SELECTORS), OTHER_PARSERS),
            (self.pick(MIXED_SELECTORS), JSON_PARSERS + LOGFMT_PARSERS),
        ])
        return f"{selector}{self.sometimes(0.2, self.pick(LINE_FILTERS))} {self.pick(parsers)}"

    def unparsed_source(self) -> str:
        return self.pick([*MIXED_SELECTORS, *(self.any_selector() for _ in range(4))]) + self.sometimes(0.8, self.pick(LINE_FILTERS))

    def stage(self) -> str:
        return self.pick([
            self.pick(LINE_FILTERS),
            self.pick(TEXT_FILTERS),
            self.pick(TYPED_FILTERS),
            self.pick(LABEL_STAGES),
            f"| line_format `{self.pick(TEMPLATES)}`",
            f"| label_format {self.pick(['made', 'msg', 'env'])}=`{self.pick(TEMPLATES)}`",
        ])

    def pipeline(self) -> str:
        query = self.one_of(self.regular_source, self.odd_source, self.odd_source, self.unparsed_source)
        for _ in range(self.pick([0, 1, 1, 2])):
            stage = self.stage()
            # After `drop a`, `!= "x"` would belong to that label.
            is_ambiguous = stage.startswith("!") and query.rpartition("| ")[2].startswith(("drop", "keep"))
            if not is_ambiguous:
                query += f" {stage}"
        return query

    def window(self) -> str:
        return f"[{self.pick(['20s', '1m', '2m30s', '10m'])}]" + self.sometimes(0.2, f"offset {self.pick(['45s', '2m', '-30s'])}")

    def without_errors(self) -> str:
        return self.sometimes(0.8, '| __error__=""')

    def count(self) -> str:
        return f"{self.pick(COUNTS)}({self.pipeline()}{self.without_errors()} {self.window()})"

    def unwrapped(self) -> str:
        source = self.one_of(self.regular_source, self.regular_source, self.odd_source) + self.sometimes(0.3, self.pick(TEXT_FILTERS))
        samples = f"{source} | unwrap {self.pick(UNWRAPS)}{self.without_errors()} {self.window()}"
        function = self.pick([*GROUPED_FUNCTIONS, "sum_over_time", "sum_over_time", "rate", "rate_counter"])
        if function == "quantile_over_time":
            samples = f"{self.pick([0, 0.5, 0.9, 1])}, {samples}"
        grouping = self.sometimes(0.8, self.pick(GROUPINGS)) if function in GROUPED_FUNCTIONS else ""
        return f"{function}({samples}){grouping}"

    def absent(self) -> str:
        return f"absent_over_time({self.unparsed_source()} {self.window()})"

    def aggregation(self) -> str:
        inner = self.one_of(self.count, self.count, self.unwrapped, self.exact)
        return f"{self.pick(AGGREGATIONS)}{self.sometimes(0.8, self.pick(GROUPINGS))} ({inner})"

    def exact(self, labels: str = "") -> str:
        """Returns an expression without rounding errors, which comparisons would amplify."""
        labels = labels or self.pick(["status", "env", "env, status"])
        return self.pick([
            f"sum by ({labels}) (count_over_time({self.regular_source()} {self.window()}))",
            f"sum by ({labels}) (sum_over_time({self.regular_source()} | unwrap n {self.window()}))",
            f"max_over_time({self.regular_source()} | unwrap n {self.window()}) by ({labels})",
        ])

    def any_selector(self) -> str:
        """Returns a selector with any operators. Both servers must refuse it if all its matchers accept the empty value."""
        def matcher() -> str:
            operator = self.pick(["=", "!=", "=~", "!~"])
            values = ["", "prod", "eu", *([".*", ".+", "prod|", "e.*|us"] if "~" in operator else [])]
            return f'{self.pick(["env", "zone", "absent"])}{operator}"{self.pick(values)}"'
        return "{" + ", ".join(matcher() for _ in range(self.random.randint(1, 2))) + "}"

    def selection(self) -> str:
        inner = self.one_of(self.exact, self.replaced)
        return self.pick([
            f"{self.pick(['topk', 'bottomk'])}{self.sometimes(0.3, 'by (env)')} ({self.pick([1, 2, 50])}, {inner})",
            f"{self.pick(['sort', 'sort_desc'])}({inner})",
        ])

    def operation(self) -> str:
        operator = self.pick(ARITHMETIC + COMPARISONS)
        number = self.pick([0, 1, 2, -1.5])
        many = self.exact("env, status")
        one = self.exact("env")
        return self.pick([
            f"{many} {operator} {number}",
            f"{number} {operator} {many}",
            f"{many} {operator} {self.exact('env, status')}",
            f"{one} {operator} {self.pick(['on (env)', 'ignoring (status)'])} {self.exact()}",
            f"{many} {operator} on (env) group_left {self.pick(['()', '(app)'])} {self.exact('env, app')}",
            f"{one} {operator} ignoring (status) group_right () {many}",
            f"{many} {self.pick(SET_OPERATORS)} {self.pick(['', 'on (env)', 'on ()', 'ignoring (env)'])} {self.exact()}",
            f"sum({one}) {self.pick([operator, 'or'])} vector({abs(number)})",
            # Without parentheses, so that precedence decides.
            f"{one} {self.pick(ARITHMETIC[:5])} 2 {self.pick(ARITHMETIC)} 3 {self.pick(ARITHMETIC[:4])} 4",
        ])

    def replaced(self) -> str:
        return f"label_replace({self.exact('env, status')}, {self.pick(REPLACEMENTS)})"

    def replacement(self) -> str:
        replaced = self.replaced()
        folded = f"{self.pick(AGGREGATIONS)} {self.pick(['by (status)', 'by (env)', 'without (env)', ''])}"
        operator = self.pick(["+", "/", ">", *SET_OPERATORS])
        return self.pick([
            replaced,
            f"{folded} ({replaced})",
            f"{folded} ({replaced})",
            f"{folded} (label_replace({replaced}, {self.pick(REPLACEMENTS)}))",
            f"{folded} ({replaced} {self.pick(['* 2', '> 1', '> bool 1'])})",
            f"{folded} ({replaced} {operator} {self.replaced()})",
            f"{folded} ({replaced} {self.pick(SET_OPERATORS)} on (env) {self.exact('env')})",
            f"{folded} ({replaced} / on (env) group_left () {self.exact('env')})",
        ])

    def time(self, seconds: int) -> int:
        return (self.start_seconds + seconds) * SECOND

    def log_case(self) -> Case:
        first, last = self.pick([(0, SPAN_SECONDS), (0, SPAN_SECONDS), (100, 300)])
        params: dict[str, int | str] = {"start": self.time(first), "end": self.time(last)}
        params |= {"direction": self.pick(["forward", "backward"]), "limit": self.pick([1, 7, 1000, 1000])}
        return Case("query_range", self.pipeline(), params, categorizes_labels=self.random.random() < 0.3)

    def metric_case(self) -> Case:
        generators = [self.count, self.unwrapped, self.aggregation, self.aggregation, self.operation, self.replacement]
        query = self.one_of(*generators, *generators, self.selection, self.absent)
        if self.random.random() < 0.5:
            return Case("query", query, {"time": self.time(self.random.randrange(60, SPAN_SECONDS, 5))})
        first = self.pick([0, 120, 127])
        return Case("query_range", query, {"start": self.time(first), "end": self.time(first + 480), "step": self.pick([30, 60, 120])})

    def index_case(self) -> Case:
        """The range has all lines, because Loki's index knows only the times of whole chunks."""
        params: dict[str, int | str] = {"start": self.time(0), "end": self.time(SPAN_SECONDS + 60)}
        selector = self.pick(MIXED_SELECTORS + JSON_SELECTORS)
        name = self.pick(["app", "zone", "service_name", "trace", "missing", "__tenant_id__"])
        volume = self.pick([{}, {"targetLabels": "app"}, {"targetLabels": "env,zone"}, {"aggregateBy": "labels"}])
        return self.pick([
            Case("labels", self.pick(["", selector]), params),
            Case(f"label/{name}/values", self.pick(["", selector]), params),
            Case("series", selector, params),
            Case("index/volume", selector, params | volume),
        ])

    def case(self) -> Case:
        generate = self.random.choices([self.log_case, self.metric_case, self.index_case], [7, 12, 1])[0]
        return replace(generate(), tenants=self.pick([("a",), ("a",), ("a", "b")]))
