// Imports, pins, arranges and shares dashboards.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { click, importFile, panelOf, reveal, saveDashboard } from "./dashboards/page";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  pushMetrics,
  startOuro,
  waitUntilLoaded,
} from "./harness";

const SHOP = join(import.meta.dirname, "dashboards/fixtures/shop.json");
const tenant = "dashboards";
const ouro = await startOuro({ web: { grafana_url: "https://grafana.example.org" } });

const guarded = await startOuro({ access: { mode: "tokens" } });

const save = (id: string, json: object) => ouro.request("PUT", `/api/v1/ouro/dashboards/${id}`, tenant, json);

beforeAll(async () => {
  const time = nowSeconds() - 30;
  for (const [region, host, queue] of [
    ["east", "a.1", 3],
    ["east", "b+2", 4],
    ["west", "c", 9],
  ] as const) {
    await pushMetrics(ouro, tenant, [
      { name: "shop_queue", labels: { region, host }, samples: [[time, queue]] },
      { name: "shop_cache_bytes", labels: { region, host }, samples: [[time, queue * 1024]] },
    ]);
  }
  await pushLogs(ouro, tenant, { service_name: "shop" }, [[time, "<b>ann</b> signed in"]]);
});

test("a Grafana dashboard opens, follows its variables, and names what it leaves out", async () => {
  const page = await openPage(ouro.pageUrl("dashboards", { tenant }));
  await importFile(page, SHOP);
  const queues = () => page.locator("[data-type=stat] :is(h3, data)").allTextContents();
  await expect.poll(queues).toEqual(["Queue of a.1", "3", "Queue of b+2", "4"]);
  expect(page.url()).toContain("from=now-30m");

  const hosts = await reveal(panelOf(page, "Hosts"));
  await click(hosts, "Queue");
  await expect.poll(() => hosts.locator("tbody tr:first-child td").allTextContents()).toEqual(["c", "9", "9 KiB"]);
  expect(await hosts.textContent()).toContain("Ignored: transformation “regression”");
  const unknown = await reveal(panelOf(page, "Customers"));
  expect(await unknown.textContent()).toContain("“geomap”");
  const linkTo = (name: string) => unknown.getByRole("link", { name }).getAttribute("href");
  expect(await linkTo("Metrics")).toContain("query=shop_queue");
  expect(await linkTo("Grafana")).toMatch(/org\/d\/shop\?.*viewPanel=5/);
  const notes = await reveal(panelOf(page, "Notes"));
  expect(await notes.locator("p").textContent()).toMatch(/^Region east run help/);
  expect(await notes.locator("a, b, img, script").count()).toBe(1);
  await checkAccessibility(page);

  await click(page, "host: All");
  await page.getByRole("checkbox", { name: "b+2" }).check();
  await click(page, "Apply");
  await expect.poll(queues).toEqual(["Queue of b+2", "4"]);
  await page.getByRole("combobox", { name: "region" }).selectOption("west");
  await expect.poll(queues).toEqual(["Queue of c", "9"]);
  await page.goBack();
  await expect.poll(queues).toEqual(["Queue of b+2", "4"]);

  const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Export")]);
  const read = (path: string) => JSON.parse(readFileSync(path, "utf8"));
  expect(read(await download.path())).toEqual({ ...read(SHOP), id: null });
  await checkFitsPhone(page);
});

test("an import explains bad input and asks before it replaces, and a bad panel fails alone", async () => {
  await save("twice", { title: "Twice", panels: [] });
  const page = await openPage(ouro.pageUrl("dashboards", { tenant }), { expectedErrors: /status of 400/ });
  const paste = async (text: string) => {
    await page.getByLabel("Or paste").fill(text);
    await click(page, "Import");
  };
  await click(page, "Import from Grafana");
  await paste("{");
  await page.getByText("This is not JSON").waitFor();
  const panels = [
    { title: "Query", type: "stat", targets: [{ expr: "sum(" }] },
    { title: "Settings", type: "stat", targets: [{ expr: "1" }], fieldConfig: { overrides: 7 } },
    { title: "Good", type: "stat", targets: [{ expr: "41 + 1" }] },
  ];
  await paste(JSON.stringify({ title: "Twice", panels }));
  await page.getByLabel("exists already").selectOption("Replace it");
  await click(page, "Import");
  await panelOf(page, "Query").getByRole("alert").waitFor();
  await panelOf(page, "Settings").getByText("Cannot draw").waitFor();
  await panelOf(page, "Good").getByText("42").waitFor();
  expect(new URL(page.url()).searchParams.get("id")).toBe("twice");
});

