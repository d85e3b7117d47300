// A director publishes a status page and closes a month, without a query, after the lines have expired.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, test, vi } from "vitest";
import { addPeriods, periodTitle } from "../src/usage/reportPeriod";
import { addDays, listDays, monthOf, sum, utcToday } from "../src/usage/totals";
import { checkAccessibility, checkFitsPhone, openPage, pushLogs, startOuro, TIMEOUT_MS } from "./harness";
import { accessLines, countLines, secondsOf } from "./usage/accessLog";

const DAY = 86_400;
const REPORTS = "/api/v1/ouro/reports";
const POLLING = { timeout: TIMEOUT_MS, interval: 300 };
const thisMonth = utcToday().slice(0, 7);
const month = addPeriods(thisMonth, -1);
const monthBefore = addPeriods(thisMonth, -2);
const [first, start, end] = [monthBefore, month, thisMonth].map(secondsOf);
const daysOf = (one: string) => listDays(...monthOf(`${one}-01`));

const SITES = [
  { tenant: "org-index", application: "cdn-edge", name: "Package index", lines: accessLines("nginx", first, end) },
  { tenant: "org-conf", application: "ingress", name: "Conference", lines: accessLines("traefik", first, end) },
];
const projects = SITES.map(({ name, tenant }) => ({ name, tenants: [tenant] }));

const settings = {
  data: "data",
  web: { prices: { currency: "EUR", log_gb: 0.5 } },
};
const ouro = await startOuro(settings, usageFiles());

/** Use counts on the day of arrival, so pushes cannot make its past. Each tenant sent 2 GB a day. */
function usageFiles(): Record<string, string> {
  const usage = { log_bytes: 2e9, samples: 9e6, series: 3100, stored_log_bytes: 4e8 };
  const json = JSON.stringify(Object.fromEntries(SITES.map(({ tenant }) => [tenant, usage])));
  return Object.fromEntries(
    [monthBefore, month].flatMap(daysOf).map((day) => [`data/objects/usage/${day}.json`, json]),
  );
}

async function deliver(isSent: (index: number) => boolean): Promise<void> {
  for (const { tenant, application, lines } of SITES) {
    await pushLogs(
      ouro,
      tenant,
      { service_name: application },
      lines.filter((_, index) => isSent(index)),
    );
  }
}

async function flushAndCount(): Promise<void> {
  await ouro.request("POST", "/flush?wait=true", "anonymous");
  const preview = () => ouro.request("POST", `${REPORTS}/draft`, "anonymous", { month, title: "Draft", projects });
  await vi.waitFor(async () => expect((await (await preview()).json()).obstacles).toEqual([]), POLLING);
}

async function countTenantsWithLines(): Promise<number> {
  let count = 0;
  for (const { tenant, application } of SITES) {
    let found = 0;
    for (let time = first; time < end; time += 21 * DAY) {
      const query = `query={service_name="${application}"}&limit=1&start=${time}&end=${time + 21 * DAY}`;
      found += (await (await ouro.request("GET", `/loki/api/v1/query_range?${query}`, tenant)).json()).data.result
        .length;
    }
    if (found > 0) count++;
  }
  return count;
}

async function storedLogBytes(): Promise<number> {
  const { rows } = await (await ouro.request("GET", `/api/v1/ouro/usage?from=${utcToday()}`, "anonymous")).json();
  const ofSites = rows.filter((row: { tenant: string }) => SITES.some(({ tenant }) => tenant === row.tenant));
  return sum(ofSites.map((row: { stored_log_bytes: number }) => row.stored_log_bytes));
}

async function downloadRows(page: Page): Promise<Record<string, string>[]> {
  const [file] = await Promise.all([page.waitForEvent("download"), page.getByText("Download CSV").click()]);
  const [names, ...rows] = readFileSync(await file.path(), "utf8")
    .trim()
    .split("\n")
    .map((line) => line.split(","));
  return rows.map((row) => Object.fromEntries(names.map((name, index) => [name, row[index]])));
}

