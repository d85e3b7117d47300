// Reads the numbers of the Logs page, and compares them with the lines that the view must have.

import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { formatCount, formatNumber, plural } from "../../src/format/number";
import { CLASSIFIED, type SentLine } from "./untidyLines";

export type CountRow = [value: string, lines: number];

export const toNumber = (text: string) => Number(text.replace(/\D/g, ""));
export const valueOf = (line: SentLine, name: string) => line.fields.get(name) ?? "";
export const isCounted = (name: string) => CLASSIFIED.includes(name) || !/^(?:line|request)_/.test(name);
export const secondsOf = ({ timeNs }: SentLine) => Number(timeNs / 1_000_000_000n);
const sum = (numbers: number[]) => numbers.reduce((total, number) => total + number, 0);

export function countBy<T>(
  items: T[],
  keyOf: (item: T) => string,
  weightOf: (item: T) => number = () => 1,
): Map<string, number> {
  const counts = new Map<string, number>();
  for (const item of items) counts.set(keyOf(item), (counts.get(keyOf(item)) ?? 0) + weightOf(item));
  return counts;
}

export const countValues = (lines: SentLine[], name: string) =>
  countBy(
    lines.filter((line) => line.fields.has(name)),
    (line) => valueOf(line, name),
  );

/** Of values with equal counts, any may be shown. Returns the lines of those that are not. */
export function checkTopValues(rows: CountRow[], all: Map<string, number>, limit: number, isRarestFirst = false) {
  expect(rows).toEqual(rows.map(([value]) => [value, all.get(value)]));
  const counts = [...all.values()].toSorted((a, b) => (isRarestFirst ? a - b : b - a));
  expect(rows.map(([, lines]) => lines)).toEqual(counts.slice(0, limit));
  return sum(counts.slice(limit));
}

/** Takes one round trip, since the walk reads it after each step. */
const readScreen = (page: Page) =>
  page.evaluate(() => {
    const all = (selector: string, root: ParentNode = document) => [...root.querySelectorAll(selector)];
    const texts = (selector: string, root?: ParentNode) => all(selector, root).map(({ textContent }) => textContent);
    return {
      errors: texts("[role=alert]"),
      status: texts(".log-status").join(),
      heads: all(".log-heads .side-row").map((head) => head.firstChild!.textContent!),
      rows: all(".log-row").map((row) => texts(".log-time, .log-cell", row)),
      fields: all(".log-field").map((field) => texts("span", field)),
      values: all(".value-list").map((list) => ({
        name: list.ariaLabel!.replace("Values of ", ""),
        rows: all(".value-bar", list).map((bar) => texts("span", bar)),
        others: texts(".value-others .number", list).join(),
        isExpanded: list.querySelector("input") !== null,
      })),
      patterns: all(".log-patterns li").map((pattern) => texts(".badge, .number", pattern)),
      otherPatterns: texts("p.log-more").join(),
      explained: texts(".explain .badge").at(-1),
      table: all(".log-counts tbody tr").map((row) => texts("td", row)),
      tableSums: all(".log-counts tfoot tr").map((row) => texts("td", row)),
    };
  });

type Screen = Awaited<ReturnType<typeof readScreen>>;

const toRows = (cells: string[][]) => cells.map(([value, lines]): CountRow => [value, toNumber(lines)]);

/** `lines` are those of the range that pass the filters, oldest first. */
export async function checkScreen(page: Page, lines: SentLine[], checkedCharts: Set<string>): Promise<void> {
  const params = new URL(page.url()).searchParams;
  const screen = await readScreen(page);
  const listed = (params.has("oldest") ? lines : lines.toReversed()).slice(0, Number(params.get("limit")));
  expect(screen.errors).toEqual([]);
  checkFields(screen, lines, listed, listed.length === Number(params.get("limit")));
  if (params.get("view") === "patterns") checkPatterns(screen, lines);
  else checkList(screen, lines, listed, params);
  if (params.has("explain") || lines.length === 0) expect(screen.explained).toBe(formatCount(lines.length));

  // Reading a chart takes longer than all the rest, so it is read once for each range and query.
  const view = ["from", "to", "query"].map((name) => params.get(name)).join();
  if (lines.length > 0 && !checkedCharts.has(view)) {
    await checkBars(page.locator(".log-histogram"), lines, "line_level");
    checkedCharts.add(view);
  }

  const charted = params.get("chart");
  if (!charted) return;
  if (params.has("table")) return checkTable(screen, lines, charted, params.has("rarest"));
  const chartedView = [view, charted, params.get("measure"), params.has("oldest")].join();
  if (checkedCharts.has(chartedView)) return;

  const chart = page.locator(".log-field-chart");
  const withField = lines.filter((line) => line.fields.has(charted));
  if (withField.length === 0) expect(await chart.textContent()).toContain("No values in this time range");
  else if (await chart.getByRole("button", { name: "Quantiles", pressed: true }).count()) {
    await checkQuantiles(chart, withField, charted);
  } else await checkBars(chart, withField, charted);
  checkedCharts.add(chartedView);
}