test("panels load when they come into sight", async () => {
  const panels = Array.from({ length: 30 }, (_, n) => ({ title: `P${n}`, type: "stat", targets: [{ expr: `${n}` }] }));
  await save("long", { title: "Long", panels });
  const page = await openPage(ouro.pageUrl("dashboards", { tenant, id: "long" }));
  await reveal(panelOf(page, "P0"));
  await reveal(panelOf(page, "P29"));
  await waitUntilLoaded(page);
  const requests = await page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
  expect(requests.filter((url) => url.includes("query_range")).length).toBeLessThan(10);
});

test("pinned panels can be moved and removed, and their dashboard renamed and deleted", async () => {
  const page = await openPage("about:blank");
  for (const [explorer, query] of [
    ["metrics", "vector(1)"],
    ["logs", '{service_name="shop"}'],
  ]) {
    await page.goto(ouro.pageUrl(explorer, { tenant: "pins", query }));
    await click(page, "Pin");
    await page.getByLabel("Title of the panel").fill(explorer);
    await page.getByRole("combobox", { name: "Dashboard" }).waitFor();
    await click(page.getByRole("dialog"), "Pin");
    await page.getByText("Open the dashboard").click();
  }
  const titles = () => page.locator("article h3").allTextContents();
  await expect.poll(titles).toEqual(["metrics", "logs"]);
  await click(page, "Edit");
  await panelOf(page, "logs").getByRole("button", { name: "Move", exact: true }).press("ArrowUp");
  await expect.poll(titles).toEqual(["logs", "metrics"]);
  await click(panelOf(page, "metrics"), "Remove");
  await click(page, "Settings");
  await page.getByLabel("Title").fill("Überblick");
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: "Überblick" }).waitFor();
  await saveDashboard(page);
  await page.reload();
  await expect.poll(titles).toEqual(["logs"]);
  await click(page, "Delete");
  await click(page.getByRole("dialog"), "Delete");
  await page.getByText("No saved dashboards").waitFor();
});

test("a public link shows the frozen dashboard until it is revoked", async () => {
  const panels = [
    { title: "Queue", type: "stat", targets: [{ expr: 'shop_queue{region="$region"}' }] },
    { title: "Orders that wait for a payment", type: "stat", targets: [{ expr: "vector(1)" }] },
    { title: "Lines", type: "logs", targets: [{ expr: '{service_name="shop"}' }] },
  ];
  await save("status", { title: "Status", panels, templating: { list: [{ name: "region", type: "textbox" }] } });
  const page = await openPage(ouro.pageUrl("dashboards", { tenant, id: "status" }));
  await page.getByLabel("region").fill("west");
  await page.keyboard.press("Enter");
  await panelOf(page, "Queue").getByText("9").waitFor();
  await click(page, "Share");
  await page.getByLabel("Include log lines").check();
  await page.getByText("Log lines will be public").waitFor();
  await click(page, "Create link");

  const link = await page.getByRole("textbox", { name: "Public link" }).inputValue();
  const visitor = await openPage(link, { expectedErrors: /status of 40[134]/, colorScheme: "dark" });
  await panelOf(visitor, "Queue").getByText("9").waitFor();
  await visitor.getByText("<b>ann</b> signed in").waitFor();
  expect(await visitor.getByRole("link").count()).toBe(0);
  await checkAccessibility(visitor);
  await visitor.setViewportSize({ width: 390, height: 800 });
  const longTitle = visitor.getByRole("heading", { name: "Orders that wait" });
  expect(await longTitle.evaluate((title) => title.scrollWidth - title.clientWidth)).toBe(0);

  await page.goto(ouro.pageUrl("dashboards", { tenant }));
  await checkAccessibility(page);
  await click(page, "Revoke");
  await click(page.getByRole("dialog"), "Revoke");
  await page.getByText("No public links").waitFor();
  // The server remembers a link for a moment.
  const reopen = () => visitor.reload().then(() => visitor.locator("h1, .empty strong").textContent());
  await expect.poll(reopen, { interval: 500 }).toBe("This link does not work");
});

test("a reader can export, but not save or share", async () => {
  const admin = { token: guarded.run(["login", "--print-token"]) };
  const token = guarded.run(["tokens", "create", "reader", "--tenant", tenant, "--rights", "read"], admin);
  const extraHTTPHeaders = { Authorization: `Bearer ${token}` };
  const page = await openPage(guarded.pageUrl("dashboards", { tenant }), { extraHTTPHeaders });
  const actions = page.getByRole("button", { name: /Import|Export|Save|Share/ });
  await page.getByText("Ask someone who manages").waitFor();
  expect(await actions.count()).toBe(0);
  await page.getByRole("link", { name: "Kubernetes" }).click();
  await panelOf(page, "Restarts").getByText("Needs kube-state-metrics").waitFor();
  expect(await actions.allTextContents()).toEqual(["Export"]);
});
