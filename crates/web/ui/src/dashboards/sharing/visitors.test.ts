// What visitors of a public link see.

import { expect, test } from "vitest";
import type { QueryRunner } from "../data/load";
import { layOut } from "../model/layout";
import { normalizeDashboard } from "../model/normalize";
import { SHIPPED } from "../shipped/all";
import { optionOf } from "../variables/interpolate";
import { freezeDashboard } from "./freeze";
import { nameApplication, withoutAdvice, withoutEmptyPanels } from "./visitors";

const range = { start: 0, end: 3600 };
const scope = new Map(["application", "service"].map((name) => [name, { options: [optionOf("docs.python.org")] }]));
const place = (json: object) => layOut(normalizeDashboard(json).sections, scope);

test.each(Object.entries(SHIPPED))("the dashboard %s gives visitors no advice", (_, json) => {
  const { dashboard } = freezeDashboard(place(json), range, true);
  for (const panel of withoutAdvice(place(dashboard)).flatMap(({ panels }) => panels)) {
    expect(panel.description || panel.options?.content || panel.fieldConfig?.defaults?.noValue).toBeFalsy();
  }
});

test.each([SHIPPED.application, SHIPPED["traced-service"]])("a link to $title names its application", (json) => {
  const { queries } = freezeDashboard(place(json), range, false);
  expect(nameApplication(json.title!, queries)).toBe(`${json.title}: docs.python.org`);
  expect(nameApplication("Our site", queries)).toBe("Our site");
});

const run: QueryRunner = async ({ query }) => {
  if (query === "broken") throw new Error("no answer");
  return { data: { resultType: "vector", result: query === "up" ? [{ metric: {}, value: [0, "1"] }] : [] } };
};

test("empty panels make room, unless their author explains them", async () => {
  const panels = ["absent", "up", "broken", "incidents"].map((expr, index) => ({
    type: "stat",
    title: expr,
    targets: [{ expr }],
    gridPos: { x: 6 * index, y: 0, w: 6, h: 3 },
    fieldConfig: { defaults: { noValue: expr === "incidents" ? "All is well" : undefined } },
  }));
  const sections = withoutAdvice(place({ panels }));
  const [shown] = await withoutEmptyPanels(sections, range, run, new AbortController().signal);
  expect(shown.panels.map(({ title, gridPos }) => `${title} ${gridPos.x}`)).toEqual([
    "up 0",
    "broken 8",
    "incidents 16",
  ]);
});
