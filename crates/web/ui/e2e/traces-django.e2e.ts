// A real Django site with Celery and OpenTelemetry's SDK is deployed with an N+1 query, which is found from Home.
// tests/real/web/repeated_queries.py runs it with the recipes of "Send data".

import { beforeAll, expect, test } from "vitest";
import { nowSeconds, openPage, startOuro, TIMEOUT_MS } from "./harness";
import { button, click } from "./logs/support";
import { runStory, STORY_TIMEOUT_MS } from "./sites/python";

const tenant = "conference";
const ouro = await startOuro();
const VIEW = "GET /schedule/<int:year>/";
const REPEATS = "the same SELECT, 214 times";
let range: { from: number; to: number };

beforeAll(async () => {
  await runStory("repeated_queries", ouro, tenant);
  range = { from: nowSeconds() - 3600, to: nowSeconds() + 1 };
}, STORY_TIMEOUT_MS + TIMEOUT_MS);

test("three clicks lead from the slow tile to the repeated statement, and the span leads to its lines", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant, ...range }));
  const tile = page.getByRole("article", { name: "conference" });
  await tile.getByRole("link", { name: "Find the slow operation" }).waitFor();
  await click(tile.getByRole("link", { name: "conference" }));
  await click(page.getByRole("region", { name: "Health" }).getByRole("link", { name: "Find the slow operation" }));

  const operation = page.locator(".operations tbody").first();
  await operation.getByRole("rowheader", { name: `${VIEW} conference slowed down` }).waitFor();
  // The range may also have some requests from before the slowdown, which make it "up to 215".
  expect(await operation.innerText()).toMatch(/\s215\s/);
  await click(operation.getByRole("link", { name: REPEATS }));

  const span = page.getByRole("region", { name: "Span", exact: true });
  await span.getByText(REPEATS).waitFor();
  await span.getByText('FROM "mysite_speaker" WHERE').waitFor();

  await page.getByRole("treeitem").first().click();
  await span.getByText("is not final").waitFor();
  await click(span.getByRole("link", { name: "Open in Logs" }));
  await click(page.getByRole("link", { name: "Trace of this line" }));
  await page.getByRole("heading", { name: VIEW, level: 1 }).waitFor();
});

test("a task has its own queries, and is in the trace of the request that started it", async () => {
  const page = await openPage(ouro.pageUrl("traces", { tenant, ...range }));
  const task = page.locator(".operations tbody").filter({ hasText: "remind_speakers" });
  await click(task.getByRole("link", { name: "the same SELECT, 12 times" }));
  await page.getByRole("heading", { name: "GET /remind/", level: 1 }).waitFor();
  await page.getByRole("treeitem", { name: "12 times", selected: true }).waitFor();
});

test("slow requests differ from usual ones by their queries", async () => {
  const page = await openPage(ouro.pageUrl("traces", { tenant, ...range }));
  await page.getByLabel("Service").selectOption("conference");
  await click(button(page, "What differs?"));
  const differences = page.getByRole("region", { name: "Differences" });
  await differences.getByText(/SELECT conference takes .* It runs \d+ times/).waitFor();
  await differences.getByText(`% of the slow ones are ${VIEW}`).waitFor();
});
