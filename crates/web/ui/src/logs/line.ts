// A log line with its exact time. Times are `bigint`, because a `number` is only exact to about 256 ns.

import type { Interval, Labels } from "../api/types";
import { LEVEL_FIELD } from "./classified";

/** What the server has found in the text of a line. */
export interface TextFields {
  /** In the order of the text. */
  fields?: Labels;
  /** The text is one JSON object, or only pairs of logfmt. */
  hasOnlyFields?: boolean;
}

export interface LogLine extends TextFields {
  timeNs: bigint;
  text: string;
  labels: Labels;
  /** Structured metadata, and the fields that the query parsed. */
  metadata: Labels;
  /** Of the time and the text, so that a link finds the line in the result of another query. */
  hash: number;
  /** Equal for the same line in two responses to one query. */
  key: string;
}

export type Direction = "backward" | "forward";

/** `startNs` is inside the range and `endNs` is not. */
export interface ExactRange {
  startNs: bigint;
  endNs: bigint;
}

export const LEVELS = ["error", "warn", "info", "debug", "unknown"] as const;
export type Level = (typeof LEVELS)[number];
/** The server's guess for clients of Loki's API. It differs from the level on Home, so the page leaves it out. */
export const DETECTED_LEVEL = "detected_level";
export const TENANT_LABEL = "__tenant_id__";
export const SERVICE_LABEL = "service_name";

export function toLevel(name = ""): Level {
  if (/^(err|fatal|crit|panic|emerg|alert)/i.test(name)) return "error";
  if (/^trace/i.test(name)) return "debug";
  return LEVELS.find((level) => name.toLowerCase().startsWith(level)) ?? "unknown";
}

export function levelOf({ labels, metadata }: LogLine): Level {
  const fields = { ...labels, ...metadata };
  return toLevel(fields[LEVEL_FIELD] ?? fields[DETECTED_LEVEL]);
}

const toNanos = (seconds: number) => BigInt(Math.round(seconds * 1000)) * 1_000_000n;

export const exactRange = ({ start, end }: Interval): ExactRange => ({ startNs: toNanos(start), endNs: toNanos(end) });

export const toSeconds = (timeNs: bigint) => Number(timeNs / 1_000_000n) / 1000;

/** The nine digits after the second. */
export const fractionOf = (timeNs: bigint) => String(timeNs % 1_000_000_000n).padStart(9, "0");

/** 32-bit FNV-1a. */
function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

export function makeLine(
  time: string,
  text: string,
  labels: Labels = {},
  metadata: Labels = {},
  { fields, hasOnlyFields }: TextFields = {},
): LogLine {
  const hash = hashText(time + text);
  const labelsHash = hashText(
    Object.entries({ ...labels, ...metadata })
      .toSorted()
      .join(),
  );
  return {
    timeNs: BigInt(time),
    text,
    labels,
    metadata,
    fields,
    hasOnlyFields,
    hash,
    key: `${time} ${hash} ${labelsHash}`,
  };
}

/** Lines of equal time keep their order. */
export const sortLines = (lines: LogLine[], direction: Direction) =>
  lines.toSorted((a, b) => Number(direction === "forward" ? a.timeNs - b.timeNs : b.timeNs - a.timeNs));

/** Makes keys unique. Stages such as `line_format` can make different lines equal. */
export function numberRepeats(lines: LogLine[]): LogLine[] {
  const counts = new Map<string, number>();
  return lines.map((line) => {
    const count = counts.get(line.key) ?? 0;
    counts.set(line.key, count + 1);
    return count ? { ...line, key: `${line.key} ${count}` } : line;
  });
}

/** Adds lines that arrived oldest first to `known`, each once, and returns the newest `limit`, newest first. */
export function mergeLines(known: LogLine[], arrived: LogLine[], limit: number): LogLine[] {
  const keys = new Set(known.map((line) => line.key));
  const added = numberRepeats(arrived).filter((line) => !keys.has(line.key));
  return sortLines([...added.toReversed(), ...known], "backward").slice(0, limit);
}
