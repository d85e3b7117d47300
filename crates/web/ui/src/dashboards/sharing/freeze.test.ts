// What a public link exposes.

import { expect, test } from "vitest";
import { toFrames } from "../data/frames";
import { planPanel } from "../data/plan";
import { layOut } from "../model/layout";
import { normalizeDashboard } from "../model/normalize";
import { optionOf } from "../variables/interpolate";
import { findQuery, freezeDashboard, returnsLines, thawDashboard } from "./freeze";

test("a link has each query once, and nothing that its page does not show", () => {
  const targets = [{ expr: 'up{job="$job"}' }, { expr: "secret", hide: true }];
  const links = [{ url: "https://secret.example.org" }];
  const overrides = [{ matcher: { id: "byName" }, properties: [{ id: "links", value: links }] }];
  const panels = [
    { type: "stat", targets, links, datasource: "secret", fieldConfig: { defaults: { unit: "s", links }, overrides } },
    { type: "timeseries", targets, options: { content: "secret" } },
    { type: "text", options: { content: "Hello <!-- secret -->" } },
    { type: "row", title: "secret" },
    { type: "table", title: "Lines", datasource: "loki", targets: [{ expr: '{app="secret"}' }] },
    { type: "geomap", targets: [{ expr: "secret" }] },
    { type: "stat", title: "Yesterday", timeShift: "1d", targets },
  ];
  const scope = new Map(
    Object.entries({ job: { options: [optionOf("web")] }, other: { options: [optionOf("secret")] } }),
  );
  const frozen = freezeDashboard(layOut(normalizeDashboard({ panels }).sections, scope), { start: 0, end: 60 }, false);
  expect(frozen.queries).toEqual([{ language: "promql", query: 'up{job="web"}', step: 15 }]);
  expect(frozen).toMatchObject({ omitted: ["geomap", "Yesterday"], linePanels: ["Lines"] });
  expect(JSON.stringify(frozen)).not.toContain("secret");
});

test("a public page names series as the dashboard does, and finds each query again", () => {
  const targets = [
    { expr: "sum(a)", legendFormat: "Orders" },
    { expr: 'sum(label_replace(rate(b[$__range]), "c", "$1", "d", "(.*)$"))' },
    { expr: "sum(a)", instant: true },
  ];
  const range = { start: 0, end: 60 };
  const place = (json: object) => layOut(normalizeDashboard(json).sections, new Map());
  const queriesOf = (json: object) => planPanel(place(json)[0].panels[0], range).queries;
  const namesOf = (json: object) =>
    queriesOf(json).map((query) => toFrames({ resultType: "scalar", result: [0, "1"] }, query, false)[0][1].name);
  const original = { panels: [{ type: "timeseries", targets }] };
  const { dashboard, queries } = freezeDashboard(place(original), range, false);
  const thawed = thawDashboard(dashboard, queries);
  expect(namesOf(thawed)).toEqual(namesOf(original));
  expect(queriesOf(thawed).map((query) => findQuery(queries, query))).toEqual([0, 1, 2]);
});

test.each([
  [["timeseries"], true],
  [["timeseries", "stat"], undefined],
  [["stat", "timeseries"], undefined],
])("a long query of %j is aligned: %s", (types, aligned) => {
  const { sections } = normalizeDashboard({ panels: types.map((type) => ({ type, targets: [{ expr: "up" }] })) });
  const { queries } = freezeDashboard(layOut(sections, new Map()), { start: 7, end: 604_807 }, false);
  expect(queries.map((query) => query.aligned)).toEqual([aligned]);
});

test.each([
  ['# rate [5m]\n({a="b"} |~ `[0-9]`)', true],
  ['sum(rate({a="#"}[5m]))', false],
  ["vector(1)", false],
])("%s returns lines: %s", (query, expected) =>
  expect(returnsLines({ language: "logql", query, step: 1 })).toBe(expected),
);
