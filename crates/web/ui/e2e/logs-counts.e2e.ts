// From a search to lasting totals and their file, without typing a query.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";
import { button, click, pollTexts, repeat } from "./logs/support";

const ouro = await startOuro();

beforeAll(async () => {
  const start = nowSeconds() - 30 * 3600;
  const downloads = repeat(90, (i): TestLine => [
    start + 120 * i,
    JSON.stringify({ event: "download", project: i % 3 ? "six" : "uv", size: 1000 }),
  ]);
  await pushLogs(ouro, "index", { app: "cdn" }, [...downloads, [start, "a broken download"], [start, "restarted"]]);
  await ouro.request("POST", "/flush?wait=true", "index");
});

async function openDialog(name: string, tenant = "index"): Promise<Page> {
  const page = await openPage(ouro.pageUrl("logs", { tenant, from: "now-2d", search: "download" }), {
    expectedErrors: /404/,
  });
  await click(button(page, "Keep these counts"));
  await page.getByLabel("Name of the new metric").fill(name);
  return page;
}

async function keep(page: Page, name: string) {
  await button(page, "Keep").click();
  const path = `/prometheus/api/v1/rules?rule_name[]=${name}`;
  await expect.poll(async () => (await ouro.request("GET", path, "index")).text()).toContain('"uncountedLines":0');
}

async function savedText(page: Page, format: string): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent("download"), click(button(page, format))]);
  return readFileSync(await download.path(), "utf8");
}

test("lines are kept by a field, and saved as a table", async () => {
  const page = await openDialog("downloads");
  await page.getByRole("dialog").getByRole("button", { name: "project" }).click();
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await keep(page, "downloads");

  await page.getByRole("link", { name: "Totals of 30 days" }).click();
  await pollTexts(page.locator(".metric-table td")).toEqual(["six", "60", "uv", "30", "", "1"]);
  expect(await savedText(page, "CSV")).toMatch(/^project,time,value\nsix,\S+Z,60\nuv,\S+Z,30\n,\S+Z,1\n$/);
  expect(await savedText(page, "Parquet")).toMatch(/^PAR1.*six.*PAR1$/s);
});

test("the totals of lines that are not flushed are there as soon as they are offered", async () => {
  await pushLogs(ouro, "fresh", { app: "cdn" }, [[nowSeconds() - 5, "a download"]]);
  const page = await openDialog("downloads", "fresh");
  await button(page, "Keep").click();
  await page.getByRole("link", { name: "Totals of 30 days" }).click();
  await pollTexts(page.locator(".metric-table td")).toEqual(["1"]);
});

test("a field is added up by day, and the rule shows its progress", async () => {
  const page = await openDialog("delivered");
  await page.getByLabel("Add up").selectOption("The field size");
  await button(page, "Day (UTC)").click();
  await keep(page, "delivered");

  await page.getByRole("link", { name: "The rule" }).click();
  await page.locator(".rule", { hasText: "delivered" }).getByText("Up to date").waitFor();
  await checkAccessibility(page);
  await page.getByRole("link", { name: "Chart" }).click();
  const rows = (await savedText(page, "CSV")).trim().split("\n");

  expect(rows.slice(1).reduce((sum, row) => sum + Number(row.split(",")[1]), 0)).toBe(90_000);
});
