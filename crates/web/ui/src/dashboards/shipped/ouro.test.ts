import { expect, test, vi } from "vitest";
import { CLIENTS } from "../data/load";
import { normalizeDashboard } from "../model/normalize";
import { fetchValues } from "../variables/fetchValues";
import { interpolateQuery } from "../variables/interpolate";
import { resolveVariables, scopeOf } from "../variables/resolve";
import { ouro } from "./ouro";

const range = { start: 0, end: 3600 };

test("every selector is limited to one installation", () => {
  const queries = ouro.panels!.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr!));
  const selectors = queries.flatMap((query) => query.match(/\b(ouro|process)_\w+(\{.*?\})?|^\{.*?\}/g) ?? [query]);
  expect(selectors.filter((selector) => !selector.includes('namespace="$namespace"'))).toEqual([]);
});

test.each<[Record<string, string>[], string[], string[], string]>([
  [[], [], [], ""],
  [[{ exported_namespace: "other" }], [], [""], ""],
  [
    [{ namespace: "index" }, { namespace: "community" }, { namespace: "index" }],
    [],
    ["community", "index"],
    "community",
  ],
  [[{ namespace: "index" }, {}], [], ["", "index"], ""],
  [[{ namespace: "index" }, {}], ["index"], ["", "index"], "index"],
])("the series %j with the choice %j offer %j", async (labelSets, requested, offered, selected) => {
  const series = labelSets.map((labels) => ({ __name__: "ouro_build_info", job: "ouro", ...labels, version: "1" }));
  vi.spyOn(CLIENTS.promql, "series").mockResolvedValue(series);
  const list = normalizeDashboard(ouro).variables.filter(({ name }) => name === "namespace");
  const variables = await resolveVariables(list, {
    range,
    requested: () => requested,
    fetchValues: (query, json) => fetchValues(query, json, range, new AbortController().signal),
  });

  expect(variables[0].error).toBeUndefined();
  expect(variables[0].options.map(({ value }) => value)).toEqual(offered);
  expect(interpolateQuery('{namespace="$namespace"}', scopeOf(variables, range))).toBe(`{namespace="${selected}"}`);
});
