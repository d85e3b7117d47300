// Builds and arranges dashboards, alone and beside someone else.

import type { Locator, Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { addPanel, click, createDashboard, draftPanel, panelOf, saveDashboard, typeQuery } from "./dashboards/page";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, pushLogs, pushMetrics } from "./harness";
import { drawRange, startOuro, type TestSeries } from "./harness";

const tenant = "editing";
const now = nowSeconds();
const hour = { from: now - 3600, to: now };
const ouro = await startOuro();

const pathOf = (id: string) => `/api/v1/ouro/dashboards/${id}`;
const read = async (id: string) => (await ouro.request("GET", pathOf(id), tenant)).json();
const titlesOf = (page: Page) => page.locator("article h3").allTextContents();
const handleOf = (page: Page, title: string, name: string) =>
  panelOf(page, title).getByRole("button", { name, exact: true });
const notes = (...titles: string[]) => ({
  title: "Notes",
  panels: titles.map((title, n) => ({ id: n + 1, title, type: "text", gridPos: { x: 8 * n, y: 0, w: 8, h: 4 } })),
});

async function startEditing(id: string, options?: Parameters<typeof openPage>[1]): Promise<Page> {
  await ouro.request("PUT", pathOf(id), tenant, notes("a", "b", "c"));
  const page = await openPage(ouro.pageUrl("dashboards", { tenant }), options);
  await page.locator(`a[href*="id=${id}"]`).click();
  await click(page, "Edit");
  await handleOf(page, "a", "Move").waitFor();
  return page;
}

async function middleOf(element: Locator) {
  const { x, y, width, height } = (await element.boundingBox())!;
  return { x: x + width / 2, y: y + height / 2 };
}

beforeAll(async () => {
  const counter = (perMinute: (minute: number) => number): TestSeries["samples"] => {
    let total = 0;
    return Array.from({ length: 260 }, (_, n) => [now - 15 * (259 - n), (total += perMinute(n / 4 - 5) / 4)]);
  };
  await pushMetrics(ouro, tenant, [
    ...["east", "west"].map((region, n) => ({
      name: "shop_sent_bytes_total",
      labels: { region },
      samples: counter((minute) => 6e7 * (3 + 2 * n + Math.sin(minute / (4 + n)))),
    })),
    ...["0.05", "0.1", "0.25", "0.5", "1", "+Inf"].map((le, n) => ({
      name: "shop_wait_seconds_bucket",
      labels: { le },
      samples: counter((minute) => 600 / (1 + Math.exp(2 * (1 + minute / 25 - n)))),
    })),
  ]);
  for (const [version, age] of [
    ["1.0", 3500],
    ["1.1", 1200],
  ] as const) {
    await pushLogs(ouro, tenant, { service_name: "shop", service_version: version }, [[now - age, "started"]]);
  }
});

