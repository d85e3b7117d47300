// Dialogs keep what is chosen in them, act once, and name what they affect. All choices are real clicks and keys.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import { startMailServer } from "./alerts/mailServer";
import { button, expectText, rowOf, startWebhook, submit } from "./alerts/page";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, pushLogs, startOuro } from "./harness";

const API = "/api/v1/ouro";
const webhook = await startWebhook();
const { smarthost, mails } = await startMailServer();
const ouro = await startOuro({ ruler: { resend_delay: "1s", notifications: { allowed_networks: ["127.0.0.1/32"] } } });

const open = (page: string, tenant: string, params = {}) =>
  openPage(ouro.pageUrl(page, { tenant, refresh: "off", ...params }), { expectedErrors: /status of (404|503)/ });
const getJson = async (path: string, tenant: string) => (await ouro.request("GET", path, tenant)).json();
const expectDialog = (page: Page) => expect.poll(() => page.getByRole("dialog").innerText());

/** The first is the default. */
async function addReceivers(tenant: string, ...names: string[]) {
  const routes = names.map((name) => ({ receiver: name, matchers: [`notify="${name}"`] }));
  const receivers = names.map((name) => ({ name, webhook_configs: [{ url: webhook.url }] }));
  const alertmanager_config = JSON.stringify({ route: { receiver: names[0], routes }, receivers });
  await ouro.request("POST", "/api/v1/alerts", tenant, { alertmanager_config });
}

/** `selectOption` sends `input` and `change` in one task, so nothing is rendered in between. */
async function chooseNext(page: Page, label: string) {
  await page.getByRole("dialog").getByLabel(label).press("ArrowDown");
}

test("the first choice in a dialog is saved", async () => {
  const tenant = "first";
  await addReceivers(tenant, "a", "b");
  const page = await open("alerts", tenant, { view: "notifications" });
  await button(rowOf(page, "default"), "Edit").click();
  await page.getByLabel("Default receiver").click();
  await expectDialog(page).toContain("will have no default receiver");
  await submit(page, "Save receiver");
  expect((await getJson("/api/v1/alerts/config", tenant)).config.route.receiver).toBe("nobody");
  await page.getByText("Alerts that name no receiver reach nobody").waitFor();

  await button(page, "Subscribe").click();
  await chooseNext(page, "Send to");
  await submit(page, "Turn on", { URL: webhook.url, Name: "#ops" });
  await rowOf(page, "Discord #ops").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await button(page, "Rules").click();
  await button(page, "New alert").click();
  await chooseNext(page, "Severity");
  await submit(page, "Save alert", { Name: "Errors" });
  const [rule] = (await getJson("/prometheus/api/v1/rules", tenant)).data.groups[0].rules;
  expect(rule.labels.severity).toBe("info");
  expect(rule.query).toContain("or vector(0))");
});

test("a double click opens one dialog, and acts once", async () => {
  const tenant = "twice";
  await addReceivers(tenant, "a");
  const page = await open("alerts", tenant, { view: "notifications" });
  const before = webhook.bodies.length;
  await button(page, "Send a test").dblclick({ delay: 100 });
  await page.getByText("the test was delivered").waitFor();
  expect(webhook.bodies).toHaveLength(before + 1);

  await button(page, "Rules").click();
  await button(page, "New alert").dblclick();
  await submit(page, "Save alert", { Name: "Errors" });

  await button(page, "Silences").click();
  await button(page, "New silence").dblclick();
  await submit(page, "Silence", { Matchers: "a=b", Reason: "Planned work" });
});

test("deleting a receiver names the rules that tell it, and their rows then say so", async () => {
  const tenant = "receivers";
  await addReceivers(tenant, "everyone", "web");
  const rules = [{ alert: "SiteDown", expr: "vector(0) > 1", labels: { notify: "web" } }];
  await ouro.request("POST", "/prometheus/config/v1/rules/a", tenant, { name: "a", rules });
  await ouro.request("POST", "/api/v1/alerts/subscriptions", tenant, {
    destination: { kind: "receiver", target: "web" },
  });
  const page = await open("alerts", tenant);
  await expectText(rowOf(page, "SiteDown")).toContain("tells web");

  await button(page, "Notifications").click();
  await button(rowOf(page, "webweb"), "Delete").click();
  await expectDialog(page).toMatch(/“SiteDown” will go to everyone\.\s+1 subscription to it will tell nobody/);
  await checkAccessibility(page);
  await submit(page, "Delete");
  await button(page, "Rules").click();
  await expectText(rowOf(page, "SiteDown")).toContain("There is no receiver “web”");
  expect(await rowOf(page, "SiteDown").innerText()).not.toContain("tells web");
});

