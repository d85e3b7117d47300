"""The known differences between Loki and Ouro. docs/reference/query-languages.md has each of them under its name.

No rule excuses a whole answer. Each takes its one difference out of the request or the answers, and the rest must agree.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, replace

from tests.real.queries.loki_comparison.answers import Answer, Entry, LabelPairs, Point
from tests.real.queries.loki_comparison.cases import Case
from tests.real.queries.loki_comparison.lines import SECOND

CaseRule = Callable[[Case], Case]
AnswerRule = Callable[[Case, Answer], Answer]

# These patterns know only the queries that `cases` generates.
SELECTOR = r"(?<![{$])\{[a-z_]+[=!][^{}]*\}"
END_OF_STAGES = r"(?= \| unwrap )|(?= \[\d)|$"
PIPELINE = rf"({SELECTOR})(.*?)(?:{END_OF_STAGES})"
LOGFMT_PARAMETERS = r'\| logfmt (\w+(?:="\w+")?(?:, \w+(?:="\w+")?)*)'
JSON_WITH_PARAMETERS = r"\| json \w"
SIMPLE_LABEL_FILTER = r'\| ([a-z]\w*(?: (?:[<>]=?|[=!]=) [\w.]+|(?:=~?|![=~])"[^"]*"))(?= [|!]|$)'
GROUPED = r"(?:sum by \([^)]*\) \(\w+\([^()]*\)\)|max_over_time\([^()]*\) by \([^)]*\))"
OPERAND = rf'(?:label_replace\({GROUPED}(?:, "[^"]*"){{4}}\)|{GROUPED})'
ONE_TO_ONE_JOIN = rf"({OPERAND}) ([-+*/%^<>=!]+(?: bool)?(?: (?:on|ignoring) \(\w+\))?) ({OPERAND})"
TENANT_LABEL = "__tenant_id__"
# The labels that parsers and formats can make empty.
EMPTY_LABELS = ["status", "msg", "n", "took", "size", "user", "user_id", "method", "path", "level", "_entry", "made", "env",
                "env_extracted", "app_extracted"]


@dataclass(frozen=True)
class KnownDifference:
    name: str
    reason: str
    # Changes the request for both servers, so that it avoids the difference.
    avoid: CaseRule | None = None
    # Changes Loki's request, so that Loki computes what Ouro does.
    reword: CaseRule | None = None
    # Removes the difference from an answer of either server.
    mask: AnswerRule | None = None


def is_log_query(case: Case) -> bool:
    return "direction" in case.params


def rewrite(pattern: str, replacement: str | Callable[[re.Match[str]], str]) -> CaseRule:
    return lambda case: replace(case, query=re.sub(pattern, replacement, case.query)) if case.route.startswith("query") else case


def skip_lines(stage: str, line: str) -> CaseRule:
    """Filters some lines out of the pipelines that have some stage. Both are regular expressions."""
    return rewrite(PIPELINE, lambda found: f"{found[1]} !~ `{line}`{found[2]}" if re.search(stage, found[2]) else found[0])


def change_labels(answer: Answer, change: Callable[[str, str], str | None]) -> Answer:
    """`change` gets the name and the value of a label, and returns its new value, or None to remove it."""
    def changed(labels: LabelPairs) -> LabelPairs:
        values = [(name, change(name.rpartition(".")[2], value)) for name, value in labels]
        return tuple((name, value) for name, value in values if value is not None)

    entries = [entry._replace(labels=changed(entry.labels)) for entry in answer.entries]
    return replace(answer, entries=entries, points=[point._replace(labels=changed(point.labels)) for point in answer.points])


def drop_unused_level(case: Case) -> Case:
    if case.categorizes_labels or re.search(r'detected_level(?!")', case.query):
        return case
    return rewrite(PIPELINE, r"\g<0> | drop detected_level")(case)


def keep_tenant_label(case: Case) -> Case:
    if len(case.tenants) == 1:
        return case
    if case.route == f"label/{TENANT_LABEL}/values":
        return replace(case, query="")
    case = rewrite(r"\| keep ", rf"\g<0>{TENANT_LABEL}, ")(case)
    range_grouping = r"(\](?: offset \S+)?\) by \()(\)?)"
    return rewrite(range_grouping, lambda found: f"{found[1]}{TENANT_LABEL}{found[2] or ', '}")(case)


def mask_listed_tenant(case: Case, answer: Answer) -> Answer:
    if case.route == f"label/{TENANT_LABEL}/values" and len(case.tenants) == 1:
        return replace(answer, names=[])
    if case.params.get("aggregateBy") == "labels":
        return replace(answer, points=[point for point in answer.points if point.labels != ((TENANT_LABEL, ""),)])
    return answer


def drop_missing_parameters(found: re.Match[str]) -> str:
    names = [parameter.partition("=")[0] for parameter in found[1].split(", ")]
    # A line filter may follow, which must not be read as a part of `drop`.
    return found[0] + " | drop " + ", ".join(f'{name}="", {name}_extracted=""' for name in names) + ' |= ""'


def avoid_empty_series_labels(case: Case) -> Case:
    if is_log_query(case):
        return case
    case = rewrite(" --keep-empty", "")(case)
    return rewrite(PIPELINE, r"\g<0> | drop " + ", ".join(f'{name}=""' for name in EMPTY_LABELS))(case)


def mask_empty_labels(case: Case, answer: Answer) -> Answer:
    """With one tenant, the servers agree on the empty fields of parsers."""
    formatted = re.findall(r"label_format (\w+)=", case.query)

    def mask(name: str, value: str) -> str | None:
        # Loki returns only one of two formatted lines that differ by an empty label.
        may_differ = len(case.tenants) > 1 or "line_format" in case.query or name in formatted or name.endswith("_extracted")
        return None if may_differ and not value else value

    return change_labels(answer, mask) if is_log_query(case) else answer


def mask_json_details(case: Case, answer: Answer) -> Answer:
    def mask(name: str, value: str) -> str | None:
        if name != "__error_details__" or not value.startswith(("Value ", "Malformed JSON", "Unknown value type")):
            return value
        # A second error without details leaves those of the first one only in Loki.
        return None if case.query.count("| json") > 1 else "invalid JSON"

    return change_labels(answer, mask)


def delay_label_filters(pipeline: re.Match[str]) -> str:
    """Doubles the filters after a stage that changes labels or tests errors, so that they are not simple."""
    stage = re.search(r"\| (label_format|drop|keep|__error__)", pipeline[0])
    if not stage:
        return pipeline[0]
    return pipeline[0][:stage.start()] + re.sub(SIMPLE_LABEL_FILTER, r"| \1 or \1", pipeline[0][stage.start():])


def mask_join_status(case: Case, answer: Answer) -> Answer:
    is_join_error = answer.status == 500 and answer.error.startswith(("found duplicate series", "multiple matches for labels"))
    return replace(answer, status=422) if is_join_error else answer


def lift_limit_of_formatted(case: Case) -> Case:
    if not is_log_query(case) or not re.search("line_format|unpack", case.query):
        return case
    return replace(case, params=case.params | {"limit": 1000})


def mask_formatted_duplicates(case: Case, answer: Answer) -> Answer:
    return replace(answer, entries=list(set(answer.entries))) if re.search("line_format|unpack", case.query) else answer


def mask_lines_at_limit(case: Case, answer: Answer) -> Answer:
    if len(answer.entries) != case.params.get("limit"):
        return answer
    times = [entry.time for entry in answer.entries]
    last = max(times) if case.params["direction"] == "forward" else min(times)
    return replace(answer, entries=[Entry(last, "", ()) if entry.time == last else entry for entry in answer.entries])


def mask_last_selected(case: Case, answer: Answer) -> Answer:
    """Removes the labels of the worst points of each group that `topk` or `bottomk` has filled."""
    selection = re.match(r"(topk|bottomk)(?: by \((\w+)\))? \((\d+),", case.query)
    if not selection:
        return answer

    groups: dict[tuple[float, str | None], list[Point]] = {}
    for point in answer.points:
        groups.setdefault((point.time, dict(point.labels).get(selection[2])), []).append(point)

    points = []
    for group in groups.values():
        values = [point.value for point in group]
        worst = min(values) if selection[1] == "topk" else max(values)
        is_full = len(group) == int(selection[3])
        points += [point._replace(labels=()) if is_full and point.value == worst else point for point in group]
    return replace(answer, points=points)


def count_volume_from_lines(case: Case) -> Case:
    if "targetLabels" not in case.params:
        return case
    names = str(case.params["targetLabels"]).split(",")
    has_names = "".join(f', {name}!=""' for name in names)
    seconds = (int(case.params["end"]) - int(case.params["start"])) // SECOND
    query = f"sum by ({', '.join(names)}) (bytes_over_time({case.query[:-1]}{has_names}}} [{seconds}s]))"
    return replace(case, route="query", query=query, params={"time": case.params["end"]})


def mask_other_volumes(case: Case, answer: Answer) -> Answer:
    if case.route != "index/volume" or "targetLabels" in case.params:
        return answer
    return replace(answer, points=[point._replace(value=0) for point in answer.points])


KNOWN_DIFFERENCES = [
    # Deliberate choices.
    KnownDifference(
        "Joins with an empty side",
        "Loki refuses duplicates on the right side even while the left one is empty. Ouro follows PromQL.",
        # This comes first, because other rules add parentheses to the operands.
        avoid=rewrite(ONE_TO_ONE_JOIN, r"\1 \2 (\3 and on () \1)"),
    ),
    KnownDifference(
        "Levels",
        "Loki splits an ungrouped count by detected_level. Ouro detects levels only where they are used.",
        reword=drop_unused_level,
    ),
    KnownDifference(
        "Tenant label",
        "Loki adds the tenant after `keep` and the grouping of a range aggregation, so they cannot remove it.",
        avoid=keep_tenant_label,
        mask=mask_listed_tenant,
    ),
    KnownDifference(
        "Missing logfmt parameters",
        "Loki makes them empty, which fails every comparison with a number. Ouro leaves them out, like a plain `logfmt`.",
        # Loki also empties what an earlier parser has found.
        avoid=rewrite(r"(?<=\| line_format `{{._entry}}`)(?= \| logfmt msg)", ' |= "msg="'),
        reword=rewrite(LOGFMT_PARAMETERS, drop_missing_parameters),
    ),
    KnownDifference(
        "Repeated logfmt keys",
        "With parameters, Loki takes the last value. Ouro always takes the first, as Loki does without parameters.",
        avoid=skip_lines(LOGFMT_PARAMETERS, r"status=\d+ status="),
    ),
    KnownDifference(
        "Equals signs in logfmt",
        "Loki skips an unquoted value with `=`. Ouro reads URLs and base64.",
        avoid=skip_lines(r"\| logfmt(?! --strict)", r"\?q=|YWJj=="),
    ),
    KnownDifference(
        "Invalid JSON values",
        "Loki returns a number that may be cut off or is malformed, and nothing for a string with an invalid escape.",
        avoid=skip_lines(r"\| (json|unpack)", r'^\{.*(:50$|:1\.2\.3|\\q)'),
    ),
    KnownDifference(
        "Paths after a JSON error",
        "Ouro stops at the first error. Loki finds some paths behind it.",
        avoid=skip_lines(JSON_WITH_PARAMETERS, '"no comma"'),
    ),
    KnownDifference(
        "JSON error details",
        "Both fail on the same lines, but can name different causes.",
        mask=mask_json_details,
    ),
    KnownDifference(
        "Empty labels",
        "An empty label is an absent one. Ouro has none in series, and the servers return different ones with lines.",
        avoid=avoid_empty_series_labels,
        mask=mask_empty_labels,
    ),
    KnownDifference(
        "Empty fields",
        "In Loki, an empty field removes the label that it replaces. Ouro keeps the value, as both do for a missing JSON path.",
        # A simple filter would meet "Early label filters".
        avoid=rewrite(r"\| regexp `[^`]*<env>", r'| env_extracted="" or env_extracted="" \g<0>'),
    ),
    KnownDifference(
        "Cutting text",
        "Loki's `trunc` counts bytes, and can cut a character in two. Ouro counts characters.",
        avoid=skip_lines("trunc", "日本語"),
    ),
    KnownDifference(
        "Ambiguous joins",
        "They are the query's fault, so Ouro answers 422 instead of 500.",
        mask=mask_join_status,
    ),
    KnownDifference(
        "Volume",
        "Loki estimates sizes from whole chunks, with structured metadata. Ouro counts the bytes of lines.",
        reword=count_volume_from_lines,
        mask=mask_other_volumes,
    ),

    # Faults of Loki.
    KnownDifference(
        "JSON after white space",
        "Loki's `unpack`, and its `json` with parameters, refuse it.",
        avoid=skip_lines(rf"{JSON_WITH_PARAMETERS}|\| unpack", r"^\s+\{"),
    ),
    KnownDifference(
        "Dropped fields",
        "In Loki, a second parser does not extract a field again after `drop`.",
        avoid=rewrite(r"\| json \| drop status \| json", "| json"),
    ),
    KnownDifference(
        "Unused line formats",
        "Loki skips a `line_format` in a count unless a line filter or parser follows, although label stages can see its effects.",
        reword=rewrite(r"\| line_format `[^`]*`(?= \|)", r'\g<0> != "no line has this"'),
    ),
    KnownDifference(
        "Formatted duplicates",
        "Loki drops one of two lines with the same time if a stage has made them equal.",
        avoid=lift_limit_of_formatted,
        mask=mask_formatted_duplicates,
    ),
    KnownDifference(
        "Early label filters",
        "Loki also runs a simple label filter within the parser, ahead of the stages between them.",
        reword=rewrite(PIPELINE, delay_label_filters),
    ),
    KnownDifference(
        "Alternatives in label filters",
        "Loki searches for literal alternatives within the value, although the expression must match all of it.",
        reword=rewrite(r'\| (\w+)=~"([\w/]+)\|([\w/]+)"', r'| \1="\2" or \1="\3"'),
    ),
    KnownDifference(
        "Line breaks",
        "In Loki, the line filter `.+` also matches a line of only line breaks.",
        avoid=skip_lines(r'\|~ "\.\+"', r"\A\n+\z"),
    ),

    # LogQL defines no order for these.
    KnownDifference(
        "Equal times",
        "A limit can end within lines of the same time.",
        mask=mask_lines_at_limit,
    ),
    KnownDifference(
        "Equal values",
        "`topk` and `bottomk` can select either of two series with the same value.",
        mask=mask_last_selected,
    ),
]
