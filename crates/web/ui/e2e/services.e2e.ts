// A manager gets from an empty list of services to a true report, and types no query.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, test, vi } from "vitest";
import { addPeriods } from "../src/usage/reportPeriod";
import { utcToday } from "../src/usage/totals";
import { click } from "./dashboards/page";
import {
  checkAccessibility,
  checkFitsPhone,
  nowSeconds,
  openPage,
  pushLogs,
  pushMetrics,
  pushTraces,
  startOuro,
  type TestLine,
  type TestSeries,
  TIMEOUT_MS,
} from "./harness";
import { secondsOf } from "./usage/accessLog";

const HOUR = 3600;
const DAY = 24 * HOUR;
const API = "/api/v1/ouro";
const month = addPeriods(utcToday().slice(0, 7), -1);
const MONTH_REQUESTS = 300;
const RECENT_REQUESTS = 120;
/** These rows stay candidates if the day turns during the test. They never lie in the reported month. */
const recent = Math.max(nowSeconds() - 600, secondsOf(utcToday()) + 1);
const PROBED = "https://shop.example.org/";
const RESPONSE_BYTES = 1000;
const GIB = 2 ** 30;
/** They are so high that the few requests and bytes show in the cents. */
const PRICES = { core_hour: 0.5, memory_gib_hour: 0.25, million_requests: 10_000, delivered_gb: 20_000 };
/** The operator's tenant measures the pods of both namespaces for so long in the reported month. */
const POD_HOURS = 6;
const PODS = { storefront: { cores: 1.5, memoryGib: 2 }, neighbour: { cores: 4, memoryGib: 8 } };

const ouro = await startOuro({ web: { hosting_prices: PRICES } });

function accessLines(time: number, count: number): TestLine[] {
  return Array.from({ length: count }, (_, index) => [
    time,
    `10.0.0.1 - - [01/Mar/2026:10:00:00 +0000] "GET /items/${index} HTTP/1.1" 200 ${RESPONSE_BYTES} "-" "Firefox"`,
  ]);
}

/** A sample each minute, from `start` up to and including `end`. */
function sample(start: number, end: number, valueAt: (time: number) => number): TestSeries["samples"] {
  const times = Array.from({ length: (end - start) / 60 + 1 }, (_, index) => start + index * 60);
  return times.map((time) => [time, valueAt(time)]);
}

function podSeries(start: number, end: number): TestSeries[] {
  return Object.entries(PODS).flatMap(([namespace, { cores, memoryGib }]) => {
    const labels = { namespace, pod: `web-${start}`, container: "web" };
    return [
      {
        name: "container_cpu_usage_seconds_total",
        labels,
        samples: sample(start, end, (time) => cores * (time - start)),
      },
      { name: "container_memory_working_set_bytes", labels, samples: sample(start, end, () => memoryGib * GIB) },
    ];
  });
}

/** A host of one core and 4 GiB, which uses a quarter of each. */
function hostSeries(start: number, end: number): TestSeries[] {
  const labels = { instance: "node-1" };
  const cpuSeconds = sample(start, end, (time) => (time - start) / 4);
  return [
    { name: "node_cpu_seconds_total", labels: { ...labels, cpu: "0", mode: "user" }, samples: cpuSeconds },
    { name: "node_memory_MemTotal_bytes", labels, samples: sample(start, end, () => 4 * GIB) },
    { name: "node_memory_MemAvailable_bytes", labels, samples: sample(start, end, () => 3 * GIB) },
  ];
}

async function readDeclarations(tenant: string): Promise<Record<string, unknown>> {
  const { services } = await (await ouro.request("GET", `${API}/services`, tenant)).json();
  return Object.fromEntries(services.map((own: { name: string; declaration: object }) => [own.name, own.declaration]));
}

async function preview(page: Page): Promise<Record<string, string>> {
  const drafted = page.waitForResponse(/reports\/draft$/);
  await click(page, "Preview");
  await drafted;
  await page.frameLocator("iframe").getByText("These figures can still change").waitFor();
  return downloadFirstRow(page);
}

/** Returns the cells of the CSV by their columns. */
async function downloadFirstRow(page: Page): Promise<Record<string, string>> {
  const [file] = await Promise.all([page.waitForEvent("download"), page.getByText("Download CSV").click()]);
  const [names, values] = readFileSync(await file.path(), "utf8").split(/\r?\n/);
  // Only the notes are quoted, and can have commas.
  const cells = values.replace(/".*"/, "").split(",");
  return Object.fromEntries(names.split(",").map((name, index) => [name, cells[index]]));
}

