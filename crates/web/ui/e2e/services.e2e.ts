// A manager gets from an empty list of services to a true report, and types no query.

import { readFileSync } from "node:fs";
import type { Page } from "playwright-core";
import { beforeAll, expect, test, vi } from "vitest";
import { addMonths } from "../src/usage/reportForm";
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
  TIMEOUT_MS,
} from "./harness";
import { secondsOf } from "./usage/accessLog";

const DAY = 86_400;
const API = "/api/v1/ouro";
const month = addMonths(utcToday().slice(0, 7), -1);
const MONTH_REQUESTS = 300;
const RECENT_REQUESTS = 120;
/** These rows stay candidates if the day turns during the test. They never lie in the reported month. */
const recent = Math.max(nowSeconds() - 600, secondsOf(utcToday()) + 1);
const PROBED = "https://shop.example.org/";

const ouro = await startOuro();

function accessLines(time: number, count: number): TestLine[] {
  return Array.from({ length: count }, (_, index) => [
    time,
    `10.0.0.1 - - [01/Mar/2026:10:00:00 +0000] "GET /items/${index} HTTP/1.1" 200 1000 "-" "Firefox"`,
  ]);
}

async function readDeclarations(tenant: string): Promise<Record<string, unknown>> {
  const { services } = await (await ouro.request("GET", `${API}/services`, tenant)).json();
  return Object.fromEntries(services.map((own: { name: string; declaration: object }) => [own.name, own.declaration]));
}

async function previewRequests(page: Page): Promise<number> {
  const drafted = page.waitForResponse(/reports\/draft$/);
  await click(page, "Preview");
  await drafted;
  await page.frameLocator("iframe").getByText("These figures can still change").waitFor();
  return downloadRequests(page);
}

async function downloadRequests(page: Page): Promise<number> {
  const [file] = await Promise.all([page.waitForEvent("download"), page.getByText("Download CSV").click()]);
  const [names, values] = readFileSync(await file.path(), "utf8").split("\n");
  return Number(values.split(",")[names.split(",").indexOf("requests")]);
}

async function save(page: Page): Promise<void> {
  await click(page, "Save service");
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

const rowOf = (page: Page, name: string) =>
  page.getByRole("region", { name: "Declared services" }).getByRole("row", { name: new RegExp(`^${name} `) });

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

  await ouro.request("POST", "/flush?wait=true", "anonymous");
  await vi.waitFor(
    async () => {
      const definition = { month, title: "Draft", projects: [{ name: "Shop", tenants: ["shop"] }] };
      const draft = await ouro.request("POST", `${API}/reports/draft`, "anonymous", definition);
      expect((await draft.json()).obstacles).toEqual([]);
      for (const [tenant, words] of Object.entries({ shop: ["nginx", PROBED], edge: ["wiki", "spans", "downloads"] })) {
        const text = await (await ouro.request("GET", `${API}/services/candidates`, tenant)).text();
        for (const word of words) expect(text).toContain(word);
      }
    },
    { timeout: 2 * TIMEOUT_MS, interval: 500 },
  );
});

test("a report counts each request once, after its author has chosen a source", async () => {
  const report = await openPage(ouro.pageUrl("reports", { tenant: "shop", draft: "new" }));
  await report.getByLabel("Month (UTC)").selectOption(month);
  await report.getByRole("checkbox", { name: "shop" }).check();
  expect(await previewRequests(report)).toBe(2 * MONTH_REQUESTS);
  const doubts = report.getByRole("region", { name: "Doubts" });
  await doubts.getByText("adds up the requests of django and nginx").waitFor();
  await checkAccessibility(report);

  const opened = report.context().waitForEvent("page");
  await doubts.getByRole("link", { name: "Services of shop" }).click();
  const page = await opened;
  await page.getByText("No services yet").waitFor();
  const nginx = page.getByRole("row", { name: /^nginx / });
  await nginx.getByText("About as many requests as django").waitFor();
  expect(await nginx.getByRole("cell").allInnerTexts()).toContain(String(RECENT_REQUESTS));
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await click(page, "Choose Access lines of nginx");
  await page.getByLabel("Name", { exact: true }).fill("store");
  await page.getByLabel("Watched by").selectOption(`Probe of ${PROBED}`);
  await checkAccessibility(page);
  await save(page);
  await rowOf(page, "store").getByText(`Probe of ${PROBED}`).waitFor();
  expect(await rowOf(page, "store").getByRole("cell").allInnerTexts()).toContain(String(RECENT_REQUESTS));
  await nginx.getByText("counts for store").waitFor();
  await checkAccessibility(page);
  await checkFitsPhone(page);

  await page.getByRole("main").getByRole("link", { name: "Figures" }).click();
  await page.getByRole("row", { name: /^store service/ }).waitFor();

  await report.bringToFront();
  await click(report, "Preview");
  await doubts.getByText("The requests of django are left out").waitFor();
  await click(report, "Close the month");
  await click(report, "Close for good");
  await report.getByRole("button", { name: "Create link" }).waitFor();
  expect(await downloadRequests(report)).toBe(MONTH_REQUESTS);
});

test("a service has its source in another tenant, and is changed, renamed and deleted", async () => {
  const tenant = "team";
  const page = await openPage(ouro.pageUrl("services", { tenant }));
  await page.getByText("has counted no requests since yesterday").waitFor();
  await page.getByLabel("Sources in the tenant").selectOption("edge");
  await click(page, "Choose Access lines of wiki");
  await page.getByLabel("Further application").fill("wiki-old");
  await click(page, "Add the application");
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