function checkList(screen: Screen, lines: SentLine[], listed: SentLine[], params: URLSearchParams) {
  const part = `${params.has("oldest") ? "Oldest" : "Newest"} ${formatCount(listed.length)} of `;
  expect(screen.status).toBe(
    (listed.length === Number(params.get("limit")) ? part : "") + plural(lines.length, "line"),
  );

  const timeOf = ({ timeNs }: SentLine) => new Date(Number(timeNs / 1_000_000n)).toISOString().slice(11, 23);
  expect(screen.rows).toEqual(listed.map((line) => [timeOf(line), ...screen.heads.map((name) => valueOf(line, name))]));
}

function checkFields(screen: Screen, lines: SentLine[], listed: SentLine[], isListFull: boolean) {
  const names = new Set(listed.flatMap((line) => [...line.fields.keys()]));
  const distinct = [...names].map((name) => [
    name,
    formatCount(countValues(listed, name).size) + (isListFull ? "+" : ""),
  ]);
  expect(screen.fields.filter(([name]) => isCounted(name)).toSorted()).toEqual(distinct.toSorted());

  for (const { name, rows, others, isExpanded } of screen.values) {
    const cutOff = checkTopValues(toRows(rows), countValues(lines, name), isExpanded ? 100 : 6);
    expect(toNumber(others), `other values of ${name}`).toBe(cutOff);
  }
}

/** The titles are the server's business. The counts must add up, for each level if none is cut off. */
function checkPatterns({ patterns, otherPatterns }: Screen, lines: SentLine[]) {
  const byLevel = countBy(
    patterns,
    ([, level]) => level,
    ([count]) => toNumber(count),
  );
  expect(sum([...byLevel.values()]) + toNumber(otherPatterns)).toBe(lines.length);
  if (!otherPatterns) expect(byLevel).toEqual(countValues(lines, "line_level"));
}

function checkTable({ table, tableSums }: Screen, lines: SentLine[], name: string, isRarestFirst: boolean) {
  const others = checkTopValues(toRows(table), countValues(lines, name), 500, isRarestFirst);
  const missing = lines.filter((line) => !line.fields.has(name)).length;
  const parts = Object.entries({ "All others": others, [`Without ${name}`]: missing }).filter(([, count]) => count > 0);
  expect(toRows(tableSums)).toEqual([...parts, ["Total", lines.length]]);
}

/** Moves over a chart, and returns the tooltip of each step, by its time. A real mouse would take a second for it. */
async function readSteps(chart: Locator): Promise<[time: number, cells: string[][]][]> {
  const tooltips = await chart.evaluate(async (root) => {
    const plot = root.querySelector(".u-over")!;
    const { x, y, width } = plot.getBoundingClientRect();
    const found = new Map<string, string[][]>();
    plot.dispatchEvent(new MouseEvent("mouseenter"));
    // A chart has at most 151 steps.
    for (let left = 0.5; left < width; left += width / 160) {
      plot.dispatchEvent(new MouseEvent("mousemove", { clientX: x + left, clientY: y + 5, movementX: 3 }));
      await new Promise<void>(queueMicrotask);
      const tooltip = root.querySelector(".chart-tooltip");
      if (!tooltip) continue;
      const cells = [...tooltip.querySelectorAll("div")].map((row) =>
        [...row.children].slice(1).map((cell) => cell.textContent),
      );
      found.set(tooltip.firstChild!.textContent!, cells);
    }
    plot.dispatchEvent(new MouseEvent("mouseleave"));
    return [...found];
  });
  return tooltips.map(([time, cells]) => [Date.parse(`${time}Z`) / 1000, cells]);
}

/** Each line must belong to a step. */
async function checkSteps(chart: Locator, lines: SentLine[], check: (cells: string[][], own: SentLine[]) => unknown[]) {
  const steps = await readSteps(chart);
  expect(secondsOf(lines[0])).toBeGreaterThanOrEqual(steps[0][0]);
  const compared = steps.map(([start, cells], index) => {
    const end = steps.at(index + 1)?.[0] ?? Infinity;
    const own = lines.filter((line) => secondsOf(line) >= start && secondsOf(line) < end);
    return check(cells, own).map((side) => [start, side]);
  });
  expect(compared.map(([shown]) => shown)).toEqual(compared.map(([, counted]) => counted));
}

async function checkBars(chart: Locator, lines: SentLine[], name: string) {
  const legend = await chart.locator(".chart-legend button").allTextContents();
  const all = countValues(lines, name);
  const drawn = legend.filter((value) => value !== "all others").map((value): CountRow => [value, all.get(value)!]);
  checkTopValues(
    drawn.toSorted(([, a], [, b]) => b - a),
    all,
    8,
  );

  const seriesOf = (line: SentLine) => (legend.includes(valueOf(line, name)) ? valueOf(line, name) : "all others");
  await checkSteps(chart, lines, (cells, own) => [
    new Map(toRows(cells).filter(([, count]) => count > 0)),
    countBy(own, seriesOf),
  ]);
}

async function checkQuantiles(chart: Locator, lines: SentLine[], name: string) {
  await checkSteps(chart, lines, (cells, own) => {
    const values = own.map((line) => Number(valueOf(line, name))).toSorted((a, b) => a - b);
    function quantile(share: number): string {
      const rank = share * (values.length - 1);
      return formatNumber(values[Math.floor(rank)] * (1 - (rank % 1)) + values[Math.ceil(rank)] * (rank % 1));
    }
    return [Object.fromEntries(cells), own.length > 0 ? { p95: quantile(0.95), median: quantile(0.5) } : {}];
  });
}
