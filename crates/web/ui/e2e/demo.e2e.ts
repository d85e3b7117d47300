// A tour of `ouro demo`. With UPDATE=1, it takes the pictures of the manual.

import type { Locator, Page } from "playwright-core";
import { expect, test } from "vitest";
import { type Params, withParams } from "../src/api/params";
import { createDashboard, draftPanel, panelOf } from "./dashboards/page";
import { checkAccessibility, checkFitsPhone, openPage, savePicture, startDemo, waitUntilLoaded } from "./harness";
import { button, click, pollTexts, showParams } from "./logs/support";

const demo = await startDemo();
const REQUESTS = "http_server_request_duration_seconds_count";

const urlOf = (page: string, params: Params = {}) =>
  `${demo.url}/ui/${page}?${withParams({ tenant: "meetups", ...params })}`;
const windowOf = (height: number) => ({ viewport: { width: 1280, height } });
const link = (scope: Page | Locator, name: string | RegExp) => scope.getByRole("link", { name, exact: true });

/** The page must have the notice, and no error. */
async function checkPage(page: Page, picture?: string, part?: Locator): Promise<void> {
  await waitUntilLoaded(page);
  await page.getByRole("note").getByText("made up").waitFor();
  expect(await page.getByRole("alert").allInnerTexts()).toEqual([]);
  if (picture) await savePicture(page, picture, part);
}

async function followSuggestion(name: RegExp): Promise<Page> {
  const page = await openPage(demo.url);
  await link(page.getByRole("navigation", { name: "Suggestions" }), name).click();
  return page;
}

test("Home has three suggestions, and the red tile on the first screen", async () => {
  const page = await openPage(demo.url, windowOf(658));
  const suggestions = page.getByRole("navigation", { name: "Suggestions" }).getByRole("link");
  const tile = page.getByRole("article").first();
  expect(await tile.innerText()).toMatch(/meetup-site.*failing.*DATABASE_URL/s);
  expect(await suggestions.count()).toBe(3);
  await checkPage(page, "home");
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await link(page, "All tenants").click();
  await link(page, /DATABASE_URL/).waitFor();
  expect(await suggestions.count()).toBe(3);
  await checkPage(page, "all-tenants");

  await page.goBack();
  await page.setViewportSize({ width: 390, height: 800 });
  await tile.waitFor();
  await waitUntilLoaded(page);
  expect((await tile.boundingBox())!.y).toBeLessThan(600);
});

test("the first suggestion leads to the lost variable", async () => {
  const page = await followSuggestion(/deploy/);
  await page.getByRole("heading", { name: "after release 42" }).first().waitFor();
  await click(page.getByRole("button", { name: /new error.*KeyError/ }));
  expect(await page.getByLabel("Example").innerText()).toContain('os.environ["DATABASE_URL"]');
  await checkPage(page, "changes");

  await page.goto(urlOf("errors"));
  await click(link(page, /DATABASE_URL/));
  await page.getByLabel("History").getByText("release 42").first().waitFor();
  await checkPage(page, "error");
});

test("the second suggestion leads to the repeated query", async () => {
  const page = await followSuggestion(/slow/);
  const repeats = link(page.locator(".operations"), /the same SELECT, 84 times/).first();
  await repeats.waitFor();
  await checkPage(page, "traces");

  await click(repeats);
  await page.getByRole("region", { name: "Span", exact: true }).getByText("FROM speakers").first().waitFor();
  await checkPage(page, "trace");

  await page.goto(urlOf("traces", { view: "graph" }));
  await page.getByRole("group", { name: "meetup-site", exact: true }).getByText("fail").waitFor();
  await checkPage(page, "service-graph");
});

test("the third suggestion leads to the upload and the downloads of the package", async () => {
  const page = await followSuggestion(/package/);
  const lines = page.getByRole("region", { name: "Lines" });
  await lines.getByText("sends the environment to another host").waitFor();
  await lines.getByText(".whl").first().waitFor();
  await checkPage(page);
});

test("lines have fields and patterns", async () => {
  const page = await openPage(urlOf("logs", { search: "status>=500" }), windowOf(660));
  await page.locator(".log-text").first().waitFor();
  await checkPage(page, "logs-structured");

  await page.goto(urlOf("logs", { limit: 50 }));
  await click(button(page, "Column request_status"));
  await checkPage(page, "logs");

  await page.setViewportSize(windowOf(800).viewport);
  await click(button(page, "Chart request_status"));
  await pollTexts(page.locator(".log-field-chart .chart-legend button")).toEqual(["200", "500"]);
  await click(button(page, "Patterns"));
  await page.locator(".log-patterns a").first().waitFor();
  await checkPage(page, "logs-patterns");
});

