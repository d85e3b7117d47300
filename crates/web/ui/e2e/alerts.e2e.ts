// Rules that the real ruler evaluates.

import { beforeAll, expect, test } from "vitest";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushMetrics,
  startOuro,
  waitUntilLoaded,
} from "./harness";

const RULES = `groups:
  - name: disks
    interval: 1s
    rules:
      - {record: "disk_used:max", expr: max(disk_used)}
      - {alert: DiskFull, expr: disk_used > 0.99}
      - {alert: DiskFilling, expr: disk_used > 0.6, for: 6h, labels: {severity: ticket}}
      - {alert: DiskUneven, expr: disk_used / on() disk_used > 2}
      - alert: DiskAlmostFull
        expr: disk_used > 0.9
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.host }} is {{ $value | humanizePercentage }} full"
          runbook: https://wiki.example/disks
`;

const tenant = "ops";
const ouro = await startOuro(
  { ruler: { folder: "rules" }, web: { alertmanager_url: "https://alerts.example" } },
  { "rules/ops/disks.yaml": RULES },
);

beforeAll(async () => {
  const now = nowSeconds();
  const samples = (last: number) =>
    Array.from({ length: 240 }, (_, index): [number, number] => [
      now - (239 - index) * 15,
      last ** ((290 - index) / 51),
    ]);
  const series = Object.entries({ "db-1": 0.93, "web-1": 0.71, "web-2": 0.55 });
  await pushMetrics(
    ouro,
    tenant,
    series.map(([host, last]) => ({ name: "disk_used", labels: { host }, samples: samples(last) })),
  );
});

test("rules are listed by urgency, with labels, graph and a link to silence", async () => {
  const page = await openPage(ouro.pageUrl("alerts", { tenant, refresh: "off" }), { expectedErrors: /status of 503/ });
  const states = () => page.locator(".disclosure .badge").allTextContents();
  const refreshed = () =>
    page
      .getByRole("button", { name: "Refresh" })
      .click()
      .then(() => waitUntilLoaded(page));
  await expect.poll(() => refreshed().then(states)).toEqual(["firing", "broken", "pending", "inactive", "recording"]);

  const firing = page.getByRole("listitem").first();
  expect(await firing.innerText()).toMatch(/host=db-1.*severity=page.*db-1 is 93% full.*active since/s);
  const silence = await firing.getByRole("link", { name: "Silence" }).getAttribute("href");
  const filter = '{alertname="DiskAlmostFull", host="db-1", severity="page", tenant="ops"}';
  expect(silence).toBe(`https://alerts.example/#/silences/new?filter=${encodeURIComponent(filter)}`);

  await firing.getByRole("button", { name: "DiskAlmostFull" }).click();
  await firing.getByRole("button", { name: "threshold" }).waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("searchbox").fill("host=web-1");
  await expect.poll(states).toEqual(["pending"]);
});