test("a dashboard is built from nothing, with a variable and a preview", async () => {
  const page = await openPage(ouro.pageUrl("dashboards", { tenant, ...hour }));
  const dialog = page.getByRole("dialog");
  await createDashboard(page, "Shop");
  await click(page, "Variables");
  await click(dialog, "Add variable");
  await dialog.getByLabel("Name").fill("region");
  await dialog.getByRole("textbox", { name: "Query" }).fill("label_values(region)");
  await dialog.getByLabel("Offer All").check();
  await dialog.getByText("2 values: east, west").waitFor();
  await checkAccessibility(page);
  await click(dialog, "Apply");

  await draftPanel(page, {
    title: "Traffic",
    query: 'rate(shop_sent_bytes_total{region=~"$region"}[$__rate_interval])',
  });
  await dialog.getByRole("textbox", { name: "Legend" }).fill("to {{region}}");
  await dialog.getByLabel("Mean").check();
  await dialog.getByRole("row", { name: /to west [45][.\d]* MB\/s/ }).waitFor();
  await click(dialog, "Add threshold");
  await dialog.getByRole("spinbutton", { name: "Threshold 1" }).fill("7000000");
  await page.emulateMedia({ colorScheme: "dark" });
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await click(dialog, "Apply");

  await addPanel(page, {
    title: "Wait",
    type: "Heatmap",
    query: "sum by (le) (increase(shop_wait_seconds_bucket[1m]))",
  });
  await draftPanel(page, { title: "Starts", type: "Stat", query: "vector(41)" });
  await click(dialog, "Add query");
  await click(dialog.getByRole("group", { name: "Query B" }), "Logs");
  await typeQuery(dialog.getByRole("group", { name: "Query B" }), 'sum(count_over_time({service_name="shop"}[2h]))');
  await click(dialog, "Apply");
  await checkAccessibility(page);
  await saveDashboard(page);

  await page.reload();
  await expect.poll(() => panelOf(page, "Starts").locator("data").allTextContents()).toEqual(["41", "2"]);
  await panelOf(page, "Wait").getByRole("img").press("ArrowLeft");
  await page.getByText("250 ms to 500 ms").waitFor();
  const plot = panelOf(page, "Traffic").locator(".u-over");
  await plot.hover({ position: { x: ((await plot.boundingBox())!.width * 2) / 3, y: 20 } });
  await page.getByText("shop 1.1").waitFor();
  expect((await read("shop")).panels[0].fieldConfig.defaults.thresholds.steps).toEqual([
    { color: "green", value: null },
    { color: "red", value: 7e6 },
  ]);
  await click(panelOf(page, "Traffic"), "About this panel");
  await dialog.getByRole("button", { name: "Alert on this" }).waitFor();
  await click(dialog, "Edit the panel");
  await dialog.getByRole("region", { name: "Preview" }).getByText("to east").waitFor();
  await dialog.getByLabel("Type").selectOption("table");
  await expect.poll(() => dialog.locator("thead th").allTextContents()).toEqual(["region", "Value"]);

  await click(dialog, "Discard");
  await page.goto(ouro.pageUrl("metrics", { tenant, ...hour, query: "shop_sent_bytes_total" }));
  await page.getByRole("img", { name: "Graph" }).press("ArrowLeft");
  await page.locator(".chart-tooltip").getByText(/\d GB/).first().waitFor();
});

test("panels follow the mouse and the keyboard, and edits are not lost without a warning", async () => {
  const page = await startEditing("arranged");
  async function drag(handle: Locator, right: number, down: number) {
    const { x, y } = await middleOf(handle);
    await page.mouse.move(x, y);
    await page.mouse.down();
    await page.mouse.move(x + right, y + down, { steps: 3 });
    await page.mouse.up();
  }
  const { width } = (await panelOf(page, "a").boundingBox())!;
  await drag(handleOf(page, "a", "Move"), width + 8, 0);
  await expect.poll(() => titlesOf(page)).toEqual(["b", "a", "c"]);
  await drag(handleOf(page, "c", "Resize"), -width / 2, 76);
  await handleOf(page, "b", "Move").press("ArrowRight");
  await expect.poll(() => titlesOf(page)).toEqual(["a", "b", "c"]);
  await page.keyboard.press("ArrowRight");
  await handleOf(page, "a", "Resize").press("ArrowDown");
  await click(panelOf(page, "a"), "Duplicate");
  await panelOf(page, "a (copy)").waitFor();
  await page.keyboard.press("Control+z");

  const questions: string[] = [];
  page.on("dialog", (dialog) => void dialog.dismiss().then(() => questions.push(dialog.type())));
  await page.getByRole("link", { name: "Logs" }).click();
  await page.evaluate(() => history.back());
  await expect.poll(() => questions.length).toBe(2);
  await page.evaluate(() => location.reload());
  await expect.poll(() => questions).toEqual(["confirm", "confirm", "beforeunload"]);
  await saveDashboard(page);
  expect((await read("arranged")).panels).toMatchObject([
    { title: "a", gridPos: { x: 0, w: 8, h: 5 } },
    { title: "c", gridPos: { x: 8, w: 4, h: 6 } },
    { title: "b", gridPos: { x: 12, w: 8, h: 4 } },
  ]);
});