async function save(page: Page): Promise<void> {
  await click(page, "Save service");
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

const rowOf = (page: Page, name: string) =>
  page
    .getByRole("region", { name: "Declared services" })
    .getByRole("rowgroup")
    .filter({ has: page.getByRole("link", { name, exact: true }) });

beforeAll(async () => {
  // nginx passes each request on, and both log it.
  for (const service_name of ["nginx", "django"]) {
    const lines = [...accessLines(secondsOf(month) + 9 * DAY, MONTH_REQUESTS), ...accessLines(recent, RECENT_REQUESTS)];
    await pushLogs(ouro, "shop", { service_name }, lines);
  }
  await pushMetrics(ouro, "shop", [{ name: "probe_success", labels: { target: PROBED }, samples: [[recent, 1]] }]);

  const rules = [
    { record: "downloads", expr: 'sum(count_over_time({service_name="cdn"} [1h]))' },
    { record: "download_bytes", expr: 'sum(sum_over_time({service_name="cdn"} | logfmt | unwrap size [1h]))' },
  ];
  await ouro.request("POST", "/loki/api/v1/rules/cdn", "edge", { name: "cdn", interval: "1h", exact: true, rules });
  await pushLogs(ouro, "edge", { service_name: "cdn" }, [[recent, "file=a.whl size=5000"]]);
  await pushLogs(ouro, "edge", { service_name: "wiki-old" }, accessLines(recent - 3 * DAY, 7));
  await pushLogs(ouro, "edge", { service_name: "wiki" }, accessLines(recent, 40));
  await pushTraces(ouro, "edge", [["ab".repeat(16), recent, [{ id: 1, service: "api", kind: "SERVER" }]]]);

  const podStart = secondsOf(month) + 9 * DAY;
  await pushMetrics(ouro, "platform", podSeries(podStart, podStart + POD_HOURS * HOUR));
  await pushMetrics(ouro, "platform", [...podSeries(recent, recent + 60), ...hostSeries(recent, recent + 60)]);

  await ouro.request("POST", "/flush?wait=true", "anonymous");
  const candidateWords = {
    shop: ["nginx", PROBED],
    edge: ["wiki", "spans", "downloads"],
    platform: ["storefront", "node-1"],
  };
  await vi.waitFor(
    async () => {
      const definition = { month, title: "Draft", projects: [{ name: "Shop", tenants: ["shop"] }] };
      const draft = await ouro.request("POST", `${API}/reports/draft`, "anonymous", definition);
      expect((await draft.json()).obstacles).toEqual([expect.stringContaining("may be the same")]);
      for (const [tenant, words] of Object.entries(candidateWords)) {
        const text = await (await ouro.request("GET", `${API}/services/candidates`, tenant)).text();
        for (const word of words) expect(text).toContain(word);
      }
    },
    { timeout: 2 * TIMEOUT_MS, interval: 500 },
  );
});

test("a report has each request once, and the value of its pods, after its author has chosen their sources", async () => {
  const coreHours = PODS.storefront.cores * POD_HOURS;
  const memoryHours = PODS.storefront.memoryGib * POD_HOURS;
  const report = await openPage(ouro.pageUrl("reports", { tenant: "shop", draft: "new" }));
  await report.getByLabel("Month (UTC)").selectOption(month);
  await report.getByRole("checkbox", { name: "shop" }).check();
  expect(await preview(report)).toMatchObject({ requests: String(2 * MONTH_REQUESTS), core_hours: "" });
  await report.getByText("This report cannot be closed yet.").waitFor();
  const choice = report.getByRole("region", { name: "Requests that may count twice" }).getByRole("combobox");
  await choice.selectOption("Count them for nginx of shop");
  expect(await preview(report)).toMatchObject({ requests: String(MONTH_REQUESTS) });
  await report.getByRole("button", { name: "Close the month" }).waitFor();
  await checkAccessibility(report);
  await checkFitsPhone(report);

  const page = await openPage(ouro.pageUrl("services", { tenant: "shop" }));
  await page.getByText("No declared services yet").waitFor();
  const nginx = page.getByRole("row", { name: /^nginx / });
  await nginx.getByText("About as many requests as django").waitFor();
  expect(await nginx.getByRole("cell").allInnerTexts()).toContain(String(RECENT_REQUESTS));
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await click(page, "Choose Access lines of nginx");
  await page.getByLabel("Name", { exact: true }).fill("store");
  await page.getByLabel("Watched by").selectOption(`Probe of ${PROBED}`);
  await click(page, "Choose namespaces or hosts");
  await page.getByLabel("Pods and hosts in the tenant").selectOption("platform");
  await page.getByRole("checkbox", { name: "Namespace storefront" }).check();
  await checkAccessibility(page);
  await save(page);
  await rowOf(page, "store").getByText(`Probe of ${PROBED}`).waitFor();
  expect(await rowOf(page, "store").getByRole("cell").allInnerTexts()).toContain(String(RECENT_REQUESTS));
  await rowOf(page, "store").getByText("Namespace storefront, in the tenant platform").waitFor();
  await nginx.getByText("counts for store").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("main").getByRole("link", { name: "Figures" }).click();
  await page.getByRole("row", { name: /^store declared/ }).waitFor();
  await page.goto(ouro.pageUrl("figures", { tenant: "shop", application: "store", days: 365 }));
  const podDay = page.getByRole("row", { name: new RegExp(`^${month}-10 `) });
  await podDay.waitFor();
  expect((await podDay.getByRole("cell").allInnerTexts()).slice(-3)).toEqual([
    String(coreHours),
    String(memoryHours),
    "hosting measured for 25%",
  ]);

  await report.bringToFront();
  await click(report, "Preview");
  await report.getByRole("region", { name: "Doubts" }).getByText("The requests of django are left out").waitFor();
  await click(report, "Close the month");
  await click(report, "Close for good");
  await report.getByRole("button", { name: "Create link" }).waitFor();

  const value =
    coreHours * PRICES.core_hour +
    memoryHours * PRICES.memory_gib_hour +
    (MONTH_REQUESTS / 1e6) * PRICES.million_requests +
    ((MONTH_REQUESTS * RESPONSE_BYTES) / 1e9) * PRICES.delivered_gb;
  const row = await downloadFirstRow(report);
  expect(Number(row.requests)).toBe(MONTH_REQUESTS);
  expect(Number(row.core_hours)).toBeCloseTo(coreHours);
  expect(Number(row.memory_gib_hours)).toBeCloseTo(memoryHours);
  expect(Number(row.market_value)).toBeCloseTo(value);

  await click(report, "Create link");
  const link = await report.getByLabel("Public link").inputValue();
  await report.getByRole("link", { name: "Next month" }).click();
  expect(await choice.inputValue()).toBe("second");
  await report.goto(link);
  expect(await report.getByRole("main").innerText()).toContain(`${value.toFixed(2)} USD`);
});

test("a service has only a host, and keeps it when it is renamed", async () => {
  const tenant = "platform";
  const page = await openPage(ouro.pageUrl("services", { tenant }));
  await click(page, "Add pods or hosts");
  await page.getByLabel("Name", { exact: true }).fill("db");
  await page.getByRole("checkbox", { name: "Namespace neighbour" }).check();
  await page.getByRole("checkbox", { name: "Host node-1" }).check();
  await save(page);

  await click(page, "Change db");
  await page.getByLabel("Name", { exact: true }).fill("database");
  await save(page);
  await rowOf(page, "database").getByText("Host node-1").waitFor();
  expect(await readDeclarations(tenant)).toEqual({ database: { resources: { tenant, hosts: ["node-1"] } } });
});

test("a status page shows used against available capacity", async () => {
  const page = await openPage(ouro.pageUrl("status", { tenant: "platform", new: "1" }));
  await page.getByLabel("Title").fill("Servers");
  await page.getByRole("checkbox", { name: "Show capacity" }).check();
  await page.getByRole("group", { name: "Hosts of platform" }).waitFor();
  await checkAccessibility(page);
  await click(page, "Publish");
  await page.getByRole("button", { name: "Write a notice" }).waitFor();

  await page.goto(`${ouro.url}/status/servers`);
  expect(await page.getByRole("main").innerText()).toMatch(/Processor cores.*of 1 \(25%\).*Memory.*\(25%\)/s);
});

test("a service has its source in another tenant, and is changed, renamed and deleted", async () => {
  const tenant = "team";
  const page = await openPage(ouro.pageUrl("services", { tenant }));
  await page.getByText("has counted no requests since yesterday").waitFor();
  await page.getByLabel("Sources in the tenant").selectOption("edge");
  await click(page, "Choose Access lines of wiki");
  await page.getByLabel("Further service name").fill("wiki-old");
  await click(page, "Add the service name");
  await save(page);
  await rowOf(page, "wiki").getByText("Access lines of wiki and wiki-old, in the tenant edge").waitFor();
  const figures = await ouro.request("GET", `${API}/figures?application=wiki`, tenant);
  expect((await figures.json()).tenants[0].applications[0].total.requests).toBe(47);

  await click(page, "Choose Exact rule downloads");
  await page.getByLabel("Rule for delivered bytes").selectOption("download_bytes");
  await page.getByLabel("Name", { exact: true }).fill("wiki");
  await click(page, "Save service");
  await page.getByText("There is a service wiki already").waitFor();
  await page.getByLabel("Name", { exact: true }).fill("files");
  await save(page);

  await click(page, "Change wiki");
  await page.getByLabel("Name", { exact: true }).fill("manual");
  await click(page, "Change source");
  await page.getByRole("dialog").getByRole("button", { name: "Choose Spans of api" }).click();
  await page.getByLabel("All spans are sent").check();
  await save(page);
  expect(await readDeclarations(tenant)).toEqual({
    files: { requests: { source: "rule", tenant: "edge", metric: "downloads", bytes_metric: "download_bytes" } },
    manual: { requests: { source: "spans", tenant: "edge", applications: ["api"], has_known_weights: true } },
  });

  await click(page, "Delete files");
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await rowOf(page, "files").waitFor({ state: "detached" });
  expect(Object.keys(await readDeclarations(tenant))).toEqual(["manual"]);
});

test("an objective with an unknown name is pointed out", async () => {
  const objective = { application: "stoer", objective: { percent: 99, days: 30 } };
  await ouro.request("POST", `${API}/objectives`, "shop", objective);
  const page = await openPage(ouro.pageUrl("figures", { tenant: "shop" }));
  await page
    .getByRole("row", { name: /^stoer .*unknown name/ })
    .getByRole("link")
    .click();
  await page.getByText("the objective watches nothing").waitFor();
});
