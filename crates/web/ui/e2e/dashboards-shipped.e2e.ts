// The shipped dashboards, on data whose totals are known.

import type { Page } from "playwright-core";
import { expect, test } from "vitest";
import type { Labels } from "../src/api/types";
import { SHIPPED } from "../src/dashboards/shipped/all";
import { panelOf, reveal } from "./dashboards/page";
import { checkAccessibility, drawRange, nowSeconds, openPage, pushLogs, pushMetrics, startOuro } from "./harness";
import type { TestLine, TestSeries } from "./harness";

const tenant = "community";
const ouro = await startOuro();
const end = nowSeconds();
const minutes = Array.from({ length: 60 }, (_, minute) => end - 3570 + minute * 60);

const open = (id: string, params = {}) =>
  openPage(ouro.pageUrl("dashboards", { tenant, id, from: end - 3600, to: end, ...params }));

function series(name: string, labels: Labels, valueAt: (minute: number) => number): TestSeries {
  return { name, labels, samples: minutes.map((time, minute) => [time, valueAt(minute)]) };
}

/** Returns the single values in order, and the titles of the panels without data. */
async function readPanels(page: Page) {
  await page.getByRole("article").first().waitFor();
  for (const panel of (await page.getByRole("article").all()).toReversed()) await reveal(panel);
  expect(await page.locator("article :is(.error, .warning)").allTextContents()).toEqual([]);
  const empty = await page.locator("article:has(.dash-message) h3").allTextContents();
  return { values: await page.locator("article data").allTextContents(), empty };
}

function linesOfMinute(time: number, minute: number): TestLine[] {
  const paths = ["/", "/events", "/about", "/events/42", "/join", "/blog", "/talks"].slice((minute * minute) % 5);
  const lines = paths.map((path) => `INFO: 10.0.0.7 - "GET ${path} HTTP/1.1" 200 OK`);
  if (minute >= 50) lines.push("level=error method=GET path=/donate status=500", "KeyError: 'PAYMENT_KEY'");
  return lines.map((line, index) => [time + index, line]);
}

test("the application's dashboard works with logs alone, and with both conventions of HTTP metrics", async () => {
  await pushLogs(ouro, tenant, { service_name: "site" }, minutes.flatMap(linesOfMinute));
  const request = '{"method": "GET", "path": "/", "status": 404, "duration_ms": 30}';
  await pushLogs(ouro, tenant, { service_name: "worker" }, [[end - 300, request]]);
  const page = await open("application", { "var-application": "worker" });
  expect(await readPanels(page)).toMatchObject({ values: ["1", "0", "0", "30 ms", "30 ms"] });

  for (const [name, labels, bound] of [
    ["http_server_request_duration_seconds", { job: "web/site", http_response_status_code: "200" }, "0.2"],
    ["http_server_duration_milliseconds", { job: "worker", http_status_code: "500" }, "100"],
  ] as const) {
    const buckets = [bound, "+Inf"].map((le) => series(`${name}_bucket`, { ...labels, le }, (minute) => minute));
    await pushMetrics(ouro, tenant, [...buckets, series(`${name}_count`, labels, (minute) => minute)]);
  }
  // The metrics of the worker count more requests than its lines, and those of the site fewer.
  await page.reload();
  expect(await readPanels(page)).toEqual({
    values: ["60", "60", "0", "95 ms", "95 ms", "30 ms"],
    empty: ["Newest errors"],
  });
  await page.getByRole("combobox", { name: "Application" }).selectOption("site");
  await expect.poll(() => readPanels(page)).toEqual({ values: ["310", "10", "20", "190 ms", "190 ms"], empty: [] });
  await page.evaluate(() => scrollTo(0, 0));
  await checkAccessibility(page);

  await page.keyboard.down("Shift");
  await drawRange(panelOf(page, "Lines by level"), 0.8, 0.95);
  await page.waitForURL(/changes\?.*site/);
  await page.getByText("PAYMENT_KEY").first().waitFor();
});

