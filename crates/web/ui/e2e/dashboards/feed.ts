// Finds data for a dashboard: real series from a Prometheus, or series that are made up to match its selectors.

import { parseSampleValue } from "../../src/api/grid";
import type { Labels, RangeSeries } from "../../src/api/types";
import type { OuroServer, TestSeries } from "../harness";
import { macrosOf, panelsOf, RANGE_SECONDS, savedValues, substitute, targetsOf, variablesOf, type Json } from "./json";

interface Selector {
  name: string;
  matchers: { name: string; type: string; value: string }[];
}

const SAMPLE_SECONDS = 20;
const BUCKETS = ["0.1", "0.5", "2.5", "+Inf"];

/** The series are real if the Prometheus at $DASHBOARDS_PROMETHEUS has most of the dashboard's metrics. */
export async function seriesFor(ouro: OuroServer, json: Json, end: number) {
  const queries = [
    ...panelsOf(json)
      .flatMap(targetsOf)
      .map(({ expr }) => expr),
    ...variablesOf(json).flatMap(({ type, query }) => (type === "query" ? asPromql(query.query ?? query) : [])),
  ];
  const nodes: Json[] = [];
  for (const query of queries)
    nodes.push(...(await parse(ouro, substitute(query, { ...savedValues(json), ...macrosOf(15) }))));
  const selectors = nodes.filter(({ matchers }) => matchers) as Selector[];
  const names = new Set(selectors.map(({ name }) => name));
  const real = await copySeries([...names], end);
  if (new Set(real.map(({ name }) => name)).size > names.size / 2) return { isReal: true, series: real };
  const labels = [
    ...nodes.flatMap(({ grouping, matching }) => grouping ?? matching?.labels ?? []),
    ...selectors.flatMap(({ matchers }) => matchers.filter(({ value }) => /\$\w/.test(value)).map(({ name }) => name)),
    ...(JSON.stringify(json).match(/(?<=\{\{ *)\w+|(?<="byField":")\w+/g) ?? []),
  ];
  return { isReal: false, series: inventSeries(selectors, labels, end) };
}

function asPromql(query: string): string {
  return String(query)
    .replace(/^label_values\((?:(.*),)?(.*)\)$/s, (_, selector = "up", label) => `sum by (${label}) (${selector})`)
    .replace(/^query_result/, "");
}

/** Returns all nodes of the syntax tree; none if the query is not PromQL. */
async function parse(ouro: OuroServer, query: string): Promise<Json[]> {
  const response = await fetch(`${ouro.url}/prometheus/api/v1/parse_query?${new URLSearchParams({ query })}`);
  const walk = (node: unknown): Json[] => (node instanceof Object ? [node, ...Object.values(node).flatMap(walk)] : []);
  return walk((await response.json()).data);
}

async function copySeries(names: string[], end: number): Promise<TestSeries[]> {
  const url = process.env.DASHBOARDS_PROMETHEUS;
  if (!url) return [];
  const body = new URLSearchParams({
    query: `{__name__=~"${names.join("|")}", job!=""}[${RANGE_SECONDS}s]`,
    time: `${end}`,
  });
  const { data } = await (await fetch(`${url}/api/v1/query`, { method: "POST", body })).json();
  return data.result.map(({ metric: { __name__: name, ...labels }, values = [] }: RangeSeries) => {
    return { name, labels, samples: values.map(([time, value]) => [time, Number(value)]) };
  });
}

/** Two series for each selector. All have the same labels, so that joins find partners. */
function inventSeries(selectors: Selector[], labelNames: string[], end: number): TestSeries[] {
  const sets = new Map<string, { name: string; labels: Labels }>();
  const names = ["instance", ...labelNames].filter((name) => name !== "le" && name !== "__name__");
  for (const selector of selectors) {
    for (const copy of [1, 2]) {
      const free = Object.fromEntries(names.map((name) => [name, `${name}-${copy}`]));
      const set = { name: selector.name || "up", labels: { ...free, ...requiredLabels(selector) } };
      sets.set(JSON.stringify(set), set);
    }
  }
  const named = selectors.flatMap(({ matchers }) => matchers.filter(({ name, type }) => name === "le" && type === "="));
  const bounds = [...new Set([...BUCKETS, ...named.map(({ value }) => value)])].toSorted(
    (a, b) => parseSampleValue(a) - parseSampleValue(b),
  );
  return [...sets.values()].flatMap(({ name, labels }, seed) =>
    name.endsWith("_bucket")
      ? bounds.map((le, rank) => ({
          name,
          labels: { ...labels, le },
          samples: rising(seed, 1 - 0.2 ** (rank + 1), end),
        }))
      : { name, labels, samples: rising(seed, 1, end) },
  );
}

function requiredLabels({ matchers }: Selector): Labels {
  const example = (regex: string) =>
    regex
      .replace(/\[(.).*?\]\+?/g, "$1")
      .split("|")[0]
      .replace(/\.\*|[()^$]|\\(?!d)/g, "")
      .replace(/(\.|\\d)\+?/g, "0");
  const required = matchers
    .filter(({ name }) => name !== "__name__" && name !== "le")
    .filter(({ type, value }) => (type === "!=" ? !value : type !== "!~" && !/\$\w|^\.\*$/.test(value)));
  return Object.fromEntries(
    required.map(({ name, type, value }) => [name, type === "=" ? value : example(value) || `${name}-1`]),
  );
}

/** Rises unevenly and differently for each seed, so that a wrong window or series gives another number. */
function rising(seed: number, factor: number, end: number): TestSeries["samples"] {
  return Array.from({ length: RANGE_SECONDS / SAMPLE_SECONDS + 1 }, (_, index) => [
    end - RANGE_SECONDS + index * SAMPLE_SECONDS,
    factor * (7 + 3 * seed) * (10 + index + Math.sin(seed + index / 2)),
  ]);
}
