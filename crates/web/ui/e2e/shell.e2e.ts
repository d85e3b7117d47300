// The frame around the pages: time range, history and failures.

import { expect, test } from "vitest";
import { checkAccessibility, DIST, openPage, startOuro, waitUntilLoaded } from "./harness";

const ouro = await startOuro();
const withFolder = await startOuro({ web: { folder: DIST } });
const tenant = "shell";

test("a range is typed in the reader's zone, stays across pages, and is undone by going back", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant, from: "tomorrow" }), {
    expectedErrors: /status of 503.*alertmanager/,
  });
  await page.getByRole("button", { name: /Last 1 h CES?T/ }).press("Enter");
  await checkAccessibility(page);
  await page.getByLabel("To", { exact: true }).fill("2024-07-01 15:00");
  await page.getByRole("button", { name: "Apply", disabled: true }).waitFor();
  await page.getByLabel("From").fill("2024-07-01 14:00");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "Alerts" }).click();
  await page.waitForURL(ouro.pageUrl("alerts", { tenant, from: "2024-07-01T12:00:00Z", to: "2024-07-01T13:00:00Z" }));
  await page.getByText("This tenant has no rules").waitFor();

  await page.goBack();
  await page.goBack();
  await page.getByText("The link has an invalid time range").waitFor();
});

test("a page says when the server is away, and recovers", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant, refresh: "off" }), { expectedErrors: /DISCONNECTED/ });
  await waitUntilLoaded(page);
  await page.context().setOffline(true);
  await page.getByRole("button", { name: "Refresh" }).click();
  await page.getByText("Cannot reach the server").waitFor();
  await page.context().setOffline(false);
  await page.getByRole("button", { name: "Try again" }).click();
  await page.getByText("No log lines").waitFor();
});

test("a missing script reloads the page once, and is then reported", async () => {
  const page = await openPage(ouro.pageUrl("", { tenant }), { expectedErrors: /UsagePage/ });
  await page.route("**/UsagePage*.js", (route) => route.fulfill({ status: 404 }));
  let loads = 0;
  page.on("request", (request) => request.isNavigationRequest() && loads++);
  await Promise.all([page.waitForEvent("load"), page.getByRole("link", { name: "Use and cost" }).click()]);
  await page.getByRole("button", { name: "Try again" }).waitFor();
  expect(loads).toBe(1);
});

test("the program embeds the built folder and can also serve it, and a missing script is not a page", async () => {
  await (await openPage(withFolder.url)).getByRole("article", { name: "ouro" }).waitFor();
  // The page names its scripts by their hashes.
  const readPage = async (url: string) => (await fetch(`${url}/ui/`)).text();
  expect(await readPage(ouro.url), "the program is older than dist").toBe(await readPage(withFolder.url));
  for (const { url } of [ouro, withFolder]) expect((await fetch(`${url}/ui/assets/missing.js`)).status).toBe(404);
});
