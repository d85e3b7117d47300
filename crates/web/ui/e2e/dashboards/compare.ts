// Compares the numbers that a panel shows with the answers to its queries.

import type { Locator } from "playwright-core";
import type { PrometheusPoint } from "../../src/api/types";
import { macrosOf, RANGE_SECONDS, substitute, targetsOf, type Json } from "./json";

export interface QueryContext {
  url: string;
  tenant: string;
  end: number;
  variables: Record<string, string>;
}

export interface Comparison {
  outcome: "equal" | "empty" | "refused" | "unknown" | "different";
  numbers: number;
  detail?: string;
}

/** Tooltips have only the text. */
interface ShownNumber {
  text: string;
  exact?: number;
}

const TOOLTIP_ROWS = 10;

/** `cards` are the copies of a repeated panel. Together they must show the answer for "All". */
export async function comparePanel(panel: Json, cards: Locator[], context: QueryContext): Promise<Comparison> {
  if (await cards[0].getByText("does not draw").count()) return { outcome: "unknown", numbers: 0, detail: panel.type };
  const isGraph = (await cards[0].getAttribute("data-type")) === "timeseries";
  const answers = await Promise.all(targetsOf(panel).map((target) => ask(panel, target, isGraph, context)));
  const series = answers.flatMap((answer) => answer.series);
  const refusal = answers.find(({ error }) => error)?.error;
  const alerts = await cards[0].getByRole("alert").allTextContents();
  const shown = (await Promise.all(cards.map(readNumbers))).flat();
  const expected = expectedNumbers(panel, isGraph, series);
  const problems = differences(panel, shown, expected, expected.length);
  if (Boolean(refusal) !== alerts.length > 0) problems.push(`error: ${refusal ?? alerts}`);
  if (isGraph && series.length) {
    const newest = newestValues(panel, series);
    const rows = await readTooltip(cards[0]);
    problems.push(...differences(panel, rows, newest, cards.length > 1 ? 1 : Math.min(newest.length, TOOLTIP_ROWS)));
    shown.push(...rows);
  }
  const outcome = problems.length ? "different" : refusal ? "refused" : shown.length ? "equal" : "empty";
  return { outcome, numbers: shown.length, detail: problems.join("; ") || refusal };
}

async function ask(panel: Json, target: Json, isGraph: boolean, { url, tenant, end, variables }: QueryContext) {
  const [, count = 15, unit = ""] =
    /(\d+)([mh]?)/.exec(substitute(target.interval || panel.interval || "", variables)) ?? [];
  const step = Math.max(5, Number(count) * ({ m: 60, h: 3600 }[unit] ?? 1));
  const floor = (seconds: number) => seconds - (seconds % step);
  const [first, last] = isGraph ? [floor(end - RANGE_SECONDS), floor(end)] : [end - floor(RANGE_SECONDS), end];
  const query = substitute(target.expr, { ...variables, ...macrosOf(step) });
  const response = await fetch(
    `${url}/prometheus/api/v1/${target.instant && !target.range ? "query" : "query_range"}`,
    {
      method: "POST",
      headers: { "X-Scope-OrgID": tenant },
      body: new URLSearchParams({ query, time: `${end}`, start: `${first}`, end: `${last}`, step: `${step}` }),
    },
  );
  const { data, error } = await response.json();
  const results: Json[] = data?.resultType === "scalar" ? [{ value: data.result }] : (data?.result ?? []);
  return { error, series: results.map(({ values, value }): PrometheusPoint[] => values ?? [value]) };
}

const numbersOf = (samples: PrometheusPoint[]) => samples.map(([, text]) => Number(text)).filter(Number.isFinite);
const sum = (numbers: number[]) => numbers.reduce((a, b) => a + b, 0);

function calculate(name: string, numbers: number[]): number {
  if (name === "min" || name === "max") return Math[name](...numbers);
  if (name === "sum" || name === "total") return numbers.length ? sum(numbers) : NaN;
  if (name === "mean" || name === "avg") return sum(numbers) / numbers.length;
  return numbers.at(name.startsWith("first") ? 0 : -1) ?? NaN;
}

function expectedNumbers(panel: Json, isGraph: boolean, series: PrometheusPoint[][]): number[] {
  if (panel.type.startsWith("table")) return series.flatMap(numbersOf);
  if (targetsOf(panel)[0]?.format === "table") return numbersOf(series.flat()).slice(-1);
  const names = isGraph
    ? legendCalculations(panel)
    : [panel.valueName ?? panel.options?.reduceOptions?.calcs[0] ?? "last"];
  return series.flatMap((samples) => names.map((name) => calculate(name, numbersOf(samples)))).filter(Number.isFinite);
}

