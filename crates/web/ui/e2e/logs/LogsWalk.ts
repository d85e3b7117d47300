// A visitor who uses the Logs page at random, and knows which lines each view must have.

import { readFileSync } from "node:fs";
import type { Locator, Page } from "playwright-core";
import { expect, vi } from "vitest";
import { drawRange, TIMEOUT_MS, waitUntilLoaded } from "../harness";
import {
  checkScreen,
  checkTopValues,
  countBy,
  type CountRow,
  countValues,
  isCounted,
  secondsOf,
  valueOf,
} from "./screenNumbers";
import { button } from "./support";
import { type Dice, PLAIN_VALUES, type SentLine, WORDS } from "./untidyLines";

interface FieldFilter {
  name: string;
  operator: "=" | "!=";
  value: string;
  /** The page may put a label in the selector, which then says nothing about the text of lines. */
  isInSelector?: boolean;
}

const PRESET_SECONDS: Record<string, number> = { "now-5m": 300, "now-15m": 900, "now-1h": 3600, "now-3h": 10_800 };

const filterText = ({ name, operator, value }: FieldFilter) => name + operator + JSON.stringify(value);

/** Stops the page's clock, so that no result depends on the time of day. */
export const setClock = (page: Page, seconds: number) => page.addInitScript(`Date.now = () => ${seconds * 1000}`);

