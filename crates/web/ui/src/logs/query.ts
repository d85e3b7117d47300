// Splits a log query into matchers and stages, and adds filters to it. The server decides whether it is valid.

import { CLASSIFY_STAGE, usesClassifiedField } from "./classified";

export type LineParser = "json" | "logfmt" | "classify";

/** Where a field comes from. `pipeline` fields need no further parser: metadata, and what the query has parsed. */
export type FieldSource = "label" | "pipeline" | LineParser;

export interface Field {
  name: string;
  value: string;
  source: FieldSource;
}

export interface LogQuery {
  matchers: string[];
  stages: string[];
}

const TOKEN = /"(?:[^"\\]|\\.)*"|`[^`]*`|#.*|\|[=~>]?|![=~>]|\w+|\s+|[^]/g;
/** A stage that ends like this expects an operator, so a following `!=` does not begin a line filter. */
const OPEN_COMPARISON =
  /(?:^\|(?!\s*(?:json|logfmt|unpack|decolorize)\s*$)|[,("`]|\d\w*\s|\b(?:and|or|drop|keep)\s)\s*[a-z_]\w*\s*$/i;
const TRANSFORM =
  /^\|\s*(json|logfmt|unpack|pattern|regexp|decolorize|classify|line_format|label_format|drop|keep)\b(?!\s*[=!<>])/;
const ANY_VALUE = '=~".+"';

/** Writes a string literal of LogQL or PromQL. */
export const quote = (text: string) => JSON.stringify(text);

export const escapeRegex = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");

export const tokensOf = (text: string): string[] => text.match(TOKEN) ?? [];

/** Returns `null` for anything that does not begin with a whole selector, such as a metric query. */
export function splitQuery(text: string): LogQuery | null {
  const tokens = tokensOf(text).filter((token) => !token.startsWith("#"));
  const [open, close] = [tokens.findIndex((token) => token.trim()), tokens.indexOf("}")];
  const last = tokens.findLastIndex((token) => token.trim());
  if (tokens[open] === "(" && tokens[last] === ")") return splitQuery(tokens.slice(open + 1, last).join(""));
  if (tokens[open] !== "{" || close < 0) return null;
  const matchers = tokens.slice(open + 1, close).filter((token) => token.trim());
  return {
    matchers: group(matchers, (token) => token === ",").map((matcher) => matcher.replace(/^,/, "")),
    stages: group(tokens.slice(close + 1), beginsStage),
  };
}

/** Returns the first log query inside a metric query, without `unwrap` and what follows it. */
export function firstLogQuery(metricQuery: string): LogQuery | null {
  const tokens = tokensOf(metricQuery);
  let [text, depth, isInRange] = ["", 0, false];
  for (const token of tokens.slice(tokens.indexOf("{"))) {
    depth += Number(token === "(") - Number(token === ")");
    if (depth < 0) break;
    // The range and its offset stand before the stages or after them.
    isInRange = token === "[" || (isInRange && !/^[|!]/.test(token));
    if (!isInRange) text += token;
  }
  const query = splitQuery(text);
  const unwrap = query?.stages.findIndex((stage) => /^\|\s*unwrap\s/.test(stage)) ?? -1;
  return query && unwrap >= 0 ? { ...query, stages: query.stages.slice(0, unwrap) } : query;
}

const beginsStage = (token: string, stage: string) =>
  token.startsWith("|") || (token.startsWith("!") && !OPEN_COMPARISON.test(stage));

function group(tokens: string[], begins: (token: string, current: string) => boolean): string[] {
  const groups = [""];
  for (const token of tokens) groups.push(begins(token, groups.at(-1)!) ? token : groups.pop() + token);
  return groups.map((text) => text.trim()).filter(Boolean);
}

/** `| classify != "a"` would be a filter on a label of that name, so such a line filter moves before the stage. */
function unambiguous(stages: string[]): string[] {
  const at = stages.findIndex((stage, index) => stage === CLASSIFY_STAGE && /^![=~]/.test(stages[index + 1] ?? ""));
  return at < 0 ? stages : unambiguous(stages.toSpliced(at, 2, stages[at + 1], CLASSIFY_STAGE));
}

export const joinQuery = ({ matchers, stages }: LogQuery) =>
  [`{${matchers.join(", ")}}`, ...unambiguous(stages)].join(" ");

export const selectorOf = (query: LogQuery) => joinQuery({ ...query, stages: [] });

export const isFilterStage = (stage: string) => !TRANSFORM.test(stage);

export const changesLines = (stage: string) => /^(?:line_format|unpack)$/.test(TRANSFORM.exec(stage)?.[1] ?? "");

export const withStage = (query: LogQuery, stage: string): LogQuery =>
  query.stages.includes(stage) ? query : { ...query, stages: [...query.stages, stage] };

/** A selector needs a matcher that rejects the empty value. This one selects all streams with the label. */
export const anyValueMatcher = (label: string) => label + ANY_VALUE;

export const selectsStreams = (matcher: string) => /^\w+=~?["`](?!(\.\*)?["`]$)/.test(matcher);

/** Classifies as late as possible, but before `line_format`, so that lines have the level that they have on Home. */
export function withClassify(query: LogQuery): LogQuery {
  const { stages } = query;
  if (stages.includes(CLASSIFY_STAGE)) return query;
  const at = stages.findIndex((stage) => TRANSFORM.exec(stage)?.[1] === "line_format");
  return { ...query, stages: stages.toSpliced(at < 0 ? stages.length : at, 0, CLASSIFY_STAGE) };
}

export function withParser(query: LogQuery, source: FieldSource): LogQuery {
  if (source === "classify") return withClassify(query);
  return source === "json" || source === "logfmt" ? withStage(query, `| ${source}`) : query;
}

/** Keeps (`=`) or drops (`!=`) the lines with a value. Replaces the opposite filter. */
export function withFilter(query: LogQuery, { name, value, source }: Field, operator: "=" | "!="): LogQuery {
  const filter = name + operator + quote(value);
  const opposite = name + (operator === "=" ? "!=" : "=") + quote(value);
  if (source !== "label") {
    const stages = query.stages.filter((stage) => stage !== `| ${opposite}`);
    return withStage(withParser({ ...query, stages }, source), `| ${filter}`);
  }
  const replaced = [filter, opposite, operator === "=" && anyValueMatcher(name)];
  const matchers = [...query.matchers.filter((matcher) => !replaced.includes(matcher)), filter];
  return { ...query, matchers: matchers.some(selectsStreams) ? matchers : [anyValueMatcher(name), ...matchers] };
}

/** The matchers and stages that narrow a query down. */
export const filtersOf = ({ matchers, stages }: LogQuery) => [
  ...matchers.filter((matcher) => !matcher.endsWith(ANY_VALUE)),
  ...stages.filter(isFilterStage),
];

/** Removes one of `filtersOf`. The selector stays valid. */
export function withoutFilter(query: LogQuery, filter: string): LogQuery {
  const isKept = (part: string) => part !== filter;
  const [matchers, label] = [query.matchers.filter(isKept), /^\w+/.exec(filter)?.[0]];
  if (label && !matchers.some(selectsStreams)) matchers.unshift(anyValueMatcher(label));
  const stages = query.stages.filter(isKept);
  const isLastUse = usesClassifiedField(filter) && !stages.some(usesClassifiedField);
  return { matchers, stages: isLastUse ? stages.filter((stage) => stage !== CLASSIFY_STAGE) : stages };
}

/** Selects all lines of a stream, parsed and formatted as by `query`. */
export const streamQuery = (query: LogQuery, labels: Record<string, string>): LogQuery => ({
  matchers: Object.entries(labels).map(([name, value]) => `${name}=${quote(value)}`),
  stages: query.stages.filter((stage) => !isFilterStage(stage)),
});

/** A window includes its end and not its start. The offset makes it agree with a range of lines, which is opposite. */
export const windowOf = (seconds: number) =>
  `[${Number.isInteger(seconds) ? `${seconds}s` : `${Math.ceil(seconds * 1000)}ms`}] offset 1ns`;

/** Keeps the lines whose field has one of `values`. */
export const withAnyOf = (query: LogQuery, name: string, values: string[]) =>
  withStage(query, `| ${name}=~${quote(values.map(escapeRegex).join("|"))}`);

/** Lines that a parser rejects count too, because the list shows them. */
export function countedLines(query: LogQuery): string {
  const canFail = query.stages.some((stage) =>
    /^\|(?![=~>]|\s*(?:classify$|(?:search(?:\s+words)?|where)\s*["`-]))/.test(stage),
  );
  return joinQuery(query) + (canFail ? " | drop __error__, __error_details__" : "");
}

/** Counts lines in windows of `seconds`. */
export function countQuery(query: LogQuery, seconds: number, by = ""): string {
  return `sum${by && ` by (${by}) `}(count_over_time(${countedLines(query)} ${windowOf(seconds)}))`;
}

/** The literal texts that line filters look for. Other patterns are left out: they could backtrack for ever here. */
export function searchedTexts({ stages }: LogQuery): string[] {
  return stages.flatMap((stage) => {
    const literals = /^\|[=~]/.test(stage) ? tokensOf(stage).map(unquote).filter(Boolean) : [];
    if (stage.startsWith("|=")) return literals;
    return literals
      .map((pattern) => pattern.replace(/^\(\?i\)/, ""))
      .filter((pattern) => /^(?:[^\\^$.*+?()[\]{}|]|\\\W)+$/.test(pattern))
      .map((pattern) => pattern.replace(/\\(\W)/g, "$1"));
  });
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
