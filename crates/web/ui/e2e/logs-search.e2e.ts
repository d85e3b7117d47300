// Searching logs as people type it: words, keys and pastes, patterns, charts, saved searches and several tenants.

import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import type { Params } from "../src/api/params";
import {
  checkAccessibility,
  checkFitsPhone,
  drawRange,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
  waitUntilLoaded,
} from "./harness";
import { button, click, HOUR, pollQuery, pollTexts, repeat, START, typeQuery } from "./logs/support";

const ouro = await startOuro();
const urlOf = (page: string, params?: Params) => ouro.pageUrl(page, { tenant: "site", ...HOUR, limit: 50, ...params });
const ALL = '{service_name=~".+"}';

beforeAll(async () => {
  const requests = repeat(300, (i): TestLine => {
    const path = ["/", `/orders/${i}`, "/static/app.css"][i % 3];
    const status = i >= 240 && i % 3 === 1 ? 502 : 200;
    const request = `"GET ${path} HTTP/1.1" ${status} ${500 + ((i * 37) % 900)} "-" "Mozilla/5.0"`;
    return [START + 12 * i, `10.0.0.${i % 20} - - [02/Mar/2025:13:00:00 +0000] ${request}`];
  });
  const exception = { exception_type: "KeyError", exception_message: "'DATABASE_URL'", trace_id: "4bf92f3577b34da6" };
  await pushLogs(ouro, "site", { app: "nginx" }, requests);
  await pushLogs(ouro, "site", { app: "shop" }, [
    [START + 1000, "Connection to the database timed out"],
    [START + 2000, "timed job ran out of database rows"],
    [START + 3000, "Internal Server Error: /orders/250", exception],
  ]);
  await pushLogs(ouro, "wiki", { app: "wiki" }, [[START + 1500, "database is ready"]]);
});

const pollStatus = (page: Page) => pollTexts(page.locator("[aria-busy=false] .log-status"));

async function paste(page: Page, text: string) {
  await waitUntilLoaded(page);
  await page.evaluate((copied) => navigator.clipboard.writeText(copied), text);
  await page.keyboard.press("ControlOrMeta+v");
}

test("a filter in another spelling is offered", async () => {
  const page = await openPage(urlOf("logs", { search: "status:502" }));
  const offer = page.getByRole("link", { name: "Show 20 lines with status=502" });
  await offer.waitFor();
  await checkAccessibility(page);
  await offer.click();
  await pollStatus(page).toEqual(["20 lines"]);
});

test("a search that reads every line offers whole words, which the address keeps", async () => {
  const page = await openPage(urlOf("logs", { search: "25" }));
  await page.getByText("This search has to read every line.").waitFor();
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Search whole words, which is faster" }).click();
  await pollQuery(page).toBe(`${ALL} | search words "25"`);
  await page.reload();
  await page.getByRole("button", { name: "Whole words", exact: true, pressed: true }).click();
  await pollQuery(page).toBe(`${ALL} | search "25"`);
});

test("filters find fields in any format, and structured lines show their message first", async () => {
  const json = (status: number) =>
    JSON.stringify({ level: "error", pid: 7, method: "GET", path: "/cart", status, err: "no rows", msg: "panic" });
  const logfmt = 'level=error order=17 msg="charge failed" method=POST path=/pay status=503 duration=2s';
  await pushLogs(ouro, "mixed", { app: "cart" }, [
    [START + 900, json(409)],
    [START + 2700, json(500)],
  ]);
  await pushLogs(ouro, "mixed", { app: "pay" }, [
    [START + 600, "panic at /list?page=2"],
    [START + 1800, logfmt],
  ]);

  const page = await openPage(urlOf("logs", { tenant: "mixed", search: "status>=500" }));
  const rows = page.locator(".log-text");
  await pollTexts(rows).toEqual([
    'error GET /cart 500 panic err="no rows" pid=7',
    expect.stringMatching(/^error POST \/pay 503 2 ?s charge failed order=17/),
  ]);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await button(page, "Raw").click();
  for (const [typed, lines] of Object.entries({
    "app=cart panic": [json(500), json(409)],
    "page=2": ["panic at /list?page=2"],
  })) {
    await page.getByLabel("Search lines").fill(typed);
    await page.keyboard.press("Enter");
    await pollTexts(rows).toEqual(lines);
  }
});

test("words, phrases and pastes find lines and metadata, from any page", async () => {
  const page = await openPage(urlOf("metrics"), {
    permissions: ["clipboard-read", "clipboard-write"],
    expectedErrors: /status of 400.*format_query/,
  });
  await paste(page, "10.0.0.1");
  await pollQuery(page).toBe(`${ALL} | search "10.0.0.1"`);
  await pollStatus(page).toEqual(["15 lines"]);

  await page.reload();
  await waitUntilLoaded(page);
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  for (const [typed, count] of [
    ["out DATABASE timed", "2 lines"],
    ['"timed out"', "1 line"],
    ["database -rows", "2 lines"],
    ["*tion*timed*", "1 line"],
    ["ROWS OR connection", "2 lines"],
    ["KeyError: 'DATABASE_URL'", "1 line"],
  ]) {
    await page.keyboard.press("ControlOrMeta+a");
    await page.keyboard.insertText(typed);
    await page.keyboard.press("Enter");
    await pollStatus(page).toEqual([count]);
  }
  await pollTexts(page.locator(".log-note .log-hit")).toEqual(["KeyError", "'DATABASE_URL'"]);

  await typeQuery(page, "4bf92f3577b34da6");
  await page.keyboard.press("Enter");
  await pollQuery(page).toBe(`${ALL} | search "4bf92f3577b34da6"`);
  await page.locator(".log-time").focus();
  await page.keyboard.press("/");
  await page.keyboard.type("/static/");
  await page.keyboard.press("Enter");
  await pollStatus(page).toEqual(["100 lines"]);
  await drawRange(page, 0.4, 0.6);
  await page.getByText(/^2\d lines$/).waitFor();
  expect(await page.getByLabel("Search lines").inputValue()).toBe("/static/");
});