/** Also removes the apostrophe that keeps a cell from being a formula. */
function parseCsv(text: string): string[][] {
  const rows: string[][] = [[]];
  for (const [, quoted, plain, end] of text.matchAll(/(?:"((?:[^"]|"")*)"|([^,\n]*))([,\n])/g)) {
    rows.at(-1)!.push((quoted?.replaceAll('""', '"') ?? plain).replace(/^'=/, "="));
    if (end === "\n") rows.push([]);
  }
  return rows.slice(0, -1);
}

export class LogsWalk {
  /** What was done, for the report of a failure. */
  readonly trail: string[] = [];
  private readonly checkedCharts = new Set<string>();
  private filters: FieldFilter[] = [];
  private search: { typed: string; keeps: (line: SentLine) => boolean } = { typed: "", keeps: () => true };

  constructor(
    private readonly page: Page,
    private readonly sent: SentLine[],
    private readonly now: number,
    private readonly dice: Dice,
  ) {}

  /** Does one of the things that the screen offers, and then compares its numbers. */
  async step(): Promise<void> {
    const { openField, filter, removeFilter, type, setRange, toggle, chart, useChart, openLine, save, share } = this;
    const often = [openField, filter, setRange, chart, useChart];
    const action = this.dice.pick([
      ...often,
      ...often,
      useChart,
      removeFilter,
      type,
      type,
      toggle,
      toggle,
      openLine,
      save,
      share,
    ]);
    const steps = this.trail.length;
    await action.call(this);
    await (this.trail.length > steps ? this.check() : this.step());
  }

  /** Numbers arrive one by one, so a difference counts only if it stays. */
  async check(page = this.page, checkedCharts = this.checkedCharts): Promise<void> {
    const lines = this.lines();
    await waitUntilLoaded(page);
    await vi.waitFor(() => checkScreen(page, lines, checkedCharts), TIMEOUT_MS / 4);
  }

  private param(name: string): string | null {
    return new URL(this.page.url()).searchParams.get(name);
  }

  /** Oldest first. */
  private lines(): SentLine[] {
    const [start, end] = [this.param("from") ?? "now-1h", this.param("to") ?? "now"].map((time) => {
      const millis = time.startsWith("now") ? 1000 * (this.now - (PRESET_SECONDS[time] ?? 0)) : Date.parse(time);
      return BigInt(millis) * 1_000_000n;
    });
    const passes = (line: SentLine, { name, operator, value, isInSelector }: FieldFilter) => {
      const own = isInSelector && name !== "service_name" ? line.stream[name] : valueOf(line, name);
      return (own === value) === (operator === "=");
    };
    return this.sent
      .filter(({ timeNs }) => timeNs >= start && timeNs < end)
      .filter((line) => this.search.keeps(line) && this.filters.every((filter) => passes(line, filter)));
  }

  private async changeView(title: string, change: () => Promise<unknown>): Promise<void> {
    const before = this.page.url();
    this.trail.push(title);
    await change();
    await vi.waitUntil(() => this.page.url() !== before, { timeout: TIMEOUT_MS, interval: 5 });
  }

  /** Does nothing if the screen does not have it. */
  private async click(title: string, target: Locator): Promise<void> {
    if (await target.count()) await this.changeView(title, () => target.click());
  }

  private async download(title: string, target: Locator): Promise<string> {
    this.trail.push(title);
    const [file] = await Promise.all([this.page.waitForEvent("download"), target.click()]);
    return readFileSync(await file.path(), "utf8");
  }

  private async pickField(): Promise<string | undefined> {
    const names = (await this.page.locator(".log-field .grow").allTextContents()).filter(isCounted);
    return this.dice.pick([...names, ...names.filter((name) => ["ticket", "weight", "env"].includes(name))]);
  }

  private async openField(): Promise<void> {
    const name = await this.pickField();
    if (!name) return;
    await this.click(`open ${name}`, this.page.locator(".log-field").getByText(name, { exact: true }));
    await waitUntilLoaded(this.page);
    const more = this.page.getByLabel(`Values of ${name}`, { exact: true }).getByText("More values");
    if (this.dice.oneIn(3) && (await more.count())) await more.click();
  }

  private async filter(): Promise<void> {
    const name = await this.pickField();
    if (!name) return;
    const list = this.page.getByLabel(`Values of ${name}`, { exact: true });
    if (!(await list.count())) {
      await this.click(`open ${name}`, this.page.locator(".log-field").getByText(name, { exact: true }));
      await this.check();
    }

    const values = await list.locator(".value-bar .grow").allTextContents();
    const value = this.dice.pick(values);
    const operator = this.dice.pick(["=", "!="] as const);
    const target = list.locator(operator === "=" ? ".value-bar" : ".icon-button").nth(values.indexOf(value));
    await this.addFilter({ name, operator, value }, target);
  }

  private async addFilter(filter: FieldFilter, target: Locator): Promise<void> {
    if (this.filters.some(({ name, value }) => name === filter.name && value === filter.value)) return;
    await this.click(filterText(filter), target);
    const isInSelector = this.param("query")!.split("}")[0].includes(filterText(filter));
    // The selector must not lose a line that the value was counted with.
    const counted = this.lines().filter(
      (line) => (valueOf(line, filter.name) === filter.value) === (filter.operator === "="),
    );
    this.filters.push({ ...filter, isInSelector });
    expect(this.lines().length).toBe(counted.length);
  }

  private async removeFilter(): Promise<void> {
    const filter = this.dice.pick(this.filters);
    if (!filter) return;
    const names = [filterText(filter), `(${filterText(filter)})`];
    const [plain, inParentheses] = names.map((name) => button(this.page, `Remove ${name}`));
    await this.changeView(`remove ${names[0]}`, () => plain.or(inParentheses).click());
    this.filters = this.filters.filter((other) => other !== filter);
  }

  private async type(): Promise<void> {
    const [a, b] = [this.dice.pick(WORDS), this.dice.pick(WORDS)];
    const [name, value] = [this.dice.pick(["by", "größe", "shop.zone", "offset"]), this.dice.pick(PLAIN_VALUES)];
    const has = (line: SentLine, text: string) => line.message.includes(text);
    const searches: Record<string, (line: SentLine) => boolean> = {
      "": () => true,
      [a.toUpperCase()]: (line) => has(line, a),
      [`"${a} ${b}"`]: (line) => has(line, `${a} ${b}`),
      [`${a} OR ${b}`]: (line) => has(line, a) || has(line, b),
      [`-"${a}"`]: (line) => !has(line, a),
      [`${name}=${value}`]: (line) => valueOf(line, name.replace(".", "_")).toLowerCase() === value.toLowerCase(),
      [`weight>=250 -"${b}"`]: (line) => Number(valueOf(line, "weight")) >= 250 && !has(line, b),
    };
    const [typed, keeps] = this.dice.pick(Object.entries(searches));
    if (typed === this.search.typed) return;
    await this.changeView(`search ${typed}`, async () => {
      await this.page.getByLabel("Search lines").click();
      await this.page.keyboard.press("ControlOrMeta+a");
      await this.page.keyboard.press("Backspace");
      await this.page.keyboard.insertText(typed);
      await this.page.keyboard.press("Enter");
    });
    this.search = { typed, keeps };
  }

  private async setRange(): Promise<void> {
    const { page, dice } = this;
    const way = dice.pick(["preset", "preset", "typed", "drag", "continue"]);
    if (way === "continue") return this.click("continue", page.getByRole("link", { name: /^Continue/ }));
    if (way === "drag") {
      const lines = this.lines();
      if (lines.length === 0 || secondsOf(lines.at(-1)!) - secondsOf(lines[0]) < 60) return;
      return this.changeView("zoom", () => drawRange(page, 0.05 + dice.below(40) / 100, 0.6 + dice.below(35) / 100));
    }

    const [from, name] = dice.pick(Object.entries({ "now-5m": "5 min", "now-15m": "15 min", "now-3h": "3 h" }));
    if (way === "preset" && from === this.param("from")) return;
    // Both ends lie at a line, or just after one.
    const first = dice.below(this.sent.length - 1);
    const last = Math.min(first + dice.below(dice.pick([30, 3000])), this.sent.length - 1);
    const start = secondsOf(this.sent[first]) + dice.below(2);
    const end = Math.max(start + 1, secondsOf(this.sent[last]) + dice.below(2));
    const [typedStart, typedEnd] = [start, end].map((time) =>
      new Date(time * 1000).toISOString().slice(0, 19).replace("T", " "),
    );
    await this.changeView(way === "preset" ? from : `${typedStart} to ${typedEnd}`, async () => {
      await page.getByTitle("Time range").click();
      if (way === "preset") return page.getByRole("dialog").getByText(`Last ${name}`, { exact: true }).click();
      await page.getByLabel("From", { exact: true }).fill(typedStart);
      await page.getByLabel("To", { exact: true }).fill(typedEnd);
      await page.keyboard.press("Enter");
    });
  }

  private async toggle(): Promise<void> {
    const otherTab = this.param("view") ? "Lines" : "Patterns";
    const column = `Column ${await this.pickField()}`;
    const name = this.dice.pick([otherTab, otherTab, "Oldest first", "Explain", column, column]);
    await this.click(name, this.page.locator(".side-panel, .log-toolbar").getByRole("button", { name, exact: true }));
  }

  private async chart(): Promise<void> {
    const name = `Chart ${await this.pickField()}`;
    await this.click(name, button(this.page, name));
  }

  private async useChart(): Promise<void> {
    const name = this.param("chart");
    if (!name) return this.chart();
    const chart = this.page.locator(".log-field-chart");
    const link = chart.getByRole("link", { name: /^As a (?:table|chart)/ });
    if (!(await link.count())) return this.click("count", chart.getByRole("button", { name: "Lines by value" }));

    const way = this.dice.pick(
      this.param("table") ? ["switch", "sort", "save", "save", "query"] : ["switch", "switch", "query"],
    );
    if (way === "switch") return this.click("chart or table", link);
    if (way === "sort") return this.click("sort", chart.getByRole("button", { name: "Lines" }));
    if (way === "query") return this.followQuery(name);

    const [header, ...rows] = parseCsv(
      await this.download("save the table", chart.getByRole("button", { name: "CSV" })),
    );
    expect(header).toEqual([name, "lines"]);
    expect(new Map(rows.map(([value, lines]) => [value, Number(lines)]))).toEqual(
      countBy(this.lines(), (line) => valueOf(line, name)),
    );
  }

  /** Leaves the lines for the query behind the chart, saves its table and its graph, and goes back. */
  private async followQuery(name: string): Promise<void> {
    const { page } = this;
    const counts = countValues(this.lines(), name);
    if (counts.size === 0) return;
    await this.click("as a query", page.getByRole("link", { name: "As a query" }));
    const tabs = this.param("view") ? ["Table", "Graph"] : ["Graph", "Table"];
    for (const tab of tabs) {
      if (tab === tabs[1]) await this.click(tab, button(page, tab));
      await page.locator(tab === "Table" ? ".metric-table" : ".chart-plot[aria-label=Graph]").waitFor();
      const [, ...rows] = parseCsv(await this.download(`save the ${tab}`, button(page, "CSV")));
      expect(
        countBy(
          rows,
          ([value]) => value,
          ([, , lines]) => Number(lines),
        ),
      ).toEqual(counts);
      if (tab === "Graph") continue;

      // A label that all rows have gets no column.
      const cells = await page
        .locator(".metric-table tbody tr")
        .evaluateAll((all) => all.map((row) => [...row.children].map((cell) => cell.textContent)));
      const shown = cells.map((row): CountRow => [row.at(-2) ?? [...counts.keys()][0], Number(row.at(-1))]);
      checkTopValues(
        shown.toSorted(([, a], [, b]) => b - a),
        counts,
        Infinity,
      );
    }
    await page.goBack();
    await page.goBack();
  }

  private async openLine(): Promise<void> {
    const times = this.page.locator(".log-time");
    const index = this.dice.below(Math.min(await times.count(), 12));
    const line = (this.param("oldest") ? this.lines() : this.lines().toReversed())[index];
    if (!line) return;
    await this.changeView(`open line ${index}`, () => times.nth(index).press("Enter"));
    const details = this.page.locator(".log-details");
    await details.waitFor();
    const [names, values] = await Promise.all(
      ["dt .truncate", "dd"].map((part) => details.locator(part).allTextContents()),
    );
    const shown = names.map((name, at) => [name, values[at]] as const).filter(([name]) => isCounted(name));
    expect(new Map(shown)).toEqual(line.fields);

    const [name, value] = this.dice.pick(shown);
    await this.addFilter({ name, operator: "=", value }, button(this.page, `Include this ${name}`));
    await this.check();
    await this.click("close the line", this.page.locator(".log-time[aria-expanded=true]"));
  }

  private async save(): Promise<void> {
    const { page } = this;
    const lines = this.lines();
    const format = this.dice.pick(["CSV", "CSV", "JSON lines", "Plain text"]);
    await button(page, "Export").click();
    const dialog = page.getByRole("dialog");
    const file = await this.download(`export ${format}`, dialog.getByRole("button", { name: format }));
    if (lines.length > 0) await dialog.getByText(`Saved ${lines.length.toLocaleString("en")} line`).waitFor();
    await page.keyboard.press("Escape");

    const timeOf = (line: SentLine) =>
      `${new Date(secondsOf(line) * 1000).toISOString().slice(0, 20)}${String(line.timeNs).slice(-9)}Z`;
    const rows = file.split("\n").slice(0, -1);
    if (format === "Plain text") expect(rows).toEqual(lines.map(({ text }) => text));
    else if (format === "JSON lines") {
      const wanted = lines.map((line) => ({
        time: timeOf(line),
        labels: line.stream,
        metadata: line.metadata,
        line: line.text,
      }));
      expect(rows.map((row) => JSON.parse(row))).toMatchObject(wanted);
    } else {
      const [header, ...cells] = parseCsv(file);
      const columns = header.slice(1, -1);
      expect(cells).toEqual(
        lines.map((line) => [timeOf(line), ...columns.map((name) => valueOf(line, name)), line.text]),
      );
    }
  }

  /** Someone opens the address five hours later. */
  private async share(): Promise<void> {
    if (!this.param("query")) return;
    this.trail.push("share");
    const later = await this.page.context().newPage();
    await setClock(later, this.now + 5 * 3600);
    await later.goto(this.page.url());
    await this.check(later, new Set());
    await later.close();
  }
}
