// Alerts and receivers that are made with forms.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { addWebhookReceiver, button, expectText, rowOf, startWebhook, submit } from "./alerts/page";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, pushLogs, pushMetrics, startOuro } from "./harness";
import type { TestLine, TestSeries } from "./harness/push";

const webhook = await startWebhook();
const ouro = await startOuro({ ruler: { notifications: { allowed_networks: ["127.0.0.1/32"] } } });

const open = (page: string, tenant: string, params = {}) =>
  openPage(ouro.pageUrl(page, { tenant, refresh: "off", ...params }), { expectedErrors: /status of (404|409)/ });
const getJson = async (path: string, tenant: string) => (await ouro.request("GET", path, tenant)).json();
const expectPreview = (page: Page) =>
  expect.poll(async () => (await page.getByRole("region", { name: "Preview" }).allInnerTexts()).join());

/** A day of requests, of which half failed for 30 minutes five hours ago, and for 10 minutes an hour ago. */
async function feedShop() {
  const now = nowSeconds();
  const lines = Array.from({ length: 3456 }, (_, index): TestLine => {
    const minutesAgo = ((3456 - index) * 25) / 60;
    const isOutage = (minutesAgo > 300 && minutesAgo < 330) || (minutesAgo > 60 && minutesAgo < 70);
    const hasFailed = isOutage ? index % 2 === 0 : index % 401 === 0;
    return [now - minutesAgo * 60, `GET /cart ${hasFailed ? 500 : 200} ${90 + (index % 23)}ms`];
  });
  await pushLogs(ouro, "shop", { service_name: "checkout" }, lines);
}

test("a new tenant gets from a tile to a delivered message, and edits the alert again", async () => {
  await feedShop();
  const page = await open("", "shop");
  await button(page.getByRole("article", { name: "checkout" }), "Custom alert").click();
  for (const offer of ["Refused requests", "Silence", "Slowness"]) {
    await button(page, offer).click();
    await expectPreview(page).toContain("It would not have fired.");
  }
  await button(page, "Failed requests").click();
  await expectPreview(page).toContain("It would have fired 2 times");
  await page.getByText("Nobody is told of this alert").waitFor();
  await addWebhookReceiver(page, "Web team", webhook.url);
  expect(JSON.parse(webhook.bodies.at(-1)!).commonLabels).toEqual({ alertname: "TestNotification", tenant: "shop" });
  await checkAccessibility(page);
  await checkFitsPhone(page);
  await button(page, "Save alert").click();
  await page.getByRole("link", { name: "Show the alert" }).click();

  await button(page, "Edit alert").click();
  await page.getByLabel("Duration").selectOption("30m");
  await expectPreview(page).toContain("It would have fired once");
  await submit(page, "Save alert", { Name: "Checkout is down" });
  const { groups } = (await getJson("/prometheus/api/v1/rules", "shop")).data;
  expect(groups).toMatchObject([{ rules: [{ name: "Checkout is down", duration: 1800 }] }]);
  expect(groups[0].rules[0].labels).toEqual({ severity: "critical", service_name: "checkout", notify: "Web team" });
});

test("a site that only Traefik measures offers an alert on its failed requests", async () => {
  const now = nowSeconds();
  const samples = Array.from({ length: 60 }, (_, index): TestSeries["samples"][0] => [
    now - 60 * (59 - index),
    9 * index,
  ]);
  const labels = { service: "wiki@file", code: "502" };
  await pushMetrics(ouro, "proxied", [{ name: "traefik_service_request_duration_seconds_count", labels, samples }]);
  const page = await open("", "proxied");
  await button(page.getByRole("article", { name: "wiki" }), "Custom alert").click();
  await expectPreview(page).toContain("It would be firing now");
});

test("an alert starts from a query over metrics, and never replaces another's", async () => {
  const now = nowSeconds();
  const samples = Array.from({ length: 60 }, (_, index): TestSeries["samples"][0] => [now - 60 * (59 - index), index]);
  await pushMetrics(ouro, "disks", [{ name: "disk_used", samples }]);
  const page = await open("metrics", "disks", { query: "disk_used > 40" });
  await button(page, "Alert on this").press("Enter");
  await expectPreview(page).toContain("It would be firing now");
  await page.getByLabel("Name", { exact: true }).fill("Full");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "Show the alert" }).press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  // The focus has returned to the button.
  await page.keyboard.press("Enter");
  await submit(page, "Save alert", { Name: "Full" }, /already an alert “Full”/);
});