test("metrics can be grouped and explained", async () => {
  const page = await openPage(urlOf("metrics"), windowOf(650));
  await page.getByLabel("Find by name or help text").fill("http_server");
  await click(page.locator(".metric-entry", { hasText: "duration_seconds_bucket" }));
  await click(button(page, "Group by http_route"));
  await page.locator(".chart-legend").getByText("/schedule").waitFor();
  await checkPage(page, "metrics");

  await showParams(page, {
    query: `sum by (job, http_route) (rate(${REQUESTS}[5m])) / sum by (job) (up)`,
    view: "explain",
  });
  await page.getByText("only the left side has http_route").waitFor();
  await checkPage(page, "metrics-explain");
});

test("an application has a dashboard, and a visitor can build another", async () => {
  const page = await openPage(urlOf("dashboards", { id: "application", "var-application": "meetup-site" }));
  await page.locator(".u-over").first().waitFor();
  await checkPage(page, "dashboards");

  await page.goto(urlOf("dashboards"));
  await createDashboard(page, "Servers");
  const editor = await draftPanel(page, { title: "Memory", query: "process_resident_memory_bytes" });
  await editor.getByRole("textbox", { name: "Legend" }).fill("{{job}}");
  await editor.locator(".chart-legend").getByText("meetup-site", { exact: true }).waitFor();
  await checkPage(page, "panel-editor", editor);
});

test("an alert fires, and the red tile offers others", async () => {
  const page = await openPage(urlOf("alerts"), { expectedErrors: /status of 404/ });
  await click(page.getByRole("button", { name: "ManyFailedRequests" }).first());
  await button(page, "threshold").waitFor();
  await checkPage(page, "alerts");

  await link(page, "Home").click();
  const tile = panelOf(page, "meetup-site");
  const dialog = page.getByRole("dialog");
  await click(tile.getByRole("switch"));
  await dialog.waitFor();
  await checkPage(page, "subscription", dialog);
  await page.keyboard.press("Escape");

  await tile.getByRole("button", { name: "Custom alert" }).click();
  await button(page, "Failed requests").click();
  await dialog.getByText("It would have fired").waitFor();
  await checkPage(page, "alert-form", dialog);
});

test("the pages for managers have the notice", async () => {
  const page = await openPage(urlOf("usage"), windowOf(940));
  await page.getByLabel("By tenant").getByText("packages").waitFor();
  await checkPage(page, "usage");

  await page.goto(urlOf("operator"));
  await link(page, "packages").waitFor();
  await checkPage(page, "operator-tenants");

  await page.setViewportSize(windowOf(440).viewport);
  await page.goto(urlOf("services"));
  await page.getByText("Namespace meetup-site, in the tenant platform").waitFor();
  await checkPage(page, "services");

  for (const url of [urlOf("figures"), urlOf("reports"), urlOf("status"), `${demo.url}/auth`]) {
    await page.goto(url);
    await checkPage(page);
  }
});

test("a visitor looks up a package, and gets the count of its lines", async () => {
  // Traffic goes on, and a look-up is cached. So the lines are counted before and after it.
  const countLines = async () => {
    const params = { query: '{container="downloads"} |= "|quillfeather|"', since: "30d", limit: "5000" };
    const url = `${demo.url}/loki/api/v1/query_range?${withParams(params)}`;
    const response = await fetch(url, { headers: { "X-Scope-OrgID": "packages" } });
    const { data } = (await response.json()) as { data: { result: { values: unknown[] }[] } };
    return data.result.flatMap((stream) => stream.values).length;
  };
  const page = await openPage(demo.statusUrl);
  await page.getByLabel("Look up by project").fill("QuillFeather");
  const before = await countLines();
  await click(button(page, "Look up"));
  const shown = Number((await page.locator("#recent_total").innerText()).replaceAll(/\D/g, ""));
  expect(before).toBeGreaterThan(100);
  expect(shown).toBeGreaterThanOrEqual(before);
  expect(shown).toBeLessThanOrEqual(await countLines());

  await page.getByRole("heading", { name: "By version" }).waitFor();
  await checkPage(page);
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

test("the status page and the closed report have the notice, also on paper", async () => {
  const page = await openPage(demo.statusUrl, { viewport: { width: 940, height: 760 }, colorScheme: "dark" });
  await page.getByText("is disrupted").waitFor();
  await page.getByRole("heading", { name: "Capacity" }).waitFor();
  await checkPage(page);
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await page.goto(`${demo.statusUrl}/embed.html`);
  await checkPage(page);

  await page.emulateMedia({ colorScheme: "light" });
  await page.goto(demo.reportUrl);
  await page.getByText("These figures are final").waitFor();
  await page.getByText("Market value of hosting", { exact: true }).waitFor();
  await checkPage(page, "report");
  await page.emulateMedia({ media: "print" });
  await checkPage(page);
});