test("a finger moves a panel on a telephone", async () => {
  const page = await startEditing("touched", { viewport: { width: 390, height: 800 }, hasTouch: true, isMobile: true });
  const screen = await page.context().newCDPSession(page);
  const from = await middleOf(handleOf(page, "c", "Move"));
  const to = await middleOf(panelOf(page, "a"));
  await screen.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints: [from] });
  await screen.send("Input.dispatchTouchEvent", { type: "touchMove", touchPoints: [to] });
  await page.locator(".dash-dragged").waitFor();
  await screen.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
  await expect.poll(async () => (await titlesOf(page))[0]).toBe("c");
  await checkFitsPhone(page);
});

test("two people's saves are combined, and a version can be restored", async () => {
  const page = await startEditing("shared");
  await click(panelOf(page, "a"), "Edit the panel");
  await page.getByLabel("Title").fill("mine");
  await click(page, "Apply");
  await ouro.request("PUT", pathOf("shared"), tenant, notes("theirs", "b", "also theirs"));
  await click(page, "Save");
  await page.getByText("You both changed “mine”").waitFor();
  await checkAccessibility(page);
  await click(page.getByRole("dialog"), "Save");
  await expect.poll(() => titlesOf(page)).toEqual(["mine", "b", "also theirs"]);

  await click(page, "Versions");
  await page.getByRole("listitem", { name: "Version 3" }).getByText("Changed “mine”").waitFor();
  await checkAccessibility(page);
  await click(page.getByRole("listitem", { name: "Version 2" }), "Restore");
  await page.getByText("Restored version 2.").waitFor();
  expect(await read("shared")).toEqual(notes("theirs", "b", "also theirs"));
});

const node = (kind: string, spec: object, group?: string) => ({ kind, group, spec });

function dashboardInV2() {
  const query = node(
    "DataQuery",
    { expr: 'shop_sent_bytes_total{region="$region"}', legendFormat: "to {{region}}" },
    "prometheus",
  );
  const data = node("QueryGroup", { queries: [node("PanelQuery", { refId: "A", query })] });
  const sent = node("Panel", { id: 4, title: "Sent $region", data, vizConfig: node("VizConfig", {}, "timeseries") });

  const item = node("AutoGridLayoutItem", { element: { name: "sent" }, repeat: { mode: "variable", value: "region" } });
  const values = node("DataQuery", { query: "label_values(region)" }, "prometheus");
  const variables = [node("QueryVariable", { name: "region", query: values, includeAll: true })];
  const tab = node("TabsLayoutTab", { title: "Regions", variables, layout: node("AutoGridLayout", { items: [item] }) });
  return node("Dashboard", { title: "Tabs", elements: { sent }, layout: node("TabsLayout", { tabs: [tab] }) });
}

test("a dashboard in the V2 format is imported, viewed panel by panel, and edited", async () => {
  const page = await openPage(ouro.pageUrl("dashboards", { tenant, ...hour }));
  await click(page, "Import from Grafana");
  await page.getByLabel("Or paste the JSON").fill(JSON.stringify(dashboardInV2()));
  await click(page, "Import");
  await click(panelOf(page, "Sent west"), "Full screen");
  expect(await read("tabs")).toEqual(dashboardInV2().spec);

  await page.reload();
  await page.getByRole("button", { name: "to west" }).waitFor();
  await drawRange(page, 0.5, 0.75);
  const [from, to] = ["from", "to"].map((name) => Date.parse(new URL(page.url()).searchParams.get(name)!) / 1000);
  expect([from - hour.from, to - hour.from].map((seconds) => Math.round(seconds / 60))).toEqual([30, 45]);
  expect(await titlesOf(page)).toEqual(["Sent west"]);
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await page.keyboard.press("Escape");
  await expect.poll(() => titlesOf(page)).toEqual(["Sent east", "Sent west"]);

  await click(page, "Edit");
  await addPanel(page, { title: "One", query: "vector(1)" });
  await saveDashboard(page);
  expect((await read("tabs")).panels).toMatchObject(["Regions", "Sent $region", "One"].map((title) => ({ title })));
});
