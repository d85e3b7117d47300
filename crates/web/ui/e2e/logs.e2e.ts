// The Logs page: filters, columns, exact times, links, the editor and explanations.

import { beforeAll, expect, test } from "vitest";
import type { Params } from "../src/api/params";
import {
  checkAccessibility,
  checkFitsPhone,
  drawRange,
  openPage,
  pushLogs,
  startOuro,
  waitUntilLoaded,
} from "./harness";
import { button, click, HOUR, pollQuery, pollTexts, pushShop, showParams, START, typeQuery } from "./logs/support";

const ouro = await startOuro();
const logsUrl = (params?: Params) => ouro.pageUrl("logs", { tenant: "shop", ...HOUR, limit: 50, ...params });

beforeAll(() => pushShop(ouro, "shop", 1200));

test("filters and arranges lines without a typed query", async () => {
  const page = await openPage(logsUrl(), { viewport: { width: 1280, height: 560 } });
  const status = page.locator(".log-status");
  await pollTexts(status).toEqual(["Newest 50 of 1,320 lines"]);
  await pollTexts(page.locator(".chart-legend button")).toEqual(["error", "warning", "info", "debug"]);
  await click(page.getByRole("button", { name: /^status/ }));
  await pollTexts(page.getByLabel("Values of status").locator(".value-bar")).toEqual([
    "200 1,040",
    "404 120",
    "502 40",
  ]);

  for (const name of ["Column path", "Column status", "Move status left", "Remove column service_name"]) {
    await click(button(page, name));
  }
  await page.reload();
  await pollTexts(page.locator(".log-row").first().locator(".log-cell")).toEqual(["200", "/products/9"]);

  await click(button(page, "Exclude status=200"));
  await pollTexts(status).toEqual(["Newest 50 of 280 lines"]);
  await click(page.getByTitle("Include service_name=shop"));
  await page.getByLabel("Search lines").fill('"timed out"');
  await page.keyboard.press("Enter");
  await pollTexts(status).toEqual(["40 lines"]);
  await pollQuery(page).toBe('{service_name="shop"} | search "timed out" | extract_fields | status!="200"');
  await pollTexts(page.locator(".log-hit").first()).toEqual(["timed out"]);
  await page.goBack();
  await click(button(page, 'Remove status!="200"'));
  await pollTexts(status).toEqual(["Newest 50 of 1,200 lines"]);
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

test("asks for the query's plan only when it is opened", async () => {
  const page = await openPage(logsUrl({ query: '{service_name="shop"} |= "timed out"' }));
  const explained: string[] = [];
  page.on("request", (request) => {
    if (request.url().includes("explain=true")) explained.push(request.url());
  });
  await page.reload();
  await pollTexts(page.locator(".log-status")).toEqual(["40 lines"]);
  expect(explained).toHaveLength(0);

  await click(page.getByText("Query plan"));
  await pollTexts(page.locator(".log-plan dd").first()).toEqual(['{service_name="shop"}']);
  expect(await page.locator(".log-plan").innerText()).toMatch(/: heads \(\d+\) on querier/);
  expect(explained).toHaveLength(1);
  await checkAccessibility(page);
});

test("keeps nanoseconds in order, details, permalink and context", async () => {
  const at = (nanos: number) => `${START}00000000${nanos}`;
  await pushLogs(ouro, "exact", { pod: "a" }, [
    [at(1), "hit 1"],
    [at(3), "same time"],
    [at(3), "hit 3", { user: "7" }],
    [at(5), "after"],
  ]);
  await pushLogs(ouro, "exact", { pod: "b" }, [
    [at(2), "hit 2"],
    [at(4), "hit 4"],
  ]);
  const url = logsUrl({ tenant: "exact", query: '{pod=~".+"} |= "hit"', column: "pod" });
  const page = await openPage(url, { permissions: ["clipboard-read", "clipboard-write"] });
  const [texts, marked] = [page.locator(".log-text"), page.locator(".log-row[aria-current] > span")];
  await pollTexts(texts).toEqual(["hit 4", "hit 3", "hit 2", "hit 1"]);

  await page.locator(".log-time").first().press("ArrowDown");
  await page.keyboard.press("Enter");
  await page.getByText("2025-03-02 14:00:00.000000003 Europe/Berlin").waitFor();
  await click(button(page, "Copy link"));
  const readClipboard = () => page.evaluate(() => navigator.clipboard.readText());
  await expect.poll(readClipboard).toContain(`around=${at(3)}`);

  await click(page.getByRole("link", { name: "Show context" }));
  await pollTexts(texts).toEqual(["hit 1", "same time", "hit 3", "after"]);
  await pollTexts(marked).toEqual(["a", "hit 3"]);
  await page.goto(await readClipboard());
  await pollTexts(texts).toEqual(["hit 1", "hit 2", "hit 3", "hit 4"]);
  await pollTexts(marked).toEqual(["a", "hit 3"]);
});

test("a zoom survives a refresh and a reload, and the page goes on working", async () => {
  const page = await openPage(logsUrl());
  await drawRange(page, 0.4, 0.6);
  const status = (await page.getByText(/Newest 50 of \d{3} lines/).textContent())!;
  const zoomed = page.url();
  await click(button(page, "Run"));
  await page.reload();
  await page.getByText(status).waitFor();
  expect(page.url()).toBe(zoomed);

  const last = await page.locator(".log-row").last().textContent();
  await click(page.getByRole("link", { name: "Continue before" }));
  await pollTexts(page.locator(".log-row").first()).toEqual([last]);
  await click(page.getByRole("link", { name: "What is unusual here?" }));
  await page.waitForURL(/\/changes\?/);
});

test("hovering changes nothing in the list, and a line opens only once", async () => {
  const page = await openPage(logsUrl());
  const rows = page.locator(".log-row");
  for (const opened of [1, 0, 1, 0]) {
    await rows.first().getByRole("button").press("Enter");
    await expect.poll(() => page.locator(".log-details").count()).toBe(opened);
  }
  await waitUntilLoaded(page);
  const changes = await page.locator(".log-list").evaluateHandle((list) => {
    const seen: string[] = [];
    new MutationObserver(([{ type }]) => seen.push(type)).observe(list, {
      subtree: true,
      childList: true,
      attributes: true,
    });
    return seen;
  });
  for (const index of [1, 5, 9]) await rows.nth(index).hover();
  expect(await changes.jsonValue()).toEqual([]);
});

test("the editor completes from the parser and the tenant's data, and underlines errors", async () => {
  const page = await openPage(logsUrl(), { expectedErrors: /status of 400.*format_query/ });
  for (const [typed, choice, completed] of [
    ["{en", "env", "{env"],
    ['{env="prod", app="wo', "worker", '{env="prod", app="worker'],
    ['{app="shop"} | json | took', "took_ms", '{app="shop"} | json | took_ms'],
    ['{app="shop"} | json | path="/che', "/checkout", '{app="shop"} | json | path="/checkout'],
    ['{app="worker"} | logf', "logfmt", '{app="worker"} | logfmt'],
  ]) {
    await typeQuery(page, typed);
    await page.locator(".cm-completionLabel", { hasText: choice }).waitFor();
    await page.keyboard.press("Tab");
    await pollTexts(page.locator(".cm-content")).toEqual([completed]);
  }
  await page.keyboard.press("Enter");
  await page.getByText("Newest 50 of 120 lines").waitFor();
  await page.goBack();
  await pollTexts(page.locator(".cm-content")).toEqual(['{service_name=~".+"}']);
  await typeQuery(page, '{app="é😀"} | status oops');
  await pollTexts(page.locator(".cm-lintRange-error")).toEqual(["oops"]);
});

test("the plain field works if the editor does not load, also for a metric query", async () => {
  const page = await openPage(logsUrl(), { expectedErrors: /richEditor/ });
  await page.route(/richEditor/, (route) => route.abort());
  // The editor may have loaded before the route was set.
  await page.reload();
  // The first missing script makes the page load again, as after an upgrade.
  await Promise.all([page.waitForEvent("load"), page.getByLabel("LogQL query").focus()]);
  await page.getByLabel("LogQL query").fill('sum by (app) (rate({env="prod"}[5m]))');
  await page.keyboard.press("Enter");
  await pollTexts(page.locator(".chart-legend button")).toEqual(['{app="shop"}', '{app="worker"}']);
});

test("says why there are no lines", async () => {
  const page = await openPage(logsUrl({ tenant: "empty" }), { expectedErrors: /status of 400/ });
  await page.getByText("This tenant has no lines in this time range.").waitFor();
  for (const [query, reason] of [
    ['{app="shop"} | oops oops', "parse error at line 1, col 21"],
    ['{env="prod", app="work"}', 'matches app="work". The values of app are "worker", "shop".'],
    ['{ap="shop"}', "There is no label ap, only app, "],
    ['{app="shop"} | line_level="error"', "Put | classify before this filter."],
    ['{app="shop"} | status="502"', "Put | extract_fields before this filter."],
    ['{app="shop"} |= "timed" | json | status="500"', 'The values of status are "502".'],
  ]) {
    await showParams(page, { tenant: "shop", query });
    await page.getByText(reason).first().waitFor();
  }
  await pollTexts(page.locator(".explain .badge")).toEqual(["1,200", "40", "40", "0"]);
});
