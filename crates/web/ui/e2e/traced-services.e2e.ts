// Services that send only spans, behind a proxy that reports elsewhere: their graph, traces, dashboard and alerts.

import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import type { Params } from "../src/api/params";
import { hexId, type TestSpan } from "../src/traces/fixture";
import { panelOf } from "./dashboards/page";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushTraces,
  startOuro,
  type TestTrace,
} from "./harness";
import { button, click, pollTexts, repeat } from "./logs/support";

const ouro = await startOuro();
const START = nowSeconds() - 3400;
const range = { from: START - 200, to: START + 3400 };
const urlOf = (page: string, params?: Params) => ouro.pageUrl(page, { tenant: "shop", ...range, ...params });

/** The bank hangs for the last ten of forty. */
function order(n: number): TestTrace {
  const isError = n >= 30;
  const end = isError ? 5000 : 50;
  const spans: TestSpan[] = [
    { id: 1, parent: 99, name: "POST /orders", kind: "SERVER", time: [0, end], isError },
    { id: 2, parent: 1, kind: "CLIENT", time: [5, 9], sql: "SELECT 1", attributes: { "db.system": "postgresql" } },
    { id: 3, parent: 1, name: "POST", kind: "CLIENT", time: [4, end], isError },
    { id: 4, parent: 3, name: "charge", service: "payments", kind: "SERVER", time: [5, end] },
    {
      id: 5,
      parent: 4,
      name: "GET",
      service: "payments",
      kind: "CLIENT",
      time: [6, end],
      isError,
      attributes: { "server.address": "bank.example", "peer.service": "bank" },
    },
    { id: 6, parent: 1, name: "send", kind: "PRODUCER", time: [1, 2] },
    { id: 7, parent: 6, name: "confirm", service: "mailer", kind: "CONSUMER", time: [3, 30], isError: n === 0 },
  ];
  return [hexId(n + 1, 32), START + 80 * n, spans];
}

beforeAll(() => pushTraces(ouro, "shop", repeat(40, order)));

test("each figure of the graph leads to the traces that it counts", async () => {
  const page = await openPage(urlOf("traces", { view: "graph" }));
  await page.getByRole("group", { name: "mailer" }).getByText("2.5% fail").waitFor();

  for (const [call, figure, traces] of [
    ["shop → payments", "25%", "10 traces"],
    ["payments → bank", "25%", "10 traces"],
    ["shop → mailer", "2.5%", "1 trace"],
    ["shop → postgresql", "40/h", "40 traces"],
  ]) {
    await page.getByRole("row", { name: call }).getByRole("link", { name: figure }).press("Enter");
    await page.getByText(traces, { exact: true }).waitFor();
    await page.goBack();
  }
});

test("of 100 services, the graph shows a failing one, and then its neighbours", async () => {
  const spans = repeat(99, (n): TestSpan[] => [
    { id: 2 * n + 1, service: `s${Math.floor(n / 4)}`, kind: "CLIENT" },
    { id: 2 * n + 2, parent: 2 * n + 1, service: `s${n + 1}`, kind: "SERVER", isError: n === 98 },
  ]);
  await pushTraces(ouro, "large", [[hexId(1, 32), START, spans.flat()]]);
  const page = await openPage(urlOf("traces", { tenant: "large", view: "graph" }), { colorScheme: "dark" });
  await page.getByText("of 100 services").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("link", { name: "s99" }).first().press("Enter");
  await pollTexts(page.locator(".service-node .service-link")).toEqual(["s24", "s99"]);
});

test("a trace without its root names the host that it waits for, and its download can be pushed again", async () => {
  const page = await openPage(urlOf("traces", { query: '{ name = "POST /orders" }', view: "differences" }));
  await page.getByText(/GET payments takes 4.99 s .* go to bank.example/).waitFor();
  await click(button(page, "Traces"));
  await click(page.getByRole("link", { name: "POST /orders" }).first());

  const labels = () => pollTexts(page.locator(".span-label > span.truncate"));
  await click(button(page, "Collapse all"));
  await labels().toEqual(["POST /orders"]);
  expect((await page.locator(".span-track").boundingBox())!.width).toBeGreaterThan(page.viewportSize()!.width / 2);
  await click(button(page, "Expand all"));
  await click(button(page, "Only the critical path"));
  await labels().toEqual(["POST /orders", "send", "POST", "charge", "GET bank.example"]);

  const [download] = await Promise.all([page.waitForEvent("download"), click(button(page, "Download"))]);
  await ouro.request("POST", "/v1/traces", "copy", JSON.parse(readFileSync(await download.path(), "utf8")));
  const read = (tenant: string) => ouro.run(["query", hexId(40, 32), "--tenant", tenant]);
  expect(read("copy")).toBe(read("shop"));
});

test("the tile of a consumer leads to an alert, and through its dashboard to its failed trace", async () => {
  const page = await openPage(urlOf(""), { expectedErrors: /status of 404/ });
  const tile = page.getByRole("article", { name: "mailer" });
  await click(tile.getByRole("button", { name: "Custom alert" }));
  await pollTexts(page.locator(".alert-offers button")).toEqual(["Failed requests", "Silence", "Slowness"]);
  await page.getByRole("dialog").getByRole("button", { name: /^Save/ }).click();
  await page.getByText("The alert is saved").waitFor();
  await page.keyboard.press("Escape");

  await click(tile.getByRole("link", { name: "Dashboard" }));
  await pollTexts(panelOf(page, "Requests and tasks").locator("data")).toEqual(["40"]);
  await panelOf(page, "Failed").getByLabel("About this panel").click();
  await click(page.getByRole("link", { name: "Open in Traces" }));
  await page.getByText("1 trace", { exact: true }).waitFor();
});
