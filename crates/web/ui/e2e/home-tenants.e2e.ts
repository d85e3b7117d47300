// The health of many applications, in one tenant and in all.

import { expect, test } from "vitest";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, pushLogs, startOuro } from "./harness";

// The page ranks all tenants, and the health of Ouro's own depends on what it happens to log.
const ouro = await startOuro({ observe: { enabled: false } });
const now = nowSeconds();

/** Sends an hour of requests. In the last 20 minutes, `lately` takes their place. */
async function pushSite(tenant: string, name: string, namespace: string, lately?: string[]) {
  const rows: [number, string][] = [];
  for (let ago = 3600; ago > 0; ago -= 20) {
    const lines = ago < 1200 && lately ? lately : ["GET / 200 9ms"];
    for (const line of lines) rows.push([now - ago, line]);
  }
  await pushLogs(ouro, tenant, { service_name: name, namespace }, rows);
}

await pushSite("docs", "web", "docs");
await pushSite("docs", "search", "docs", []);
await pushSite("meetups", "web", "events", ["KeyError: 'DATABASE_URL'", "GET / 500 9ms"]);
await pushSite("meetups", "calendar", "events");
await pushSite("wiki", "web", "wiki");
for (let number = 0; number < 42; number++) await pushSite("chapters", `site-${number}`, `region-${number % 3}`);

test("all tenants are listed worst first, and a reason leads to its error", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant: "wiki" }));
  await page.getByRole("link", { name: "All tenants" }).click();
  const groups = page.locator(".health-group a");
  await expect.poll(() => groups.allInnerTexts()).toEqual(["meetups", "docs", "chapters", "wiki"]);
  expect(await page.locator(".health-row .badge").allInnerTexts()).toEqual(["failing", "silent"]);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("link", { name: /DATABASE_URL/ }).click();
  await page.waitForURL(/changes\?tenant=meetups/);
});

test("applications of one name stay apart", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant: "meetups|wiki", search: "web" }));
  await expect.poll(() => page.locator(".health-row .badge").allInnerTexts()).toEqual(["failing", "no errors now"]);
});

test("a tenant with many applications opens as a table by namespace", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant: "chapters" }));
  await page.getByRole("row", { name: "region-1" }).getByRole("button", { name: "Show all 14" }).click();
  await page.getByRole("link", { name: "site-40" }).click();
  await page.getByRole("article", { name: "site-40" }).waitFor();
});
