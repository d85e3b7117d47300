// Parsing and formatting. The tests run in the zone Europe/Berlin.

import { expect, test } from "vitest";
import { formatLabels } from "./labels";
import { formatBytes, formatNumber, formatPercent } from "./number";
import { formatDateTime, formatDuration, formatInterval, parseTime } from "./time";

const NOON = Date.parse("2020-07-01T12:00:00Z") / 1000;

test.each([
  ["now", NOON],
  [" now-1h30m ", NOON - 5400],
  ["2020-07-01T12:00:00Z", NOON],
  ["2020-07-01 14:00", NOON],
  ["2020-02-29T12:00:00Z", NOON - 123 * 86_400],
  ["2020-07-01", NOON - 14 * 3600],
  [`${NOON}`, NOON],
  [`${NOON}500`, NOON + 0.5],
])("the time %s", (text, time) => expect(parseTime(text, NOON)).toBe(time));

test.each([
  "",
  "5",
  "now-",
  "now-1",
  "now-1hx",
  "now-999y",
  "2020-13-01",
  "2026-02-31",
  "2026-04-31 10:00",
  "2025-02-29T10:00:00Z",
  "9999-01-01",
  "yesterday",
])("%j is no time", (text) => expect(parseTime(text, NOON)).toBeNull());

test.each([
  [formatNumber(0), "0"],
  [formatNumber(0.012345), "0.0123"],
  [formatNumber(-12_345), "-12.3k"],
  [formatNumber(999_999), "1M"],
  [formatNumber(1e30), "1e+30"],
  [formatNumber(NaN), "NaN"],
  [formatBytes(0), "0 B"],
  [formatBytes(1_500_000), "1.5 MB"],
  [formatPercent(0.0001), "<0.1%"],
  [formatPercent(0.4), "40%"],
  [formatDuration(0), "0 s"],
  [formatDuration(0.0125), "12.5 ms"],
  [formatDuration(0.9994), "999 ms"],
  [formatDuration(0.9999), "1 s"],
  [formatDuration(9000), "2.5 h"],
  [formatDateTime(NOON + 0.007, { milliseconds: true }), "2020-07-01 14:00:00.007"],
  [formatInterval({ start: NOON, end: NOON + 60 }), "2020-07-01 14:00:00 – 14:01:00"],
  [formatLabels({}), "{}"],
  [formatLabels({ __name__: "up" }), "up"],
  [formatLabels({ __name__: "a.b", "c.d": '"' }), '{"a.b", "c.d"="\\""}'],
])("%s is written as %s", (text, expected) => expect(text).toBe(expected));
