// Finds the fields of lines, under the names that `| json` and `| logfmt` give them, and counts their values.

import { isClassifiedField } from "./classified";
import { DETECTED_LEVEL, type LogLine } from "./line";
import { type Field, type FieldSource, type LogQuery, unquote, withParser } from "./query";

export interface FieldSummary {
  name: string;
  /** A name can be a label of one stream and a JSON key in another. */
  sources: FieldSource[];
  /** Lines by value. */
  counts: Map<string, number>;
}

export type Pair = [name: string, value: string];

const MAX_JSON_DEPTH = 16;
const JSON_SCALAR = /"(?:[^"\\]|\\.)*"?|(-?\d[\d.eE+-]*)/g;
const LOGFMT_PAIR = /(?:^|\s)([a-z_@][\w.-]*)=("(?:[^"\\]|\\.)*"|[^\s"=]+)(?=\s|$)/gi;
/** Also takes the empty values, and those with `=`, that `| logfmt` skips. */
const WHOLE_LOGFMT_PAIR = /(?:^|\s)([a-z_@][\w.-]*)=("(?:[^"\\]|\\.)*"|[^\s"]*)(?=\s|$)/gi;

function jsonPairs(text: string, readsLists = false): Pair[] {
  try {
    // Numbers are read as strings, so that `1.50` and 64-bit ids stay as the server sees them.
    return flatten(
      JSON.parse(text.replace(JSON_SCALAR, (token, number) => (number ? `"${token}"` : token))),
      [],
      readsLists,
    );
  } catch {
    return [];
  }
}

function flatten(value: unknown, path: string[], readsLists: boolean): Pair[] {
  if (value === null || (Array.isArray(value) && !readsLists) || path.length > MAX_JSON_DEPTH) return [];
  if (typeof value !== "object") return [[path.join("_"), String(value)]];
  return Object.entries(value).flatMap(([key, inner]) => flatten(inner, [...path, key.trim()], readsLists));
}

const logfmtPairs = (text: string, pair = LOGFMT_PAIR) =>
  [...text.matchAll(pair)].map(([, name = "", value = ""]): Pair => [
    name,
    value[0] === '"' ? unquote(value) || value.slice(1, -1) : value,
  ]);

export const toFieldName = (key: string) => key.replace(/\W/gu, "_").replace(/^\d/, "_$&");

/** The fields of a line that consists of nothing else. A sentence with some `a=b` in it has none. */
export function structuredPairs(text: string): Pair[] {
  if (/^\s*\{/.test(text)) return jsonPairs(text, true);
  const rest = text.replace(WHOLE_LOGFMT_PAIR, "");
  return rest.trim() ? [] : logfmtPairs(text, WHOLE_LOGFMT_PAIR);
}

function findFields({ text, labels, metadata }: LogLine): Map<string, Field> {
  const fields = new Map<string, Field>();
  const add = (name: string, value: string, source: FieldSource) => {
    if (name && value && !name.startsWith("__error") && !fields.has(name)) fields.set(name, { name, value, source });
  };
  for (const [name, value] of Object.entries(labels)) add(name, value, "label");
  for (const [name, value] of Object.entries(metadata)) {
    add(name, value, isClassifiedField(name) ? "classify" : "pipeline");
  }
  const parser = /^\s*\{/.test(text) ? "json" : "logfmt";
  for (const [key, value] of parser === "json" ? jsonPairs(text) : logfmtPairs(text)) {
    const name = toFieldName(key);
    add(Object.hasOwn(labels, name) ? `${name}_extracted` : name, value, parser);
  }
  return fields;
}

const cache = new WeakMap<LogLine, Map<string, Field>>();

/** Labels, then metadata, then the fields in the text. */
export function fieldsOf(line: LogLine): Map<string, Field> {
  if (!cache.has(line)) cache.set(line, findFields(line));
  return cache.get(line)!;
}

export const listedFields = (line: LogLine) =>
  [...fieldsOf(line).values()].filter(({ name }) => name !== DETECTED_LEVEL);

export const fieldValue = (line: LogLine, name: string) => fieldsOf(line).get(name)?.value ?? "";

/** What a row shows after its text: OpenTelemetry's exception, or else the metadata in which a search found it. */
export function metadataNote(line: LogLine, hits?: RegExp): string {
  const { exception_type: type, exception_message: message } = line.metadata;
  if (type && !line.text.includes(type)) return message ? `${type}: ${message}` : type;
  if (!hits || hits.test(line.text)) return "";
  const found = listedFields(line).find(({ source, value }) => source === "pipeline" && hits.test(value));
  return found ? `${found.name}=${found.value}` : "";
}

/** Adds the stages that a query needs to have a field. */
export const withParsersOf = (query: LogQuery, { sources }: FieldSummary) =>
  sources.toSorted().reduce(withParser, query);

/** Sorted by name. */
export function summarizeFields(lines: LogLine[]): FieldSummary[] {
  const summaries = new Map<string, FieldSummary>();
  for (const line of lines) {
    for (const { name, value, source } of listedFields(line)) {
      const summary: FieldSummary = summaries.get(name) ?? { name, sources: [], counts: new Map() };
      summaries.set(name, summary);
      if (!summary.sources.includes(source)) summary.sources.push(source);
      summary.counts.set(value, (summary.counts.get(value) ?? 0) + 1);
    }
  }
  return [...summaries.values()].toSorted((a, b) => a.name.localeCompare(b.name));
}
