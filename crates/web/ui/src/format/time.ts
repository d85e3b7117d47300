// Times, in Unix seconds and shown in the reader's zone, and durations.

import type { Interval } from "../api/types";
import { formatNumber } from "./number";

const UNIT_SECONDS: Record<string, number> = {
  ms: 0.001,
  s: 1,
  m: 60,
  h: 3600,
  d: 86_400,
  w: 604_800,
  M: 2_592_000,
  y: 31_536_000,
};
/** The server counts nanoseconds in 63 bits. */
const MAX_TIME = 9e9;

/** Parses a duration such as `1h30m` to seconds. */
export function parseDuration(text: string): number | null {
  const parts = [...text.matchAll(/(\d+)(ms|[smhdwMy])/g)];
  if (!text || parts.map(([part]) => part).join("") !== text) return null;
  return parts.reduce((sum, [, count, unit]) => sum + Number(count) * UNIT_SECONDS[unit], 0);
}

/** Parses `now`, `now-1h`, Unix seconds or milliseconds, or an ISO date, which is local unless it has a zone. */
export function parseTime(input: string, now: number): number | null {
  const text = input.trim();
  let time = NaN;
  if (text === "now") time = now;
  else if (text.startsWith("now-")) time = now - (parseDuration(text.slice(4)) ?? NaN);
  else if (/^\d{12,13}$/.test(text)) time = Number(text) / 1000;
  else if (/^\d{9,10}(\.\d+)?$/.test(text)) time = Number(text);
  else if (/^\d{4}-\d\d-\d\d$/.test(text)) time = Date.parse(`${text}T00:00`) / 1000;
  else if (/^\d{4}-\d\d-\d\d[T ]/.test(text)) time = Date.parse(text.replace(" ", "T")) / 1000;
  return time >= 0 && time < MAX_TIME && !hasMissingDay(text) ? time : null;
}

/** `Date.parse` takes 31 February for a day in March. */
function hasMissingDay(text: string): boolean {
  const day = /^\d{4}-\d\d-(\d\d)/.exec(text);
  return day !== null && new Date(day[0]).getUTCDate() !== Number(day[1]);
}

/** Gives a time of day such as `19:00` the local date of `reference`, or one some days later. Other texts stay. */
export function withDate(text: string, reference: number, days = 0): string {
  if (!/^\d\d?:\d\d(:\d\d)?$/.test(text)) return text;
  const date = new Date(reference * 1000);
  date.setDate(date.getDate() + days);
  return `${formatDateTime(date.getTime() / 1000).slice(0, 10)} ${text.replace(/^\d:/, "0$&")}`;
}

/** `2026-03-01 14:02:07`, or `2026-03-01 14:02:07.123`. */
export function formatDateTime(time: number, { milliseconds = false } = {}): string {
  const date = new Date(Math.round(time * 1000));
  const local = new Date(date.getTime() - date.getTimezoneOffset() * 60_000);
  return local
    .toISOString()
    .slice(0, milliseconds ? 23 : 19)
    .replace("T", " ");
}

/** `14:02:07` on the day of `reference`, and with the date on other days. */
export function formatTime(time: number, reference = Date.now() / 1000): string {
  const [day, clock] = formatDateTime(time).split(" ");
  return formatDateTime(reference).startsWith(day) ? clock : `${day} ${clock}`;
}

export function formatInterval({ start, end }: Interval): string {
  return `${formatTime(start)} – ${formatTime(end, start)}`;
}

/** `12.5 ms`, `42 s`, `3 min`, `2.5 h`, `30 d`. */
export function formatDuration(seconds: number): string {
  const units = [
    ["d", 86_400],
    ["h", 3600],
    ["min", 60],
    ["s", 1],
    ["ms", 1e-3],
    ["µs", 1e-6],
    ["ns", 1e-9],
  ] as const;
  // 999.9 ms are shown as 1 s.
  const rounded = Math.abs(seconds) < 1 ? Number(seconds.toPrecision(3)) : seconds;
  const [unit, size] = units.find(([, least]) => Math.abs(rounded) >= least) ?? ["s", 1];
  const value = rounded / size;
  return `${formatNumber(size > 1 ? Number(value.toFixed(Math.abs(value) < 10 ? 1 : 0)) : value)} ${unit}`;
}

export function formatAgo(time: number, now = Date.now() / 1000): string {
  return now - time < 1 ? "just now" : `${formatDuration(Math.round(now - time))} ago`;
}

/** Such as `Europe/Berlin`. */
export function timeZoneName(): string {
  return new Intl.DateTimeFormat().resolvedOptions().timeZone;
}

/** Such as `CEST` or `GMT+2`. */
export function timeZoneAbbreviation(time: number): string {
  const parts = new Intl.DateTimeFormat([], { timeZoneName: "short" }).formatToParts(time * 1000);
  return parts.find(({ type }) => type === "timeZoneName")!.value;
}
