// Use and cost by tenant and application, and the link for sponsors.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, test, vi } from "vitest";
import { addDays, utcToday } from "../src/usage/totals";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  pushMetrics,
  startOuro,
  type TestLine,
} from "./harness";
import { historyFiles } from "./usage/history";

const prices = { currency: "EUR", log_gb: 0.5, million_samples: 0.1, stored_gb_month: 0.02 };
const settings = {
  data: "data",
  compactor: { segment_age: "2s" },
  limits: { deletion: true },
  tenants: { shop: { retention: { logs: "2d" } } },
};
/** The pushes count on this day, or on the next if it ends meanwhile. */
const firstDay = utcToday();
const ouro = await startOuro({ ...settings, web: { prices } }, historyFiles());
const guarded = await startOuro({ access: { mode: "tokens" } });

const rowOf = (page: Page, table: string, name: string) =>
  page.getByLabel(table).getByRole("row", { name }).innerText();

async function download(page: Page, button: string) {
  const [file] = await Promise.all([page.waitForEvent("download"), page.getByText(button).click()]);
  return { name: file.suggestedFilename(), text: readFileSync(await file.path(), "utf8") };
}

beforeAll(async () => {
  const now = nowSeconds();
  for (const [tenant, app, length] of [
    ["blog", "wordpress", 400],
    ["shop", "web", 1500],
    ["shop", "worker", 500],
  ] as const) {
    const lines = Array.from({ length }, (_, index): TestLine => [now, `request ${index}`.padEnd(500, ".")]);
    await pushLogs(ouro, tenant, { service_name: app }, lines);
    await pushMetrics(ouro, tenant, [{ name: "up", labels: { job: `prod/${app}` }, samples: [[now, 1]] }]);
  }
  await ouro.request("POST", "/flush?wait=true", "shop");
  await vi.waitFor(async () => {
    const answer = await ouro.request("GET", `/api/v1/ouro/usage/applications?from=${firstDay}`, "shop");
    const { rows } = await answer.json();
    expect(rows).toMatchObject(["web", "worker"].map((application) => ({ application, series: 1 })));
  }, 30_000);
});

test("applications add up to their tenant, also on days whose rows are gone", async () => {
  const page = await openPage(ouro.pageUrl("usage", { tenant: "shop", last: addDays(firstDay, -1) }));
  expect(await page.getByLabel("This month").innerText()).toMatch(/so far\s+\S+ EUR\s+about \S+ EUR by its end/);
  const total = await rowOf(page, "By service", "Total");
  expect(await rowOf(page, "By tenant", "shop")).toContain(total.replace("Total", ""));
  expect(await rowOf(page, "By service", "nginx")).toMatch(/\t[\d.]+ GB\t/);
  expect(await rowOf(page, "By service", "Not attributed")).toMatch(/\t[\d.]+ GB\t/);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.goto(ouro.pageUrl("usage", { tenant: "blog", first: firstDay }));
  await page.getByLabel("By tenant").getByRole("link", { name: "shop" }).click();
  expect(await rowOf(page, "By service", "worker")).toMatch(/25%\s+<0\.01 EUR\t2\d\d kB\t500\t1\t1\t/);
  expect(await page.getByLabel("By service").innerText()).not.toContain("Not attributed");
  const file = await download(page, "Download CSV");
  expect(file.name).toMatch(new RegExp(`^usage-shop-${firstDay}-[-\\d]{10}\\.csv$`));
  expect(file.text).toContain("shop,2000,");
  expect(file.text).not.toContain("blog");
  expect((await download(page, "CSV by service")).text).toContain("shop,web,1500,");
});

test("a link for sponsors shows the chosen tenants and nothing else, until it is revoked", async () => {
  const page = await openPage(ouro.pageUrl("usage", { tenant: "shop" }));
  await page.getByRole("button", { name: "Share" }).click();
  await page.getByRole("checkbox", { name: "blog" }).check();
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Create link" }).click();
  const link = await page.getByRole("textbox", { name: "Public link" }).inputValue();

  const visitor = await openPage(link, { colorScheme: "dark" });
  expect(await rowOf(visitor, "By tenant", "blog")).toContain("EUR");
  await checkAccessibility(visitor);
  await checkFitsPhone(visitor);
  const ask = (path: string) =>
    fetch(`${ouro.url}/api/v1/ouro/public/${path}`, { headers: { "X-Ouro-Link": link.split("#")[1] } });
  expect(await (await ask("usage")).text()).not.toMatch(/wiki|wordpress|retention/);
  expect((await ask("query?index=0")).status).toBe(404);

  await visitor.close();
  await page.getByRole("button", { name: "Revoke" }).click();
  await page.getByRole("dialog").last().getByRole("button", { name: "Revoke" }).click();
  await expect.poll(async () => (await ask("usage")).status).toBe(404);
});

test("a deleted tenant vanishes from a link, because another team may get its name", async () => {
  const link = { title: "Use", tenants: ["shop", "wiki"], days: 31, expires: nowSeconds() + 600 };
  const { secret } = await (await ouro.request("POST", "/api/v1/ouro/usage/links", "ouro", link)).json();
  await ouro.request("POST", "/compactor/delete_tenant", "wiki");
  const shown = await (
    await fetch(`${ouro.url}/api/v1/ouro/public/usage`, { headers: { "X-Ouro-Link": secret } })
  ).text();
  expect([shown.includes("shop"), shown.includes("wiki")]).toEqual([true, false]);
});

test("a link needs both rights for each of its tenants, and valid values", async () => {
  const admin = { token: guarded.run(["login", "--print-token"]) };
  const token = guarded.run(["tokens", "create", "t", "--tenant", "a,b", "--rights", "read,manage"], admin);
  const headers = { Authorization: `Bearer ${token}`, "X-Scope-OrgID": "a" };
  const valid = { title: "Use", tenants: ["a"], days: 31, expires: nowSeconds() + 600 };
  const changes = [
    {},
    { tenants: ["a", "c"] },
    { tenants: ["b"] },
    { tenants: [] },
    { tenants: ["a/b"] },
    { days: -1 },
    { expires: 1 },
  ];
  const answers = changes.map((change) =>
    fetch(`${guarded.url}/api/v1/ouro/usage/links`, {
      method: "POST",
      headers,
      body: JSON.stringify({ ...valid, ...change }),
    }),
  );
  expect((await Promise.all(answers)).map(({ status }) => status)).toEqual([200, 403, 400, 400, 400, 400, 400]);
});