test.each(Object.keys(SHIPPED))("without data, the dashboard %s shows no zero", async (id) => {
  expect(await readPanels(await open(id, { tenant: "empty" }))).toMatchObject({ values: [] });
});

test("an application has panels for its own probes", async () => {
  const own = { job: "blackbox", instance: "https://shop.example/up?deep=1" };
  await pushMetrics(ouro, "probed", [
    series("probe_success", own, () => 1),
    series("probe_success", { ...own, instance: "https://blog.example/" }, () => 0),
    series("probe_ssl_earliest_cert_expiry", own, () => end + 12 * 86_400),
  ]);
  const page = await open("application", { tenant: "probed", "var-application": "shop.example" });
  expect(await readPanels(page)).toMatchObject({ values: ["12"] });
  expect(await page.getByText("blog.example").count()).toBe(0);
});

test("the tile of a host leads to its dashboard", async () => {
  const host = { job: "node", instance: "db-1:9100" };
  const disk = { ...host, device: "/dev/sda", fstype: "ext4", mountpoint: "/data" };
  await pushMetrics(ouro, "hosts", [
    series("up", host, () => 1),
    series("node_memory_MemTotal_bytes", { ...host, instance: "another" }, () => 1e9),
    series("node_memory_MemTotal_bytes", host, () => 8e9),
    series("node_memory_MemAvailable_bytes", host, () => 6e9),
    series("node_filesystem_size_bytes", disk, () => 1e11),
    series("node_filesystem_free_bytes", disk, () => 5e9),
    series("node_filesystem_avail_bytes", disk, () => 0),
    series("node_systemd_unit_state", { ...host, name: "backup.service", state: "failed" }, () => 1),
  ]);
  const page = await openPage(ouro.pageUrl("", { tenant: "hosts", from: end - 3600, to: end }));
  await page.getByRole("heading", { name: "node" }).getByTitle("The dashboard of").click();
  await panelOf(page, "Fullest disk").waitFor();
  expect(await readPanels(page)).toMatchObject({ values: ["25%", "100%", "1", "100%"] });
});

test("the dashboard of Kubernetes counts each container once", async () => {
  const pod = { namespace: "web", pod: "site-1" };
  const container = { ...pod, container: "app" };
  const counters = "cpu_usage_seconds cpu_cfs_periods cpu_cfs_throttled_periods network_receive_bytes".split(" ");
  await pushMetrics(ouro, tenant, [
    series("kube_node_status_condition", { condition: "Ready", status: "true" }, () => 1),
    series("kube_pod_status_phase", { ...pod, phase: "Pending" }, () => 1),
    series("kube_deployment_status_replicas_unavailable", { namespace: "web" }, () => 2),
    series("kube_pod_container_status_restarts_total", container, (minute) => Math.floor(minute / 15)),
    series("kube_pod_container_status_waiting_reason", { ...container, reason: "CrashLoopBackOff" }, () => 1),
    series("kube_pod_container_resource_limits", { ...container, resource: "memory" }, () => 1000),
    ...[pod, container].map((labels) => series("container_memory_working_set_bytes", labels, () => 950)),
    ...counters.map((name) => series(`container_${name}_total`, container, (minute) => minute)),
  ]);
  expect(await readPanels(await open("kubernetes"))).toEqual({
    values: ["0", "1", "2", "3", "3", "1", "95%"],
    empty: [],
  });
});

test("Ouro's dashboard has valid queries of metrics that exist", async () => {
  await readPanels(await open("ouro", { tenant: "ouro" }));
  const exposed = await (await fetch(`${ouro.url}/metrics`)).text();
  const used = JSON.stringify(SHIPPED.ouro).match(/ouro_\w+/g)!;
  expect(used.filter((name) => !exposed.includes(`# TYPE ${name} `))).toEqual([]);
});
