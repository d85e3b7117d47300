// Real Django sites under gunicorn, a Celery worker and nginx get eight faults, and each is named within three clicks.
//
// The programs keep their default logging, and are started with the recipes of "Send data". tests/real/web/site_faults.py
// runs them. Silence and slowness need history, so the programs' wall clock starts 51 minutes ago and jumps a minute
// after each round of requests; OpenTelemetry exports more often to keep up. Lines, metrics and durations are not edited.

import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import type { LokiStream, Overview } from "../src/api/types";
import { formatCount, formatNumber, formatPercent } from "../src/format/number";
import { panelOf, reveal } from "./dashboards/page";
import { nowSeconds, openPage, startOuro, TIMEOUT_MS } from "./harness";
import { runStory, STORY_TIMEOUT_MS } from "./sites/python";

/** The application, the badge of its tile, and the words that name its fault. */
const FAULTS: [string, string, RegExp][] = [
  ["events", "failing", /AttributeError: 'NoneType' object has no attribute 'title'/],
  ["donations", "failing", /environment variable PAYMENT_KEY is missing/],
  ["members", "failing", /OperationalError: database is locked/],
  ["wiki", "failing", /ALLOWED_HOSTS/],
  ["talks", "slow", /search\//],
  ["mailer", "silent", /no lines/i],
  ["jobs", "silent", /no lines/i],
  ["forum", "restarting", /No module named 'forum_badges'/],
];

const tenant = "community";
const ouro = await startOuro();
let end: number;

beforeAll(async () => {
  await runStory("site_faults", ouro, tenant);
  end = nowSeconds() + 1;
}, STORY_TIMEOUT_MS + TIMEOUT_MS);

const tileOf = (page: Page, name: string) => page.getByRole("article", { name, exact: true });

async function openHome(seconds = 3600): Promise<Page> {
  const page = await openPage(ouro.pageUrl("", { tenant, from: end - seconds, to: end }));
  await tileOf(page, "blog").waitFor();
  return page;
}

test("each fault is named on its tile and one click behind it", async () => {
  const page = await openHome();
  for (const [name, badge, words] of FAULTS) {
    const tile = tileOf(page, name);
    expect(await tile.locator("header .badge").innerText(), name).toContain(badge);
    expect(await tile.innerText(), name).toMatch(words);
    await tile.getByRole("link", { name, exact: true }).click();
    await page.getByRole("region", { name: "Health" }).getByText(badge).first().waitFor();
    await page.getByText(words).first().waitFor();
    await page.goBack();
  }
});

test.each([600, 86_400])("a healthy site and its nginx stay green under a scanner, over %i s", async (seconds) => {
  const page = await openHome(seconds);
  const green = page.getByRole("article").filter({ has: page.locator("header .badge.ok") });
  expect((await green.getByRole("heading").allInnerTexts()).toSorted()).toEqual(["blog", "blog-nginx"]);
});

test.each([
  ["nginx", "access lines"],
  ["events", "metrics"],
])("the tile, the dashboard and Logs agree on %s, with requests from %s", async (name) => {
  const page = await openHome();
  const path = `/api/v1/ouro/overview?start=${end - 3600}&end=${end}`;
  const { applications }: Overview = await (await ouro.request("GET", path, tenant)).json();
  const { requests, failed_requests, errors } = applications.find((application) => application.name === name)!;
  expect(Math.min(requests!, failed_requests!, errors)).toBeGreaterThan(0);
  expect((await tileOf(page, name).locator("dd").allInnerTexts()).slice(0, 3)).toEqual([
    formatNumber(requests!),
    formatNumber(errors),
    formatPercent(failed_requests! / requests!),
  ]);

  await tileOf(page, name).getByRole("link", { name: "Dashboard" }).click();
  for (const [title, expected] of Object.entries({
    Requests: requests,
    "Failed requests": failed_requests,
    Errors: errors,
  })) {
    const panel = await reveal(panelOf(page, title));
    expect(Number(await panel.locator("data").getAttribute("value")), title).toBe(expected);
  }

  await page.goBack();
  await tileOf(page, name).getByRole("link", { name: "Logs" }).click();
  await page.getByTitle("Include line_level=error").click();
  await page
    .locator(".log-status")
    .getByText(`${formatCount(errors)} lines`)
    .waitFor();
});

async function findLines(filter: string) {
  const params = new URLSearchParams({ query: `{service_name=~"blog|mailer"} ${filter}`, since: "2h" });
  const { data } = await (await ouro.request("GET", `/loki/api/v1/query_range?${params}`, tenant)).json();
  return (data.result as LokiStream[]).flatMap(({ stream, values }) => values.map(([, text]) => ({ stream, text })));
}

test("the lines of a request, of Django and of the request's task have one id", async () => {
  const [{ stream }] = await findLines('|= "Internal Server Error: /join/ada/"');
  const lines = await findLines(`| trace_id="${stream.trace_id}"`);
  expect(lines.map(({ text }) => text).toSorted()).toEqual([
    "Internal Server Error: /join/ada/",
    expect.stringMatching(/^Task .* succeeded/),
    "ada gave no address",
    "sent a welcome to ada",
  ]);

  const ofScanner = await findLines('| scope_name=~"django.*" != "ada"');
  expect(ofScanner.map(({ text }) => text).join()).toMatch(/Not Found.*Invalid HTTP_HOST|Invalid HTTP_HOST.*Not Found/);
  expect(ofScanner.filter((line) => !line.stream.trace_id)).toEqual([]);
});
