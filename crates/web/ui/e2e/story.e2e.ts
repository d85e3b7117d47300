// The site of deploy/demo is deployed without a variable, and someone who knows no query language finds its name.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { openPage, PROGRAM, ROOT, startOuro } from "./harness";

const ouro = await startOuro({ web: { settings_url: "https://platform.example/{service_name}/settings" } });

beforeAll(async () => {
  const args = [join(ROOT, "deploy/demo/run"), "--address", ouro.url, "--healthy", "4", "--broken", "2"];
  await promisify(execFile)(process.env.DEMO_PYTHON ?? "python3", args, { env: { ...process.env, OURO: PROGRAM } });
});

test("three clicks lead from a red tile to the missing variable and the site's settings", async () => {
  const page = await openPage(ouro.url);
  await page.context().route("https://platform.example/**", (route) => route.fulfill({ body: "settings" }));

  await page.getByRole("article", { name: "meetup-site" }).filter({ hasText: "failing" }).click();
  const first = page.getByRole("listitem").first();
  await first.getByText("environment variable DATABASE_URL is missing").waitFor();

  await first.getByRole("button", { name: "KeyError: 'DATABASE_URL'" }).click();
  await first.getByText('os.environ["DATABASE_URL"]').waitFor();

  const [settings] = await Promise.all([page.waitForEvent("popup"), first.getByText("Open the settings").click()]);
  await settings.waitForURL("https://platform.example/meetup-site/settings");

  const seconds = (await page.evaluate(() => performance.now())) / 1000;
  console.log(`from Home to the settings: 3 clicks, ${seconds.toFixed(1)} s of browser time`);
});

test("the site's spans have the exception too", async () => {
  const page = await openPage(ouro.pageUrl("traces", { tenant: "demo", query: "{ status = error }" }));
  await page.getByRole("link", { name: "GET /events" }).first().click();
  await page.getByRole("region", { name: "Span", exact: true }).getByText("DATABASE_URL").first().waitFor();
});

test("each request has its span, also the last ones before the site stops", async () => {
  async function countMatches(path: string, params: Record<string, string>, pattern: RegExp): Promise<number> {
    const response = await ouro.request("GET", `${path}?limit=500&${new URLSearchParams(params)}`, "demo");
    return (await response.text()).match(pattern)!.length;
  }

  const lines = await countMatches("/loki/api/v1/query_range", { query: '{release=~".+"}' }, /method=GET/g);
  expect(await countMatches("/tempo/api/search", { q: "{ kind = server }" }, /traceID/g)).toBe(lines);
});
