// The figures and the objective of an application, and its dashboard as a stranger sees it.

import { expect, test } from "vitest";
import { click, panelOf } from "./dashboards/page";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";

const tenant = "pycon";
const ouro = await startOuro();

/** All have the same time, so that they lie in one minute. */
function accessLines(time: number, failed: number): TestLine[] {
  return Array.from({ length: 200 }, (_, index) => [
    time,
    `10.0.0.${index} - - [01/Mar/2026:10:00:00 +0000] "GET / HTTP/1.1" ${index < failed ? 500 : 200} 1000 "-" "curl"`,
  ]);
}

test("an editor sets an objective and sees its budget", async () => {
  const lines = [...accessLines(nowSeconds() - 2 * 86_400, 1), ...accessLines(nowSeconds() - 86_400, 0)];
  await pushLogs(ouro, tenant, { service_name: "tickets" }, lines);
  await ouro.request("POST", "/flush", tenant);
  const readFigures = async () => (await ouro.request("GET", "/api/v1/ouro/figures", tenant)).text();
  await expect.poll(readFigures).toContain('"requests":400');

  const page = await openPage(ouro.pageUrl("usage", { tenant }));
  await page.getByRole("link", { name: "What was served" }).click();
  await page.getByRole("region", { name: "By service" }).getByRole("link", { name: "tickets" }).click();
  await expect.poll(() => page.locator("dd").allTextContents()).toEqual(["99.75%", "400", "1", "400 kB", "400"]);
  expect(await page.getByTitle(/: unknown$/).count()).toBe(28);

  await click(page, "Set an objective");
  await page.getByLabel("Availability in percent").fill("99");
  await click(page, "Save objective");
  await page.getByText("75% of the budget left").waitFor();
  await checkAccessibility(page);
  await click(page, "A year");
  await expect.poll(() => page.getByTitle(/: unknown$/).count()).toBe(363);
  await checkFitsPhone(page);

  await click(page, "Remove");
  await page.getByRole("dialog").getByText("its budget of 99% over 30 days").waitFor();
  await click(page, "Remove objective");
  await page.getByText("No objective").waitFor();
});

test("an application that has only just sent its first lines has figures and a budget", async () => {
  await pushLogs(ouro, "new", { service_name: "shop" }, accessLines(nowSeconds() - 120, 0));
  const page = await openPage(ouro.pageUrl("figures", { tenant: "new", application: "shop" }));
  await click(page, "Set an objective");
  await click(page, "Save objective");
  await page.getByText("100% of the budget left").waitFor();
  expect(await page.locator("dd").allTextContents()).toEqual(["100%", "200", "0", "200 kB", "200"]);
});

test("a public dashboard names its application, and has no empty panels or advice", async () => {
  await pushLogs(ouro, "docs", { service_name: "manual" }, accessLines(nowSeconds() - 600, 3));
  const page = await openPage(ouro.pageUrl("dashboards", { tenant: "docs", id: "application" }));
  await click(page, "Share");
  await click(page, "Create link");

  const visitor = await openPage(await page.getByRole("textbox", { name: "Public link" }).inputValue());
  await visitor.getByRole("heading", { name: "Application: manual" }).waitFor();
  await panelOf(visitor, "Requests").getByText("200").waitFor();
  // The page does not wait for slow queries, so a busy machine may need another visit.
  const reopen = () => visitor.reload().then(() => visitor.locator("main:has(h1)").textContent());
  await expect.poll(reopen).not.toMatch(/Home|What to do|Latency|No data|\?/);
});