test("the mail about a deleted alert does not call it resolved", async () => {
  const tenant = "deleted";
  const mail = { to: "a@example.org", from: "b@example.org", smarthost, require_tls: false, send_resolved: true };
  const route = { receiver: "team", group_wait: "0s", group_interval: "1s" };
  const alertmanager_config = JSON.stringify({ route, receivers: [{ name: "team", email_configs: [mail] }] });
  await ouro.request("POST", "/api/v1/alerts", tenant, { alertmanager_config });
  const rules = [{ alert: "Loud", expr: "vector(1)" }];
  await ouro.request("POST", "/prometheus/config/v1/rules/a", tenant, { name: "a", interval: "5s", rules });
  await expect.poll(() => mails.join()).toContain("Subject: [FIRING:1] Loud");

  const page = await open("alerts", tenant);
  await button(page, /Loud/).click();
  await button(page, "Delete group").click();
  await expectDialog(page).toContain("1 firing alert will end");
  await submit(page, "Delete");
  await expect.poll(() => mails.join()).toContain("Subject: [NO LONGER REPORTED] Loud");
  expect(mails.join()).not.toContain("RESOLVED");
});

test("a silence outlasts another severity, and an edit that would end it says so", async () => {
  const tenant = "silenced";
  const page = await open("metrics", tenant, { query: "vector(1) > 0" });
  await button(page, "Alert on this").click();
  await page.getByLabel("Name", { exact: true }).fill("Always");
  await button(page, "Save alert").click();
  await page.getByRole("link", { name: "Show the alert" }).click();
  // The form's rules are evaluated once a minute.
  await expectText(rowOf(page, "Always"), 90_000).toContain("active since");
  await button(page, "Silence").click();
  await submit(page, "Silence", { Reason: "Known" });
  const [{ matchers }] = await getJson("/alertmanager/api/v2/silences", tenant);
  expect(matchers).toMatchObject([{ name: "alertname", value: "Always" }]);

  await button(page, "Edit alert").click();
  await page.getByLabel("Name", { exact: true }).fill("Ever");
  await expectDialog(page).toContain("The silence “Known” will no longer match");
}, 150_000);

test("a renamed service keeps its subscriber, and deleting it names what uses it", async () => {
  const tenant = "team";
  const www = { requests: { source: "lines", tenant: "edge", applications: ["proxy"] } };
  await pushLogs(ouro, "edge", { service_name: "proxy" }, [[nowSeconds() - 60, "GET / 500 9ms"]]);
  await ouro.request("POST", `${API}/services/changes`, "anonymous", { tenant, services: { www } });
  await ouro.request("POST", `${API}/objectives`, tenant, { application: "www", objective: { percent: 99, days: 7 } });
  const applications = [{ tenant, application: "www", name: "Website" }];
  await ouro.request("PUT", `${API}/status-pages/ours`, tenant, { title: "Ours", applications });
  const destination = { kind: "slack", target: webhook.url };
  await ouro.request("POST", "/api/v1/alerts/subscriptions", tenant, { destination, application: "www" });

  const page = await open("services", tenant);
  await page.getByRole("columnheader", { name: "Failed" }).waitFor();
  await button(page, "Change www").click();
  await page.getByLabel("Name", { exact: true }).fill("site");
  await submit(page, "Save service");
  expect((await getJson("/api/v1/alerts/subscriptions", tenant)).subscriptions[0].applications).toEqual(["site"]);

  await button(page, "Delete site").click();
  await expectDialog(page).toContain("the status page “Ours”, its objective of 99%, the subscription Slack.");
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.goto(ouro.pageUrl("status", { tenant, edit: "ours" }));
  await page.getByRole("checkbox", { name: "site", exact: true, checked: true }).waitFor();
});

test("a name that no tenant can have is explained", async () => {
  for (const name of ["", "logs", "dashboards"]) {
    const page = await open(name, "日本");
    expect(await page.getByRole("main").innerText()).toContain("“日本” is not the name of a tenant");
  }
});
