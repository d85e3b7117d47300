// The operator's pages, of a single process and of a cluster.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, savePicture, startOuro } from "./harness";
import { startCluster } from "./operator/cluster";

const teams = Array.from({ length: 500 }, (_, index) => `team-${index}`);
const ouro = await startOuro({
  access: {
    mode: "tokens",
    groups: { community: { tenants: teams, rights: ["read"], template: "small" }, sre: { admin: true } },
  },
  limit_templates: { small: { max_series: 10, max_line_size: "1KiB", ingestion_rate: "1MiB" } },
});
const admin = { token: ouro.run(["login", "--print-token"]) };
const extraHTTPHeaders = { Authorization: `Bearer ${admin.token}` };

const rowOf = (page: Page, table: string, name: string) =>
  page.getByRole("region", { name: table }).getByRole("row", { name: new RegExp(`^${name} `) });
const click = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

function post(path: string, tenant: string, body?: unknown) {
  const headers = { ...extraHTTPHeaders, "X-Scope-OrgID": tenant, "Content-Type": "application/json" };
  return fetch(ouro.url + path, { method: "POST", headers, body: JSON.stringify(body) });
}

function pushSeries(tenant: string, length: number) {
  const gauge = { dataPoints: [{ timeUnixNano: `${nowSeconds()}000000000`, asDouble: 1 }] };
  const metrics = Array.from({ length }, (_, index) => ({ name: `metric_${index}`, gauge }));
  return post("/otlp/v1/metrics", tenant, { resourceMetrics: [{ scopeMetrics: [{ metrics }] }] });
}

test("of 500 tenants, those at a limit come first, with the setting that changes it", async () => {
  await Promise.all([pushSeries("team-499", 30), pushSeries("team-77", 9), pushSeries("team-3", 2)]);
  await post("/flush?wait=true", "team-3");
  const page = await openPage(ouro.pageUrl("operator", { tenant: "team-3" }), { extraHTTPHeaders });
  const rows = page.getByRole("region", { name: "Tenants" }).locator("tbody tr");
  expect(await rows.nth(0).innerText()).toMatch(/^team-499\s+at max_series\s.*\t10 of 10\t/s);
  expect(await rows.nth(1).innerText()).toMatch(/^team-77\s+near max_series\s.*\t9 of 10\t/s);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("link", { name: "team-499" }).click();
  const remedy = page.getByRole("dialog").getByText("To change it");
  expect(await remedy.innerText()).toMatch(/tenants\.team-499\.max_series.*10 now, from limit_templates\.small\./);
  await checkAccessibility(page);
  await page.keyboard.press("Escape");
  await page.getByLabel("Name, template or limit").fill("max_series");
  await expect.poll(() => rows.count()).toBe(2);

  await click(page, "Cluster");
  expect(await rowOf(page, "Members", "the server").innerText()).toContain("ready");
  await page.getByLabel("Findings").getByText("tenants are at a limit of series").waitFor();
});

test("an administrator creates, changes and deletes a group", async () => {
  const url = ouro.pageUrl("operator", { tenant: "team-3", view: "groups" });
  const page = await openPage(url, { extraHTTPHeaders, colorScheme: "dark", expectedErrors: /status of 400/ });
  expect(await rowOf(page, "Groups", "community").innerText()).toMatch(/and 492 more\tread\tsmall\taccess.groups/);
  await click(page, "New group");
  await page.getByLabel("Name, as").fill("python/docs");
  await page.getByLabel("Tenants, separated").fill("docs/prod");
  await click(page, "Save");
  await page.getByRole("alert").getByText("invalid group").waitFor();
  await checkAccessibility(page);
  await page.getByLabel("Tenants, separated").fill("docs, docs-prod");
  await click(page, "Save");

  await click(page, "Edit python/docs");
  await page.getByRole("checkbox", { name: "manage" }).check();
  await click(page, "Save");
  await rowOf(page, "Groups", "python/docs").getByText("read, manage").waitFor();
  expect(ouro.run(["groups", "list"], admin)).toMatch(/python\/docs.*read, ?manage/);
  await checkFitsPhone(page);
  await click(page, "Delete python/docs");
  await click(page, "Delete group");
  await rowOf(page, "Groups", "python/docs").waitFor({ state: "detached" });
});

test("a cluster shows its lost members and the shards without a majority", async () => {
  const cluster = await startCluster();
  // A proxy that keeps tenants apart names one in each request.
  for (const route of ["cluster", "tenants"]) {
    const answer = await fetch(`${cluster.query}/api/v1/ouro/${route}`, { headers: { "X-Scope-OrgID": "team" } });
    expect(answer.status).toBe(403);
  }
  const page = await openPage(`${cluster.query}/ui/operator?tenant=ouro&view=cluster`, {
    viewport: { width: 1280, height: 1060 },
  });
  const refreshed = (table: string, name: string) => async () => {
    await page.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
    return rowOf(page, table, name).innerText();
  };
  await expect.poll(refreshed("Members", "ingester-1"), { interval: 500 }).toMatch(/ready\tingester\tb\t/);
  await expect.poll(refreshed("Shards", "logs-0"), { interval: 500 }).toMatch(/ok\tingester-\d/);

  cluster.kill("ingester-1");
  cluster.kill("ingester-2");
  await expect.poll(refreshed("Shards", "logs-0"), { interval: 500 }).toContain("no majority");
  await expect.poll(refreshed("Members", "ingester-1"), { interval: 500 }).toMatch(/lost|no answer/);
  await page.reload();
  await page.getByLabel("Findings").getByText("ouro recover").first().waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await savePicture(page, "operator-cluster");
});
