// Builds and edits log queries as matchers and stages. Only the server takes a text apart: see `outline.ts`.

import type { LogOutline, MatcherOutline, QueryOutline, StageOutline } from "../api/types";
import { isClassifiedField, isInEveryLine } from "./classified";
import { SERVICE_LABEL, TENANT_LABEL } from "./line";

/** Where a field comes from. `pipeline` fields need no further stage: metadata, and what the query has parsed. */
export type FieldSource = "label" | "pipeline" | "anywhere";

export interface Field {
  name: string;
  value: string;
  source: FieldSource;
}

export type LogQuery = LogOutline;
export type QueryPart = MatcherOutline | StageOutline;

const CLASSIFY_STAGE: StageOutline = { text: "| classify", kind: "classify", ends_with_name: true };
const EXTRACT_STAGE: StageOutline = { text: "| extract_fields", kind: "extract_fields" };
/** Without parentheses, a negation of such a field would be that stage and a line filter. */
const NEGATED_STAGE_NAME = /^(?:json|logfmt|unpack|decolorize|classify|extract_fields)!/i;
export const IGNORE_ERRORS = " | drop __error__, __error_details__";
const MAX_KNOWN_OUTLINES = 2000;

/** By the text of the query, the oldest first. */
export const knownOutlines = new Map<string, QueryOutline>();

export function rememberOutline(text: string, outline: QueryOutline): void {
  knownOutlines.delete(text);
  knownOutlines.set(text, outline);
  if (knownOutlines.size > MAX_KNOWN_OUTLINES) knownOutlines.delete(knownOutlines.keys().next().value!);
}

/** Writes a string literal of LogQL or PromQL. */
export const quote = (text: string) => JSON.stringify(text);

export const escapeRegex = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

/** A regular expression must not match the empty value. */
export const newMatcher = (name: string, operator: "=" | "!=" | "=~", value: string): MatcherOutline => ({
  text: name + operator + quote(value),
  name,
  operator,
  value,
  selects_streams: operator === "!=" ? value === "" : value !== "",
});

/** A selector needs a matcher that rejects the empty value. This one selects all streams with the label. */
export const anyValueMatcher = (label: string) => newMatcher(label, "=~", ".+");

export function labelFilter(field: string, operator: MatcherOutline["operator"], value: string): StageOutline {
  const comparison = field + operator + quote(value);
  return {
    text: NEGATED_STAGE_NAME.test(comparison) ? `| (${comparison})` : `| ${comparison}`,
    kind: "label_filter",
    is_filter: true,
    can_fail: true,
    uses_classified: isClassifiedField(field),
    field,
    value,
  };
}

/** `| classify != "a"` is refused as ambiguous, so such a line filter moves before the stage. */
function unambiguous(stages: StageOutline[]): StageOutline[] {
  const at = stages.findIndex(
    ({ operator }, index) => (operator === "!=" || operator === "!~") && stages[index - 1]?.ends_with_name,
  );
  return at < 0 ? stages : unambiguous(stages.toSpliced(at - 1, 2, stages[at], stages[at - 1]));
}

export const textsOf = (parts: QueryPart[]) => parts.map((part) => part.text);

/** Also remembers the outline of the text, so that opening it needs no request. */
export function joinQuery(query: LogQuery): string {
  const stages = unambiguous(query.stages);
  const text = [`{${textsOf(query.matchers).join(", ")}}`, ...textsOf(stages)].join(" ");
  rememberOutline(text, { is_metric: false, log_queries: [{ ...query, stages }] });
  return text;
}

export const selectorOf = (query: LogQuery) => joinQuery({ ...query, stages: [] });

export const withStage = (query: LogQuery, stage: StageOutline): LogQuery =>
  textsOf(query.stages).includes(stage.text) ? query : { ...query, stages: [...query.stages, stage] };

export const hasClassify = (query: LogQuery) => query.stages.some((stage) => stage.kind === "classify");

/** Classifies as late as possible, but before `line_format`, so that lines have the level that they have on Home. */
export function withClassify(query: LogQuery): LogQuery {
  const { stages } = query;
  if (hasClassify(query)) return query;
  const at = stages.findIndex((stage) => stage.kind === "line_format");
  return { ...query, stages: stages.toSpliced(at < 0 ? stages.length : at, 0, CLASSIFY_STAGE) };
}

/** Whether the selector takes only streams with this label. */
export const selectsLabel = ({ matchers }: LogQuery, name: string) =>
  name === TENANT_LABEL || matchers.some((matcher) => matcher.name === name && matcher.selects_streams);

