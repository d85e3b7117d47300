// Publishes a status page without a query, and visits it.

import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { startMailServer } from "./alerts/mailServer";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  startOuro,
  type TestLine,
} from "./harness";

const PUBLIC_URL = "https://status.example.org";
const { smarthost, mails } = await startMailServer();
const ouro = await startOuro({
  ruler: {
    external_url: PUBLIC_URL,
    health: { interval: "2s" },
    notifications: { mail: { smarthost, from: "ouro@example.org", require_tls: false } },
  },
});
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
  await page.keyboard.press("Enter");
  await page.getByLabel("Let visitors subscribe").check();
  const questions: string[] = [];
  page.on("dialog", (dialog) => void (questions.push(dialog.message()), dialog.dismiss()));
  await page.getByRole("link", { name: "Cancel" }).click();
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
  expect((await fetch(address)).status).toBe(404);
  await page.getByRole("button", { name: "Publish" }).click();
  await page.getByRole("button", { name: "Write a notice" }).click();
  await page.getByLabel("Text").fill("Uploads are paused.");
  await page.getByRole("button", { name: "Publish the notice" }).click();
  await page.getByRole("button", { name: "Add an update" }).waitFor();
  expect(questions).toEqual(["Discard your unsaved changes?"]);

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
  await dialog.getByLabel("Start").fill("2020-01-10T15:00");
  await dialog.getByLabel("End").fill("2020-01-10T16:30");
  await dialog.getByRole("button", { name: "Save the maintenance" }).click();
  await dialog.getByText("The end is in the past").waitFor();
  await dialog.getByLabel("Start").fill("2090-01-10T15:00");
  await dialog.getByLabel("End").fill("2090-01-10T16:30");
  await dialog.getByLabel("Manual").check();
  await checkAccessibility(page);
  await dialog.getByRole("button", { name: "Save the maintenance" }).click();
  const planned = page.getByRole("group", { name: "Planned maintenance" });
  await planned.waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  await checkFitsPhone(page);
  expect((await planned.getByText("2090-01-10").boundingBox())!.width).toBeGreaterThan(200);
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
  await page.getByRole("group", { name: "Notice" }).waitFor({ state: "detached" });

  const titles = await page.evaluate(
    (xml) =>
      [...new DOMParser().parseFromString(xml, "text/xml").querySelectorAll("entry > title, parsererror")].map(
        (title) => title.textContent,
      ),
    await readPublic("/feed.atom"),
  );
  expect(titles).toEqual(["Completed maintenance: We replace the disks."]);
});

test("a visitor without JavaScript subscribes, and follows an incident to its end", async () => {
  const visitor = await openPage(address, { javaScriptEnabled: false });
  async function followLink(name: string) {
    await visitor.goto(ouro.url + mails[0].match(`${PUBLIC_URL}(\\S+/${name.toLowerCase()}\\?key=\\w+)\n`)![1]);
    await visitor.getByRole("button", { name }).click();
  }
  await visitor.getByLabel("Get a mail").fill("ann@example.org");
  await visitor.keyboard.press("Enter");
  await visitor.getByRole("heading", { name: "Check your mail" }).waitFor();
  await expect.poll(() => mails.length).toBe(1);
  await followLink("Confirm");
  await visitor.getByRole("heading", { name: "You are subscribed" }).waitFor();

  const page = await openPage(ouro.pageUrl("status", { tenant: "index" }));
  const dialog = page.getByRole("dialog");
  async function submit(text: string, button: string) {
    await dialog.getByRole("textbox").fill(text);
    await dialog.getByRole("button", { name: button }).click();
    await dialog.waitFor({ state: "detached" });
  }
  await page.getByRole("button", { name: "Write a notice" }).click();
  await dialog.getByText("A mail goes to 1 subscriber.").waitFor();
  await dialog.getByLabel("Incident").check();
  await submit("Uplods fail.", "Publish the notice");
  await page.getByRole("button", { name: "Correct" }).click();
  await submit("Uploads fail.", "Save the text");
  await page.getByRole("button", { name: "Add an update" }).click();
  await submit("A disk is full.", "Publish the update");
  await checkAccessibility(page);
  await page.getByRole("button", { name: "Resolve" }).click();
  await submit("It has room again.", "Resolve");
  await page.getByText("History (2)").waitFor();

  await expect.poll(() => mails.at(-1)).toContain("It has room again.");
  const subjects = mails.slice(1).map((mail) => /^Subject: \[Python status\] (\w+)/m.exec(mail)![1]);
  expect(subjects).toEqual(["Incident", "Update", "Resolved"]);
  const reader = await openPage(address);
  const history = await reader.locator(".history").innerText();
  expect(history).toMatch(/Resolved incident.*It has room again.*A disk is full.*Uploads fail/s);
  expect(history).not.toContain("Uplods");
  await checkAccessibility(reader);

  await followLink("Unsubscribe");
  await visitor.getByRole("heading", { name: "You are unsubscribed" }).waitFor();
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