test("the receiver's form keeps the rest of a configuration, and what others save meanwhile", async () => {
  const written = (url: string, more = "") => `# By hand
global: {smtp_auth_password: 1e3}
route: {receiver: old}
receivers: [{name: old, webhook_configs: [{url: "${url}", max_alerts: 3}]}${more}]`;
  const post = (alertmanager_config: string) =>
    ouro.request("POST", "/api/v1/alerts", "team", { alertmanager_config, template_files: { "a.tmpl": "" } });
  await post(written(`${webhook.url}/gone`));
  const page = await open("alerts", "team", { view: "notifications" });
  await button(page, "Send a test").click();
  await page.getByText("the test failed: status 410").waitFor();

  await button(page, "Edit").click();
  await page.getByText("its comments and anchors do not").waitFor();
  await checkAccessibility(page);
  await post(written(`${webhook.url}/gone`, ", {name: other}"));
  await submit(page, "Save receiver", { URL: `${webhook.url}/new` });
  const { config } = await getJson("/api/v1/alerts/config", "team");
  expect(config.global).toEqual({ smtp_auth_password: "1e3" });
  expect(config.receivers).toEqual([
    { name: "old", webhook_configs: [{ url: `${webhook.url}/new`, max_alerts: 3 }] },
    { name: "other" },
  ]);
  expect(await (await ouro.request("GET", "/api/v1/alerts", "team")).text()).toContain("a.tmpl");

  await button(page, "Edit").click();
  await page.getByLabel("Bearer token").waitFor();
  await post(written(`${webhook.url}/theirs`));
  await submit(page, "Save receiver", {}, /Someone else has changed/);
  await button(page, "Close").click();
  await button(page, "Edit as YAML").click();
  await page.getByRole("textbox", { name: "YAML" }).waitFor();
  await post(written(`${webhook.url}/theirs-again`));
  await submit(page, "Save", {}, /Someone else has changed/);
});

test("a receiver gets another kind of destination, and keeps one that the form lacks", async () => {
  const kept = { name: "team", msteams_configs: [{ webhook_url: webhook.url }] };
  const alertmanager_config = JSON.stringify({ route: { receiver: "team" }, receivers: [kept] });
  await ouro.request("POST", "/api/v1/alerts", "chats", { alertmanager_config });
  const page = await open("alerts", "chats", { view: "notifications" });
  await button(page, "Edit").click();
  const dialog = page.getByRole("dialog");
  await button(dialog, "Add destination").click();
  await button(dialog, "Discord").click();
  await checkFitsPhone(page);
  await dialog.getByLabel("Webhook URL").fill(webhook.url);
  await button(dialog, "Send a test").click();
  await dialog.getByText("Discord: the test was delivered.").waitFor();
  await dialog.getByText("msteams: the test was delivered.").waitFor();
  await submit(page, "Save receiver");
  const { config } = await getJson("/api/v1/alerts/config", "chats");
  expect(config.receivers).toEqual([{ ...kept, discord_configs: [{ send_resolved: true, webhook_url: webhook.url }] }]);
});

test("Home shows the alerts that fire and are not silenced", async () => {
  const rules = ["Loud", "Muted"].map((alert) => ({ alert, expr: "vector(1)" }));
  await ouro.request("POST", "/prometheus/config/v1/rules/a", "loud", { name: "a", interval: "5s", rules });
  const matchers = [{ name: "alertname", value: "Muted", isRegex: false }];
  const times = { startsAt: "2000-01-01T00:00:00Z", endsAt: "2200-01-01T00:00:00Z" };
  const silence = { matchers, ...times, createdBy: "a", comment: "b" };
  await ouro.request("POST", "/alertmanager/api/v2/silences", "loud", silence);
  const page = await open("", "loud");
  await expectText(page.getByRole("region", { name: "Firing alerts" })).toMatch(/^firing\s+Loud\s+since [\d: -]+$/);
  await checkAccessibility(page);
  await page.getByRole("link", { name: "Loud" }).click();
  await rowOf(page, "Loud").waitFor();
});

test("on an open server without mail, the switch takes a chat", async () => {
  const tenant = "chat";
  ouro.run(["push", "--tenant", tenant, "-l", "service_name=wiki"], { input: "started\n" });
  const page = await openPage(ouro.pageUrl("", { tenant }), { expectedErrors: /status of 400/ });
  await page.getByRole("switch", { name: "something here" }).click();
  await page.getByText("the operator has set up no mail server").waitFor();
  await submit(page, "Turn on", { URL: `${webhook.url}/gone` }, /did not arrive.*410/);
  await submit(page, "Turn on", { URL: webhook.url });
  expect(webhook.bodies.at(-1)).toContain("Ouro is connected");
  await page.getByRole("article").getByRole("switch", { checked: true }).waitFor();

  await page.getByRole("switch", { name: "something here" }).click();
  await page.getByRole("article").getByRole("switch", { checked: false }).waitFor();
  await page.getByRole("link", { name: "Slack" }).click();
  page.on("dialog", (dialog) => void dialog.accept());
  await button(rowOf(page, "switched off"), "Remove").click();
  await page.getByText("You are not told").waitFor();
});