/** Adds the stages that make a field a label, wherever a line has it. */
export function withField(query: LogQuery, name: string): LogQuery {
  if (selectsLabel(query, name)) return query;
  const classified = isClassifiedField(name) ? withClassify(query) : query;
  const lastChange = classified.stages.findLast((stage) => !stage.is_filter && stage.kind !== "classify");
  if (isInEveryLine(name) || lastChange?.kind === "extract_fields") return classified;
  return { ...classified, stages: [...classified.stages, EXTRACT_STAGE] };
}

const withoutParts = <Part extends QueryPart>(parts: Part[], ...removed: QueryPart[]) =>
  parts.filter((part) => !textsOf(removed).includes(part.text));

/** Selects all streams with `label` if no matcher selects any. */
const validSelector = (matchers: MatcherOutline[], label: string) =>
  matchers.some((matcher) => matcher.selects_streams) ? matchers : [anyValueMatcher(label), ...matchers];

/** Keeps (`=`) or drops (`!=`) the lines with a value. Replaces the opposite filter. */
export function withFilter(query: LogQuery, { name, value, source }: Field, operator: "=" | "!="): LogQuery {
  const opposite = operator === "=" ? "!=" : "=";
  if (source !== "label") {
    const rest = { ...query, stages: withoutParts(query.stages, labelFilter(name, opposite, value)) };
    return withStage(source === "anywhere" ? withField(rest, name) : rest, labelFilter(name, operator, value));
  }

  const added = newMatcher(name, operator, value);
  let kept = withoutParts(query.matchers, added, newMatcher(name, opposite, value));
  if (operator === "=") kept = withoutParts(kept, anyValueMatcher(name));
  return { ...query, matchers: validSelector([...kept, added], name) };
}

/** The matchers and stages that narrow a query down. */
export const filtersOf = ({ matchers, stages }: LogQuery) => [
  ...matchers.filter(({ operator, value }) => operator !== "=~" || value !== ".+"),
  ...stages.filter((stage) => stage.is_filter),
];

/** Removes one of `filtersOf`. The selector stays valid. */
export function withoutFilter(query: LogQuery, filter: QueryPart): LogQuery {
  if ("name" in filter) {
    const matchers = withoutParts(query.matchers, filter);
    // Otherwise the last matcher that is removed would leave only the streams with its label.
    const wasOnlyService = filter.name === SERVICE_LABEL && !selectsLabel({ ...query, matchers }, SERVICE_LABEL);
    if (wasOnlyService && filter.selects_streams) matchers.unshift(anyValueMatcher(SERVICE_LABEL));
    return { ...query, matchers: validSelector(matchers, filter.name) };
  }
  let stages = withoutParts(query.stages, filter);
  if (filter.kind === "label_filter" && stages.at(-1)?.kind === "extract_fields") stages = stages.slice(0, -1);
  const isLastUse = filter.uses_classified && !stages.some((stage) => stage.uses_classified);
  return { ...query, stages: isLastUse ? withoutParts(stages, CLASSIFY_STAGE) : stages };
}

/** Selects all lines of a stream, parsed and formatted as by `query`. */
export const streamQuery = (query: LogQuery, labels: Record<string, string>): LogQuery => ({
  matchers: Object.entries(labels).map(([name, value]) => newMatcher(name, "=", value)),
  stages: query.stages.filter((stage) => !stage.is_filter),
});

export const durationOf = (seconds: number) =>
  Number.isInteger(seconds) ? `${seconds}s` : `${Math.max(1, Math.round(seconds * 1000))}ms`;

/** A window includes its end and not its start. The offset makes it agree with a range of lines, which is opposite. */
export const windowOf = (seconds: number) => `[${durationOf(seconds)}] offset 1ns`;

/** Keeps the lines whose field has one of `values`. */
export const withAnyOf = (query: LogQuery, name: string, values: string[]) =>
  withStage(query, labelFilter(name, "=~", values.map(escapeRegex).join("|")));

/** Lines that a parser rejects count too, because the list shows them. */
export function countedLines(query: LogQuery): string {
  return joinQuery(query) + (query.stages.some((stage) => stage.can_fail) ? IGNORE_ERRORS : "");
}

/** The page replaces it with the step of a chart, or with the range of a table: see `autoWindow.ts`. */
export const AUTO_WINDOW = "[$__auto]";

/** Counts the lines in each `AUTO_WINDOW`. */
export function countQuery(query: LogQuery, by = ""): string {
  return `sum${by && ` by (${by}) `}(count_over_time(${countedLines(query)} ${AUTO_WINDOW}))`;
}

/** Returns the value of a string literal, or "" if `token` is none. */
export function unquote(token: string): string {
  if (token.startsWith("`")) return token.slice(1, -1);
  try {
    return token.startsWith('"') ? (JSON.parse(token) as string) : "";
  } catch {
    return "";
  }
}
