// A declared service breaks: its one tile, its outage, and the alert of its budget.

import { expect, test } from "vitest";
import { button, expectText, rowOf, submit } from "./alerts/page";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";

const API = "/api/v1/ouro";
/** A ruler takes its leases after the first change. */
const expectedErrors = /status of 503/;
const ouro = await startOuro({ ruler: { health: { interval: "1s" } } });

/** Sends an hour of requests, of which those of the last 20 minutes fail. */
async function pushBrokenSite(tenant: string, service_name: string) {
  const now = nowSeconds();
  const lines: TestLine[] = [];
  for (let ago = 3600; ago > 0; ago -= 10) {
    const texts = ago < 1200 ? ["KeyError: 'DATABASE_URL'", "GET / 500 9ms"] : ["GET / 200 9ms"];
    for (const text of texts) lines.push([now - ago, text]);
  }
  await pushLogs(ouro, tenant, { service_name }, lines);
}

test("a tenant without outages is told so", async () => {
  const page = await openPage(ouro.pageUrl("alerts", { tenant: "calm", view: "outages" }), { expectedErrors });
  await page.getByText("No outage in the last 90 days").waitFor();
  expect(ouro.run(["outages", "--tenant", "calm"])).toContain("no recorded outage");
});

test("a service has one tile, which leads to the error of its part and to its outage", async () => {
  const tenant = "shop";
  const store = { requests: { source: "lines", tenant, applications: ["django"] } };
  await ouro.request("POST", `${API}/services/changes`, tenant, { tenant, services: { store } });
  await pushBrokenSite(tenant, "django");

  const page = await openPage(ouro.pageUrl("", { tenant }), { expectedErrors });
  const tile = page.getByRole("article", { name: "store" });
  await expectText(tile).toMatch(/django: failing/);
  expect(await page.getByRole("article").count()).toBe(1);
  expect(await page.locator(".home-summary .badge").allInnerTexts()).toEqual(["1 failing"]);
  expect(ouro.run(["health", "--tenant", tenant])).toMatch(/^store \(with django\) +failing/m);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await tile.getByRole("link", { name: "store" }).click();
  await page.waitForURL(/changes\?.*django/);
  await page.goBack();

  await tile.getByRole("link", { name: "Outages" }).click();
  await expectText(page.getByRole("list", { name: "Outages" })).toMatch(/failing\s+store/);
  expect(ouro.run(["outages", "--tenant", tenant, "--service", "store"])).toMatch(/store +failing/);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("link", { name: "Show on Home" }).click();
  await tile.waitFor();
});

test("the alert of a budget is shown on Home, and can be silenced", async () => {
  const tenant = "burning";
  const alertmanager_config = "route: {receiver: team}\nreceivers: [{name: team}]";
  await ouro.request("POST", "/api/v1/alerts", tenant, { alertmanager_config });
  const objective = { percent: 99.9, days: 30 };
  await ouro.request("POST", `${API}/objectives`, tenant, { application: "wiki", objective });
  await pushBrokenSite(tenant, "wiki");

  const page = await openPage(ouro.pageUrl("", { tenant }), { expectedErrors });
  await expectText(page.getByRole("region", { name: "Firing alerts" })).toContain("wiki is burning its error budget");
  await page.getByRole("link", { name: "ApplicationBudgetBurning" }).click();

  const row = rowOf(page, "ApplicationBudgetBurning");
  await button(row, "Silence").click();
  await submit(page, "Silence", { Reason: "a known fault" });
  await expectText(row).toContain("silenced until");
  await checkAccessibility(page);
  await checkFitsPhone(page);

  const rules = [{ alert: "Calm", expr: "vector(0) > 1" }];
  await ouro.request("POST", "/prometheus/config/v1/rules/a", tenant, { name: "a", rules });
  await expectText(page.getByRole("group", { name: "State" })).toMatch(/all 1\s+firing 1/);

  await row.getByRole("link", { name: "Budget" }).click();
  const notice = page.getByRole("region", { name: "Objective" }).locator(".notice span");
  expect(await notice.innerText()).toMatch(
    /^An alert has been firing since [\d: -]+: wiki is burning its error budget\.$/,
  );
});
