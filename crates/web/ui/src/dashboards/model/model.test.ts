// Reading, upgrading, laying out and editing Grafana's JSON.

import { expect, test } from "vitest";
import { optionOf } from "../variables/interpolate";
import { emptyDashboard, freeId, pinPanel } from "./edit";
import type { DashboardJson } from "./grafana";
import { layOut } from "./layout";
import { normalizeDashboard } from "./normalize";
import { decodeFile, parseDashboard } from "./parse";

const PLAIN = '{"title": "Café", "panels": []}';

test.each([
  Buffer.from(`\uFEFF${PLAIN}\r\n`),
  Buffer.from(`\uFEFF${PLAIN}`, "utf16le"),
  Buffer.from(`{"meta": {}, "dashboard": ${PLAIN}}`),
  Buffer.from(`{"kind": "Dashboard", "spec": ${PLAIN}}`),
])("reads file %#", (bytes) => expect(parseDashboard(decodeFile(bytes))).toEqual(JSON.parse(PLAIN)));

test.each([
  ["not JSON", ""],
  ["raw file", "<!doctype html>"],
  ["by ID", "1860"],
  ["no list", "null"],
  ["no list", '{"panels": {}}'],
  ["not in Grafana's format", '{"panels": [{"targets": 1}]}'],
  ["limit is 2 MiB", JSON.stringify({ panels: [], description: "é".repeat(1 << 20) })],
])("refuses with “%s”", (message, text) => expect(() => parseDashboard(text)).toThrow(message));

function places(json: DashboardJson): string {
  const scope = new Map([["v", { options: ["a", "b", "c"].map(optionOf) }]]);
  return layOut(normalizeDashboard(json).sections, scope)
    .flatMap(({ title, panels }) => [title ?? [], panels.map((p) => `${p.title}@${p.gridPos.x},${p.gridPos.y}`)].flat())
    .join(" ");
}

const pin = (json: DashboardJson, title: string) =>
  pinPanel(json, title, { language: "logql", query: "q", kind: title === "wide" ? "logs" : "timeseries" });
const PINNED = ["a", "b", "wide"].reduce(pin, emptyDashboard("Pinned"));
const COLLAPSED = { rows: [{ title: "R", collapse: true, panels: [{ title: "a" }, { title: "b" }] }] };

test.each<[string, DashboardJson]>([
  ["a@0,0 b@12,0 c@0,8 z@0,16", { panels: [{ title: "$v", repeat: "v", maxPerRow: 2 }, { title: "z" }] }],
  ["a@0,0 b@0,8 c@0,16", { panels: [{ title: "$v", repeat: "v", repeatDirection: "v" }, { repeatPanelId: 1 }] }],
  ["a a@0,0 b b@0,0 c c@0,0", { panels: [{ type: "row", title: "$v", repeat: "v" }, { title: "$v" }] }],
  ["@0,0 @16,0 @0,7", { rows: [{ panels: [{ span: 8 }, { span: 4 }, { span: 6 }] }] }],
  ["@0,0", { panels: [{ gridPos: { x: -5, y: 1e9, w: 99 } }] }],
  ["L@0,0", { panels: [{ libraryPanel: { uid: "u" } }], __elements: { u: { uid: "u", model: { title: "L" } } } }],
  ["a@0,0 b@12,0 wide@0,8", PINNED],
  ["R a@0,0 b@8,0 Pinned c@0,0", pin(COLLAPSED, "c")],
])("lays out %s", (expected, json) => expect(places(json)).toBe(expected));

test.each([
  ["Über uns / Web", "uber-uns-web"],
  ["監視", "dashboard"],
  ["Ouro", "ouro-3"],
])("the ID of %s is %s", (title, id) => expect(freeId(title, ["ouro", "ouro-2"])).toBe(id));
