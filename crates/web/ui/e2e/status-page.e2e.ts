// Publishes a status page without a query, and visits it.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";

const ouro = await startOuro({ ruler: { health: { interval: "2s" } } });
const address = `${ouro.url}/status/python-status`;

test("an operator publishes applications of two tenants, a ranking and a notice", async () => {
  const line = JSON.stringify({ method: "GET", path: "/", status: 200, project: "boto3" });
  // They span more than an hour, because counts may wait while an hour is open.
  const lines = Array.from({ length: 40 }, (_, index): TestLine => [nowSeconds() - 100 * index, line]);
  await pushLogs(ouro, "index", { service_name: "cdn" }, lines);
  await pushLogs(ouro, "docs", { service_name: "sphinx" }, lines);
  const rules = [{ record: "downloads", expr: 'sum by (project) (count_over_time({service_name="cdn"} | json [1h]))' }];
  await ouro.request("POST", "/loki/api/v1/rules/counts", "index", { name: "a", interval: "1h", exact: true, rules });
  await ouro.request("POST", "/flush?wait=true", "index");
  const counted = `/prometheus/api/v1/query?query=sum_over_time(downloads[1d])&time=${nowSeconds() + 3600}`;
  await expect.poll(async () => (await ouro.request("GET", counted, "index")).text()).toContain("boto3");

  const page = await openPage(ouro.pageUrl("status", { tenant: "index" }));
  await page.getByRole("link", { name: "New status page" }).click();
  await page.getByLabel("Title").fill("Python status");
  await page.getByRole("checkbox", { name: "cdn" }).check();
  await page.getByLabel("Public name").fill("Package files");
  await page.getByRole("button", { name: "Top downloads by project" }).click();
  await page.getByLabel("From the tenant").selectOption("docs");
  await page.getByRole("checkbox", { name: "sphinx" }).check();
  await page.getByLabel("sphinx of docs").getByLabel("Public name").fill("Manual");
  await page.getByLabel("sphinx of docs").getByLabel("Move up").click();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("button", { name: "Preview" }).click();
  await page.frameLocator("iframe").getByText("boto3").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Publish" }).click();
  await page.getByRole("button", { name: "Write a notice" }).click();
  await page.getByLabel("Text").fill("Uploads are paused.");
  await page.getByRole("button", { name: "Save the notice" }).click();
  await page.getByRole("button", { name: "Change the notice" }).waitFor();

  const visitor = await openPage(address, { javaScriptEnabled: false });
  expect(await visitor.locator("article h3").allInnerTexts()).toEqual(["Manual", "Package files"]);
  expect(await visitor.locator("main").innerText()).toMatch(/Uploads are paused.*boto3\s+40/s);
  await checkFitsPhone(visitor);
  for (const colorScheme of ["light", "dark"] as const)
    await checkAccessibility(await openPage(address, { colorScheme }));
});

test("a manager plans, changes and ends a maintenance, and erases a notice", async () => {
  const page = await openPage(ouro.pageUrl("status", { tenant: "index" }));
  const dialog = page.getByRole("dialog");
  const readPublic = async (file = "") => (await fetch(address + file)).text();

  await page.getByRole("button", { name: "Plan maintenance" }).click();
  await dialog.getByLabel("Text").fill("We replace the disks.");
  await dialog.getByLabel("Start").fill("2090-01-10T15:00");
  await dialog.getByLabel("End").fill("2090-01-10T16:30");
  await dialog.getByLabel("Manual").check();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Save the maintenance" }).click();
  const planned = page.getByRole("group", { name: "Planned maintenance" });
  await planned.waitFor();
  await checkFitsPhone(page);
  // The browser is in Berlin.
  expect(await readPublic()).toContain("10 Jan 2090, 14:00 to 15:30 UTC");

  const dayFromNow = (days: number) => new Date((nowSeconds() + days * 86_400) * 1000).toISOString().slice(0, 16);
  await planned.getByRole("button", { name: "Change" }).click();
  await dialog.getByLabel("Start").fill(dayFromNow(-1));
  await dialog.getByLabel("End").fill(dayFromNow(1));
  await dialog.getByRole("button", { name: "Save the maintenance" }).click();
  await page.getByRole("button", { name: "End now" }).waitFor();
  const visitor = await openPage(address);
  expect(await visitor.locator("#manual .state").innerText()).toBe("Maintenance");
  await checkAccessibility(visitor);

  await page.getByRole("button", { name: "End now" }).click();
  await dialog.getByRole("button", { name: "End now" }).click();
  await page.getByText("History (1)").waitFor();
  await page.getByRole("group", { name: "Notice" }).getByRole("button", { name: "Erase" }).click();
  await dialog.getByRole("button", { name: "Erase" }).click();
  await page.getByRole("button", { name: "Write a notice" }).waitFor();

  const titles = await page.evaluate(
    (xml) =>
      [...new DOMParser().parseFromString(xml, "text/xml").querySelectorAll("entry > title, parsererror")].map(
        (title) => title.textContent,
      ),
    await readPublic("/feed.atom"),
  );
  expect(titles).toEqual(["Completed maintenance: We replace the disks."]);
});

test("another site can show the page and its badge, and read its JSON", async () => {
  const html = `<iframe src="${address}/embed.html"></iframe><img src="${address}/badge.svg">`;
  const site = createServer((_, response) => response.setHeader("Content-Type", "text/html").end(html));
  await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void site.close());

  const page = await openPage(`http://127.0.0.1:${(site.address() as AddressInfo).port}`);
  await page.frameLocator("iframe").getByRole("heading", { name: "Manual" }).waitFor();
  expect(await page.evaluate(() => document.images[0].naturalHeight)).toBe(20);
  const shown = await page.evaluate(async (url) => (await fetch(url)).json(), `${address}/status.json`);
  expect(shown.title).toBe("Python status");
});