test("counts errors as Home does, and shows the patterns, a chart and a table of access lines", async () => {
  const range = `start=${START}&end=${START + 3600}`;
  const { applications } = await (await ouro.request("GET", `/api/v1/ouro/overview?${range}`, "site")).json();
  expect(applications.map(({ errors }: { errors: number }) => errors).toSorted()).toEqual([1, 20]);

  const page = await openPage(urlOf("logs"));
  await pollTexts(page.getByLabel("Values of line_level").locator(".value-bar")).toEqual(["info 282", "error 21"]);
  await click(button(page, "Chart request_bytes"));
  const legend = page.locator(".log-field-chart .chart-legend button");
  await pollTexts(legend).toEqual(["p95", "median"]);
  await click(button(page, "Chart request_status"));
  await pollTexts(legend).toEqual(["200", "502"]);
  await click(button(page, "Patterns"));
  await pollTexts(page.locator(".log-patterns :is(.number, a)").nth(5)).toEqual(["GET /orders/<_> 200"]);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await click(page.getByRole("link", { name: "GET /orders/<_> 502" }));
  await pollStatus(page).toEqual(["20 lines"]);
  expect(await page.locator(".log-row[data-level=error]").count()).toBe(20);
  await page.goBack();
  await click(page.getByRole("link", { name: "As a table" }));
  await pollTexts(page.locator(".log-counts tr")).toEqual([
    "ValueLines",
    "200280",
    "50220",
    "Without request_status3",
    "Total303",
  ]);
});

test("a search is saved for the tenant, and the palette leads to it", async () => {
  const query = '{service_name="shop"} | search "timed"';
  const page = await openPage(urlOf("logs"), { colorScheme: "dark" });
  const palette = page.getByRole("combobox", { name: "Search or go to" });
  async function goTo(typed: string, entry: string) {
    await waitUntilLoaded(page);
    await page.keyboard.press("Control+k");
    await palette.fill(typed);
    await page.getByRole("option", { name: entry, selected: true }).waitFor();
    await palette.press("Enter");
  }

  await goTo("sho", "shop Logs of a service");
  await goTo("timed", "timed Search the logs");
  await pollQuery(page).toBe(query);
  await click(button(page, "Saved and recent"));
  await pollTexts(page.getByRole("list", { name: "History" }).getByRole("link")).toEqual([query]);
  await page.getByLabel("Save the current search as").fill("Timeouts");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "Timeouts" }).waitFor();
  await checkAccessibility(page);
  await page.keyboard.press("Escape");

  await goTo("metr", "Metrics Page");
  await page.waitForURL(/\/metrics\?/);
  await page.keyboard.press("/");
  await checkAccessibility(page);
  await page.keyboard.press("Escape");
  await goTo("timeo", "Timeouts Saved search");
  await pollStatus(page).toEqual(["2 lines"]);

  page.on("dialog", (question) => question.accept());
  await click(button(page, "Saved and recent"));
  await click(button(page, "Delete Timeouts"));
  await page.getByText("None yet.").waitFor();
});

test("saved searches stay with their tenant, and a bad one replaces nothing", async () => {
  const path = "/api/v1/ouro/searches";
  const search = { title: "Errors", query: ALL, columns: ["app"] };
  await ouro.request("PUT", `${path}/a`, "team", search);
  for (const [id, body, reason] of [
    ["a", { title: "No query" }, "missing field `query`"],
    ["a", { ...search, title: "" }, "a title has 1 to 200 characters"],
    ["a", { ...search, query: "x".repeat(20_000) }, "the limit is 16384"],
    ["..%2Fa", search, "an id has"],
  ] as const) {
    await expect(ouro.request("PUT", `${path}/${id}`, "team", body)).rejects.toThrow(reason);
  }
  expect(await (await ouro.request("GET", path, "team")).json()).toMatchObject([{ id: "a", ...search }]);
  expect(await (await ouro.request("GET", path, "other")).json()).toEqual([]);
});

test("several tenants are searched together, and a page that needs one says so", async () => {
  const page = await openPage(urlOf("logs", { search: "database" }), { viewport: { width: 390, height: 800 } });
  await click(button(page, "Read several together"));
  await page.getByRole("checkbox", { name: "wiki" }).check();
  await checkAccessibility(page);
  await button(page, "Apply").click();
  await pollTexts(page.locator(".log-time + .log-cell")).toEqual(["site", "site", "wiki", "site"]);

  await page.getByRole("link", { name: "Alerts" }).click();
  await page.getByText("Alerts belong to one tenant").waitFor();
  await page.getByText("More", { exact: true }).click();
  await checkAccessibility(page);
  await page.getByRole("link", { name: "What changed?" }).click();
  await page.waitForURL(/\/changes\?.*tenant=site%7Cwiki/);
});
