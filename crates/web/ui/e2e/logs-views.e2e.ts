// What the walk of `logs-numbers` does not reach: tails, traces, unrun queries, and a value in another place.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";
import { button, click, HOUR, pollQuery, pollTexts, repeat, START, typeQuery } from "./logs/support";

const ouro = await startOuro();

async function savedRows(page: Page, format: string): Promise<string[]> {
  const [download] = await Promise.all([page.waitForEvent("download"), click(button(page, format))]);
  return readFileSync(await download.path(), "utf8")
    .trim()
    .split("\n");
}

test("a value counts in lines that are not listed and have it in another place", async () => {
  await pushLogs(
    ouro,
    "places",
    { app: "new", env: "prod" },
    repeat(60, (i) => [START + 600 + i, '{"customer":"acme"}']),
  );
  await pushLogs(
    ouro,
    "places",
    { app: "old" },
    repeat(30, (i) => [START + i, "customer=acme env=prod legacy=1"]),
  );
  const page = await openPage(
    ouro.pageUrl("logs", { tenant: "places", ...HOUR, limit: 50, fields: "customer,env,legacy" }),
  );
  for (const filter of ["customer=acme", "env=prod"]) {
    await click(page.getByTitle(`Include ${filter}`));
    await pollQuery(page).toContain(filter.split("=")[0]);
    await pollTexts(page.locator("[aria-busy=false] .log-status")).toEqual(["Newest 50 of 90 lines"]);
  }
  await page.getByLabel("Find a field").fill("legacy");
  await pollTexts(page.locator(".value-bar")).toEqual(["1 30"]);
});

test("removing all filters shows all lines again", async () => {
  await pushLogs(ouro, "removed", { app: "a", env: "prod" }, [[START, "first"]]);
  await pushLogs(ouro, "removed", { app: "b" }, [[START, "second"]]);
  const page = await openPage(ouro.pageUrl("logs", { tenant: "removed", ...HOUR, fields: "service_name,env" }));
  for (const filter of ["service_name=a", "env=prod"]) {
    await click(page.getByTitle(`Include ${filter}`));
    await pollQuery(page).toContain(`"${filter.split("=")[1]}"`);
  }
  for (const filter of ['service_name="a"', 'env="prod"']) await click(button(page, `Remove ${filter}`));
  await pollTexts(page.locator(".log-status")).toEqual(["2 lines"]);
});

test("a table has a row for the values that it cuts off, and its file has them all", async () => {
  const lines = repeat(2400, (i): TestLine => [START + i, `user=u${i % 1200}`]);
  await pushLogs(ouro, "many", { app: "a" }, [...lines, [START, "nobody"]]);
  const page = await openPage(ouro.pageUrl("logs", { tenant: "many", ...HOUR, limit: 50, chart: "user", table: 1 }));
  await pollTexts(page.locator("tfoot td")).toEqual(["All others", "1,400", "Without user", "1", "Total", "2,401"]);
  expect(await savedRows(page, "CSV")).toHaveLength(1202);
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

test("the lines of a tail are in its export, and in the list after it", async () => {
  await pushLogs(ouro, "live", { app: "a" }, [[nowSeconds() - 60, "before"]]);
  const page = await openPage(ouro.pageUrl("logs", { tenant: "live", live: 1, column: "n" }));
  await page.getByText("Following").waitFor();
  // A held tail does not move the range.
  await button(page, "Pause").click();
  async function pushAfterRange(text: string) {
    const time = nowSeconds() + 1;
    await expect.poll(nowSeconds).toBeGreaterThan(time);
    await pushLogs(ouro, "live", { app: "a" }, [[time, text]]);
  }

  await pushAfterRange("tailed n=1");
  await click(button(page, "Export"));
  expect(await savedRows(page, "Plain text")).toEqual(["before", "tailed n=1"]);
  await page.keyboard.press("Escape");
  await button(page, "Pause").click();
  await pollTexts(page.locator(".log-cell")).toEqual(["1", ""]);

  await pushAfterRange("tailed n=2");
  await button(page, "Live").click();
  await pollTexts(page.locator(".log-status")).toEqual(["3 lines"]);
});

test("going back from a trace opens the line again", async () => {
  await pushLogs(ouro, "traced", { app: "a" }, [[START, "failed trace_id=4bf92f3577b34da6a3ce929d0e0e4736"]]);
  const page = await openPage(ouro.pageUrl("logs", { tenant: "traced", ...HOUR }), { expectedErrors: /status of 404/ });
  await click(page.locator(".log-time"));
  await click(page.getByRole("link", { name: "Open trace" }));
  await page.waitForURL(/\/traces\?/);
  await page.goBack();
  await pollTexts(page.locator(".log-details pre")).toEqual([expect.stringContaining("failed")]);
});

test("a reload moves the range of a search, and its address does not", async () => {
  const page = await openPage(ouro.pageUrl("logs", { tenant: "shared", search: "x" }));
  await page.waitForURL(/shown=/);
  const address = page.url();
  await page.reload();
  await page.getByRole("button", { name: /^Last 1 h/ }).waitFor();

  const opened = await openPage(address);
  await opened.waitForURL(/from=.*to=/);
  const { from, to } = Object.fromEntries(new URL(opened.url()).searchParams);
  expect(address).toContain(`shown=${Date.parse(from) / 1000}-${Date.parse(to) / 1000}`);
});

test("the buttons of an editor take the query that is typed, before it has run", async () => {
  const page = await openPage(ouro.pageUrl("logs", { tenant: "typed", ...HOUR, query: '{app="ran"}' }));
  await typeQuery(page, '{app="typed"}');
  await button(page, "Alert on this").click();
  await page.getByRole("dialog").getByText('{app="typed"}').first().waitFor({ state: "attached" });

  await page.goto(ouro.pageUrl("logs", { tenant: "typed", ...HOUR, query: '{app="ran"}' }));
  await page.getByLabel("Search lines").pressSequentially("quota");
  await button(page, "Alert on this").click();
  await page.getByRole("dialog").getByText("quota").first().waitFor({ state: "attached" });
  await page.keyboard.press("Escape");
  await button(page, "Run").click();
  await page.waitForURL(/quota/);

  await page.goto(ouro.pageUrl("metrics", { tenant: "typed", ...HOUR }));
  await typeQuery(page, "vector(1)");
  await button(page, "Add query").click();
  await page.locator(".editor-field").last().click();
  await page.keyboard.insertText("vector(2)");
  await page.keyboard.press("Enter");
  await pollTexts(page.locator(".chart-legend button")).toEqual(["1: vector(1)", "2: vector(2)"]);
});
