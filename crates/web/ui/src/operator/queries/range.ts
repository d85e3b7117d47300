// Puts the time parameters of a query into words.

import { formatDuration, parseTime } from "../../format/time";

/** Returns the parameters unchanged unless they have a start and an end. */
export function describeRange(range: string): string {
  const params = new Map(range.split("&").map((pair) => pair.split("=", 2) as [string, string]));
  const [start, end] = ["start", "end"].map((name) => parseApiTime(params.get(name) ?? ""));
  if (start === null || end === null) return range;
  const step = params.get("step");
  return `over ${formatDuration(end - start)}${step ? `, step ${step}` : ""}`;
}

/** Loki's clients send nanoseconds. */
const parseApiTime = (text: string) => (/^\d{19}$/.test(text) ? Number(text) / 1e9 : parseTime(text, 0));