async function countPrintedPages(page: Page, format: string): Promise<number> {
  return (await page.pdf({ format })).toString("latin1").match(/\/Type \/Page\b/g)!.length;
}

function formatAvailability(share: number): string {
  return share === 1 ? "100%" : `${(Math.floor(share * 10_000 + 1e-7) / 100).toFixed(2)}%`;
}

beforeAll(async () => {
  // Every seventh line is late. Some are repeated before their flush, and some after they were counted.
  await deliver((index) => index % 7 > 0);
  await deliver((index) => index % 7 === 1);
  await flushAndCount();
  await deliver((index) => index % 7 < 3);
  await flushAndCount();
  expect(await countTenantsWithLines()).toBe(2);
  expect(await storedLogBytes()).toBeGreaterThan(0);

  // The newest line is at least 20 minutes old.
  // The lines share segments with Ouro's own, which have not expired. The end of a window merges them apart.
  const compactor = { interval: "200ms", window: "1s", retention_delay: "0s", segment_age: "0s" };
  await ouro.restart({ ...settings, compactor, limits: { retention: { logs: "10m" } } });
  await vi.waitFor(async () => expect(await storedLogBytes()).toBe(0), POLLING);
  // Without the retention, lines that were only hidden would be back.
  await ouro.restart(settings);
  expect(await countTenantsWithLines()).toBe(0);
});

test("a status page has the figures of the expired lines", async () => {
  const page = await openPage(ouro.pageUrl("status"));
  await page.getByRole("link", { name: "New status page" }).click();
  await page.getByLabel("Title").fill("Community");
  for (const { tenant, application, name } of SITES) {
    await page.getByLabel("From the tenant").selectOption(tenant);
    await page.getByRole("checkbox", { name: application }).check();
    await page.getByLabel("Public name").last().fill(name);
  }
  await page.getByRole("button", { name: "Publish" }).click();
  const url = await page.getByRole("link", { name: "/status/community" }).innerText();

  const readJson = async () => (await fetch(`${url}/status.json`)).json();
  await expect.poll(async () => (await readJson()).is_stale).toBe(false);
  const status = await readJson();
  const days = listDays(status.first_day, addDays(status.first_day, 89)).map(secondsOf);
  for (const [index, day] of days.entries()) {
    const counts = SITES.map(({ lines }) => countLines(lines, day, day + DAY));
    expect(status.traffic.delivered_bytes[index] ?? 0).toBe(sum(counts.map(({ bytes }) => bytes)));
    for (const [site, { requests, availability }] of counts.entries()) {
      const shown = status.applications[site].days[index];
      expect(shown.requests ?? 0).toBe(requests);
      expect(shown.availability).toEqual(availability === null ? null : expect.closeTo(availability, 8));
    }
  }

  const visitor = await openPage(url, { javaScriptEnabled: false });
  const text = await visitor.locator("main").innerText();
  // The page may be that of the next day by now.
  const today = secondsOf(`${/(\d+ \w+ \d{4}), \d\d:\d\d UTC/.exec(text)![1]} UTC`);
  const totals = SITES.map(({ lines }) => countLines(lines, today - 89 * DAY, end));
  const recent = sum(SITES.map(({ lines }) => countLines(lines, today - 30 * DAY, today).requests));
  expect(text).toContain(`Previous 30 days\n${recent > 0 ? recent.toLocaleString("en") : "No data"}`);
  for (const { availability } of totals) expect(text).toContain(formatAvailability(availability!));
  expect(await visitor.content()).not.toMatch(/org-index|org-conf|cdn-edge|ingress/);
});