function legendCalculations({ options, legend = options?.legend ?? {} }: Json): string[] {
  if (legend.show === false || legend.showLegend === false || legend.displayMode === "hidden") return [];
  return legend.calcs ?? ["min", "max", "avg", "current", "total"].filter((name) => legend.values && legend[name]);
}

function newestValues(panel: Json, series: PrometheusPoint[][]): number[] {
  const newest = Math.max(...series.map((samples) => samples.at(-1)![0]));
  const gap = panel.nullPointMode === "null as zero" ? 0 : [];
  const values = series.flatMap((samples) => numbersOf(samples.filter(([time]) => time === newest))[0] ?? gap);
  const isPercent =
    (panel.stack && panel.percentage) || panel.fieldConfig?.defaults?.custom?.stacking?.mode === "percent";
  return isPercent ? values.map((value) => value / sum(values)) : values;
}

async function readNumbers(card: Locator): Promise<ShownNumber[]> {
  const read = (all: HTMLDataElement[]) => all.map((data) => ({ text: data.textContent, exact: Number(data.value) }));
  return (await card.locator("data").evaluateAll(read)).filter(({ exact }) => Number.isFinite(exact));
}

/** The values at the right end of a chart. */
async function readTooltip(card: Locator): Promise<ShownNumber[]> {
  if (!(await card.getByRole("img").count())) return [];
  await card.getByRole("img").press("ArrowRight");
  const tooltip = card.locator(".chart-tooltip");
  await tooltip.waitFor();
  const texts = await tooltip
    .locator("div", { hasNotText: /^Threshold/ })
    .locator("b")
    .allTextContents();
  return texts.map((text) => ({ text }));
}

/** Each shown number must use up one of those expected, and at least `count` must be shown. */
function differences(panel: Json, shown: ShownNumber[], expected: number[], count: number): string[] {
  const settings = JSON.stringify(panel);
  const left = expected.toSorted((a, b) => Math.abs(a) - Math.abs(b));
  const wrong = shown.filter(({ text, exact }) => {
    const isSame = (value: number) => Math.abs(value - (exact ?? value)) <= 1e-9 * Math.abs(value);
    const index = left.findIndex((value) => isSame(value) && readsAs(text, value, settings));
    return index < 0 || !left.splice(index, 1);
  });
  const problems = wrong.map(({ text }) => `“${text}” is none of ${left.slice(0, 6)}`);
  const hidesColumns = panel.styles?.some(
    ({ type, pattern }: Json) => type === "hidden" && pattern.startsWith("Value"),
  );
  if (shown.length < (hidesColumns ? Math.min(count, 1) : count)) problems.push(`${shown.length} of ${count} numbers`);
  return problems;
}

const SUFFIXES: Record<string, number> = {
  "%": 0.01,
  ns: 1e-9,
  µs: 1e-6,
  ms: 1e-3,
  min: 60,
  h: 3600,
  d: 86_400,
  y: 31_536_000,
};
const INPUT_UNITS = { percent: 0.01, ms: 1e-3, µs: 1e-6, kbytes: 2 ** 10, mbytes: 2 ** 20 };

/** Whether a text such as `1.5 GiB` is the value, rounded, in one of the panel's units. */
function readsAs(text: string, value: number, settings: string): boolean {
  const [, digits, decimals = "", suffix] = /^(-?\d+(?:\.(\d+))?(?:e[-+]\d+)?) ?(.*)/.exec(text) ?? [];
  if (!digits) return settings.includes(`"text":${JSON.stringify(text)}`) || text === (value ? "True" : "False");
  const power = "KMGTPE".indexOf(suffix[0]?.replace("k", "K")) + 1;
  const size = SUFFIXES[suffix] ?? (suffix[1] === "i" ? 1024 : 1000) ** power;
  const lastDigit = 0.501 * 10 ** -decimals.length;
  const rounding = /"decimals":\d/.test(settings) ? lastDigit : Math.min(lastDigit, 0.005 * Math.abs(Number(digits)));
  const factors = [
    1,
    ...Object.entries(INPUT_UNITS).flatMap(([id, factor]) => (settings.includes(`"${id}"`) ? factor : [])),
  ];
  const signed = settings.includes("negative-Y") ? [value, -value] : [value];
  return signed.some((number) =>
    factors.some((factor) => Math.abs((number * factor) / size - Number(digits)) <= rounding),
  );
}
