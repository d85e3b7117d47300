// Alerts over logs, silences and receivers, with the real ruler and a webhook.

import { expect, test } from "vitest";
import { button, expectText, rowOf, startWebhook, submit } from "./alerts/page";
import { checkAccessibility, checkFitsPhone, nowSeconds, openPage, pushLogs, pushMetrics, startOuro } from "./harness";
import type { TestLine } from "./harness/push";

const webhook = await startWebhook();

const notifications = (path: string) => `route:
  receiver: on-call
  group_wait: 0s
  group_interval: 1s
  routes: [{matchers: [severity=info], receiver: nobody}]
receivers:
  - name: nobody
  - name: on-call
    webhook_configs: [{url: "${webhook.url}/${path}"}]
inhibit_rules:
  - {source_matchers: [severity=page], target_matchers: [severity=ticket], equal: [host]}
`;

const SHOP_RULES = `groups:
  - name: shop
    interval: 1s
    labels: {severity: page}
    rules:
      - alert: PaymentsFailing
        expr: sum by (app) (count_over_time({app=~".+"} |= "payment failed" [15m])) > 20
        annotations:
          summary: "{{ $value }} payments failed in 15 minutes"
          lines: "{{ lines 3 }}"
          runbook: https://wiki.example/payments
      - {alert: DiskAlmostFull, expr: "max_over_time(disk_used[1h]) > 0.9"}
      - {alert: DiskFilling, expr: "max_over_time(disk_used[1h]) > 0.6", labels: {severity: ticket}}
`;
const CONSTANT_RULES = `groups:
  - name: constant
    interval: 1s
    rules:
      - {alert: Loud, expr: vector(1)}
      - {alert: Minor, expr: vector(1), labels: {severity: info}}
      - {alert: Later, expr: vector(1), for: 1d}
`;

const ouro = await startOuro(
  { ruler: { folder: "rules", notifications: { allowed_networks: ["127.0.0.1/32"] } } },
  { "rules/shop/shop.yaml": SHOP_RULES, "rules/a/a.yaml": CONSTANT_RULES, "rules/b/b.yaml": CONSTANT_RULES },
);

const openAlerts = (tenant: string) =>
  openPage(ouro.pageUrl("alerts", { tenant, refresh: "off" }), { expectedErrors: /status of (400|404|503)/ });

async function feedShop() {
  const now = nowSeconds();
  const lines = Array.from({ length: 150 }, (_, index): TestLine => [
    now - 5 - Math.round(4500 * (1 - index / 150) ** 4),
    `ERROR payment failed for order ${7100 + index}: no answer from <gateway> within 5s`,
  ]);
  await pushLogs(ouro, "shop", { app: "checkout" }, lines);
  await pushMetrics(ouro, "shop", [{ name: "disk_used", labels: { host: "db-1" }, samples: [[now, 0.93]] }]);
  await ouro.request("POST", "/api/v1/alerts", "shop", { alertmanager_config: notifications("ok") });
}

test("alerts are marked as silenced or inhibited, and one over logs leads to its lines", async () => {
  await feedShop();
  const page = await openAlerts("shop");
  await expectText(rowOf(page, "DiskFilling")).toContain("inhibited");
  await button(rowOf(page, "DiskAlmostFull"), "Silence").click();
  await page.getByText("Matches 1 firing alert: DiskAlmostFull").waitFor();
  await checkAccessibility(page);
  await submit(page, "Silence", { Reason: "A larger disk is ordered" });
  await expectText(rowOf(page, "DiskAlmostFull")).toContain("silenced until");

  const payments = rowOf(page, "PaymentsFailing");
  await button(payments, /PaymentsFailing/).click();
  await expectText(payments).toMatch(/(.*<gateway> within 5s\n){3}/);
  await button(payments, "threshold").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await payments.getByRole("link", { name: "Lines" }).click();
  await page.waitForURL((url) => url.searchParams.get("query") === '{app="checkout"} |= "payment failed"');
  await page.getByText("order 7249").waitFor();
});

test("a silence is checked, listed and expired", async () => {
  const page = await openAlerts("a");
  await button(page, "Silences").click();
  await button(page, "New silence").click();
  await submit(page, "Silence", { Matchers: "Later", Reason: "Planned work" }, /not a matcher/);
  await submit(page, "Silence", { Matchers: 'alertname=~"("', Duration: "soon" }, /not a duration/);
  await submit(page, "Silence", { Duration: "1d" }, /reg/);
  await submit(page, "Silence", { Matchers: "alertname=Later" });
  await expectText(rowOf(page, "Planned work")).toMatch(/active.*alertname="Later"/s);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await button(page, "Rules").click();
  await expectText(rowOf(page, "Later")).toContain("silenced until");
  await page.getByRole("link", { name: "silenced until" }).click();
  await button(page, "Expire").click();
  await submit(page, "Expire");
  await expectText(rowOf(page, "Planned work")).toContain("expired");
});

test("the page says when nobody is notified and when a receiver fails", async () => {
  const page = await openAlerts("b");
  const main = page.getByRole("main");
  await expectText(main).toContain("Nobody is notified");
  await button(page, "Notifications").click();
  await button(page, "Edit as YAML").click();
  await submit(page, "Save", { YAML: "route: {receiver: absent}\nreceivers: [{name: a}]" }, /absent/);
  await submit(page, "Save", { YAML: notifications("gone") });
  await button(page, "Rules").click();
  await expectText(main).toMatch(/Notifications to on-call fail.*410/);
  await expectText(rowOf(page, "Minor")).toContain("notifies nobody");

  await button(page, "Notifications").click();
  await expectText(rowOf(page, "on-call")).toMatch(/webhook.*1 firing alert.*410/s);
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await button(page, "Edit as YAML").click();
  expect(await page.getByLabel("YAML").inputValue()).toBe(notifications("gone"));
  await page.getByText("Delete this configuration").click();
  await checkAccessibility(page);
  await submit(page, "Delete");
  await expectText(main).toContain("No receivers");
});

test("rules are shown without Alertmanager's routes, and a form outlives its row", async () => {
  const page = await openAlerts("a");
  const fail = (url: string) => page.route(url, (route) => route.fulfill({ status: 503, body: "no leader" }));
  await fail("**/alertmanager/**");
  await expectText(page.getByRole("main")).toMatch(/Cannot tell.*no leader.*firing\s+Loud/s);

  await button(rowOf(page, "Loud"), "Silence").click();
  await submit(page, "Silence", { Reason: "Typed" }, /no leader/);
  await fail("**/api/v1/rules");
  await expectText(rowOf(page, "Loud")).toBe("");
  expect(await page.getByLabel("Reason").inputValue()).toBe("Typed");
});
