// The fields of listed lines. The server finds those in their texts, and names them as `| extract_fields` does.

import { isClassifiedField } from "./classified";
import { DETECTED_LEVEL, type LogLine } from "./line";

export interface LineField {
  name: string;
  value: string;
  isLabel: boolean;
}

export interface FieldSummary {
  name: string;
  /** Whether it is a label of the stream in all listed lines that have it. Other lines may have it in their text. */
  isLabel: boolean;
  /** Listed lines by value. */
  counts: Map<string, number>;
}

function findFields({ labels, metadata, fields = {} }: LogLine): Map<string, LineField> {
  const found = new Map<string, LineField>();
  for (const source of [labels, metadata, fields]) {
    for (const [name, value] of Object.entries(source)) {
      if (name && value && !name.startsWith("__error") && !found.has(name)) {
        found.set(name, { name, value, isLabel: source === labels });
      }
    }
  }
  return found;
}

const cache = new WeakMap<LogLine, Map<string, LineField>>();

/** Labels, then metadata, then the fields in the text. */
function fieldsOf(line: LogLine): Map<string, LineField> {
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
  const isStored = (name: string) =>
    Object.hasOwn(line.metadata, name) && !isClassifiedField(name) && line.fields?.[name] !== line.metadata[name];
  const found = listedFields(line).find(({ name, value }) => isStored(name) && hits.test(value));
  return found ? `${found.name}=${found.value}` : "";
}

/** Sorted by name. */
export function summarizeFields(lines: LogLine[]): FieldSummary[] {
  const summaries = new Map<string, FieldSummary>();
  for (const line of lines) {
    for (const { name, value, isLabel } of listedFields(line)) {
      const summary: FieldSummary = summaries.get(name) ?? { name, isLabel, counts: new Map() };
      summaries.set(name, summary);
      summary.isLabel &&= isLabel;
      summary.counts.set(value, (summary.counts.get(value) ?? 0) + 1);
    }
  }
  return [...summaries.values()].toSorted((a, b) => a.name.localeCompare(b.name));
}

/** Other lines of the range may have a field that no listed line has. Returns `undefined` if `name` is no name. */
export function findField(fields: FieldSummary[], name: string): FieldSummary | undefined {
  const listed = fields.find((field) => field.name === name);
  return listed ?? (/^[\p{L}_][\p{L}\p{N}_]*$/u.test(name) ? { name, isLabel: false, counts: new Map() } : undefined);
}