test("a closed month has the figures of the expired lines", async () => {
  const page = await openPage(ouro.pageUrl("usage"));
  await page.getByRole("link", { name: "Reports", exact: true }).click();
  await page.getByRole("button", { name: "New report" }).click();
  await page.getByLabel("Month (UTC)").selectOption(month);
  await page.getByLabel("A word to the sponsor").fill("Thank you for the servers that keep our community online.");
  for (const { tenant, name } of SITES) {
    await page.getByRole("checkbox", { name: tenant }).check();
    await page.getByLabel(`Public name of ${tenant}`).fill(name);
  }
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Preview" }).click();
  await page.frameLocator("iframe").getByText("These figures can still change").waitFor();
  expect(await downloadRows(page)).toMatchObject([{ closed: "false" }, { closed: "false" }]);
  await checkFitsPhone(page);
  await page.getByRole("button", { name: "Close the month" }).click();
  await page.getByRole("button", { name: "Close for good" }).click();
  await page.getByRole("button", { name: "Create link" }).click();
  const url = await page.getByLabel("Public link").inputValue();
  await checkAccessibility(page);

  const sponsor = await openPage(url, { javaScriptEnabled: false });
  const rows = await downloadRows(sponsor);
  for (const [index, { name, lines }] of SITES.entries()) {
    const { requests, failed, bytes, availability, coverage } = countLines(lines, start, end);
    const previous = countLines(lines, first, start);
    const change = ((requests - previous.requests) / previous.requests) * 100;
    const columns = {
      requests,
      failed_requests: failed,
      delivered_bytes: bytes,
      availability_percent: availability! * 100,
      time_known_percent: coverage * 100,
      previous_requests: previous.requests,
      previous_delivered_bytes: previous.bytes,
      requests_change_percent: change,
      cost: daysOf(month).length,
    };
    expect(rows[index]).toMatchObject({ month, project: name, closed: "true", notes: "" });
    for (const [column, value] of Object.entries(columns)) {
      expect(parseFloat(rows[index][column]), `${column} of ${name}`).toBeCloseTo(value, 5);
    }

    const cells = await sponsor.getByRole("row", { name }).first().getByRole("cell").allInnerTexts();
    expect(cells[0]).toBe(requests.toLocaleString("en"));
    expect(Math.abs(parseFloat(cells[1].replace("−", "-")) - change)).toBeLessThan(0.051);
    expect(cells[2]).toBe(`${Number((bytes / 1e9).toPrecision(3))} GB`);
    expect(cells[4]).toBe(formatAvailability(availability!));
    expect(cells[6]).toBe(`${Math.floor(coverage * 100)}%`);
  }
  expect((await sponsor.content()) + JSON.stringify(rows)).not.toMatch(/org-index|org-conf|cdn-edge|ingress/);
  expect([await countPrintedPages(sponsor, "A4"), await countPrintedPages(sponsor, "Letter")]).toEqual([1, 1]);
  await checkFitsPhone(sponsor);

  await page.getByRole("button", { name: "Withdraw link" }).click();
  await page.getByRole("button", { name: "Withdraw", exact: true }).click();
  await expect.poll(async () => (await fetch(url)).status).toBe(404);

  await page.getByRole("link", { name: "Next month" }).click();
  await page.getByRole("button", { name: "Preview" }).click();
  await page.frameLocator("iframe").getByText("as its closed report gives it").waitFor();
  const text = await page.locator("main").innerText();
  if (utcToday().startsWith(thisMonth)) expect(text).toContain(`${periodTitle(thisMonth)} is not over`);
});

test("40 projects print on two pages", async () => {
  const more = Array.from({ length: 38 }, (_, index) => ({ name: `Group ${index}`, tenants: [`group-${index}`] }));
  const definition = { month, title: "All projects", message: "Thank you.", projects: [...projects, ...more] };
  const { id } = await (await ouro.request("POST", REPORTS, "anonymous", definition)).json();
  const page = await openPage(`${ouro.url}${REPORTS}/${id}`);
  expect([await countPrintedPages(page, "A4"), await countPrintedPages(page, "Letter")]).toEqual([2, 2]);
  await checkAccessibility(page);
});
