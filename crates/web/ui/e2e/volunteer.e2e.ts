// A volunteer gets from an invitation to a shared dashboard and a working alert, with forms only.

import { expect, test } from "vitest";
import { addWebhookReceiver, startWebhook } from "./alerts/page";
import { addPanel, click, createDashboard, draftPanel, panelOf, reveal, saveDashboard } from "./dashboards/page";
import { nowSeconds, openPage, pushLogs, pushMetrics, startOuro, type TestLine } from "./harness";
import { asCaller } from "./people/client";

const tenant = "pycon";
const webhook = await startWebhook();
const ouro = await startOuro({
  access: { mode: "tokens" },
  ruler: { notifications: { allowed_networks: ["127.0.0.1/32"] } },
});
/** The volunteer is not signed in at first, a preview reads LogQL as PromQL, and an alert's name is not taken. */
const expectedErrors = /status of 40[014]/;

async function sendSiteData() {
  const agent = asCaller(ouro, ouro.run(["login", "--print-token"]));
  const times = Array.from({ length: 40 }, (_, index) => nowSeconds() - 30 * (40 - index));
  const lines = times.map((time, index): TestLine => [
    time,
    index % 10 === 9 ? "ERROR payment failed: card declined" : `INFO sold ticket ${index}`,
  ]);
  await pushLogs(agent, tenant, { service_name: "tickets" }, lines);
  await pushMetrics(agent, tenant, [
    { name: "tickets_left", samples: times.map((time, index) => [time, 176 - index]) },
  ]);
}

async function inviteVolunteer(): Promise<string> {
  const page = await openPage(ouro.run(["login"]));
  await page.locator("#caller", { hasText: "administrator" }).waitFor();
  await page.getByRole("link", { name: "Logs, metrics and traces" }).click();
  await page.getByRole("article", { name: "tickets" }).waitFor();
  await page.getByText("More", { exact: true }).click();
  await page.getByRole("link", { name: "People" }).click();
  await click(page, "Invite someone");
  await page.getByLabel("Their name").fill("Ada");
  await page.getByRole("checkbox", { name: /^manage/ }).check();
  await click(page, "Create link");
  const link = await page.getByLabel("Invitation link").inputValue();
  await page.close();
  return link;
}

test("an invited volunteer builds and shares a dashboard, and makes an alert", async () => {
  await sendSiteData();
  const page = await openPage(await inviteVolunteer(), { expectedErrors });
  await click(page, "Accept the invitation");
  await click(page, "Continue to Ouro");
  await page.getByRole("article", { name: "tickets" }).waitFor();

  await page.getByRole("link", { name: "Dashboards" }).click();
  await createDashboard(page, "Ticket shop");
  const errors = '{service_name="tickets"} | classify | line_level="error"';
  await addPanel(page, { title: "Tickets left", query: "tickets_left", type: "Stat" });
  await draftPanel(page, { title: "Errors", query: `sum by (service_name) (count_over_time(${errors} [$__auto]))` });
  await click(page, "Switch to Logs");
  await page.getByRole("region", { name: "Preview" }).getByRole("button", { name: "tickets", exact: true }).waitFor();
  await click(page, "Apply");
  await addPanel(page, { title: "Last errors", query: errors, source: "Logs", type: "Logs" });
  await saveDashboard(page);
  await page.reload();
  await (await reveal(panelOf(page, "Last errors"))).getByText("card declined").first().waitFor();

  await click(page, "Share");
  await page.getByLabel("Include log lines").check();
  await click(page, "Create link");
  const sponsor = await openPage(await page.getByRole("textbox", { name: "Public link" }).inputValue());
  await (await reveal(panelOf(sponsor, "Tickets left"))).getByText("137").waitFor();
  await (await reveal(panelOf(sponsor, "Errors"))).locator("canvas").waitFor();
  await (await reveal(panelOf(sponsor, "Last errors"))).getByText("card declined").first().waitFor();
  await page.keyboard.press("Escape");

  await click(panelOf(page, "Errors"), "About this panel");
  await click(page, "Alert on this");
  await page
    .getByRole("dialog", { name: /^New alert/ })
    .getByLabel("Name", { exact: true })
    .fill("PaymentsFail");
  await page.getByLabel("Threshold").fill("0");
  await page.getByRole("region", { name: "Preview" }).getByText("It would have fired").waitFor();
  await addWebhookReceiver(page, "volunteers", webhook.url);
  expect(webhook.bodies.join()).toContain("TestNotification");
  await click(page, "Save alert");
  await page.getByRole("link", { name: "Show the alert" }).click();
  await page.getByRole("listitem").filter({ hasText: "PaymentsFail" }).first().waitFor();
});
