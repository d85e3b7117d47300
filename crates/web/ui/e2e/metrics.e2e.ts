// The Metrics page: explorer, graph, table, editor, exemplars and explanations.

import { beforeAll, expect, test } from "vitest";
import type { Params } from "../src/api/params";
import { printExpression } from "../src/metrics/expression";
import {
  checkAccessibility,
  checkFitsPhone,
  openPage,
  pushLogs,
  pushMetrics,
  startOuro,
  type TestSeries,
} from "./harness";
import { button, click, HOUR, pollQuery, pollTexts, repeat, showParams, START, typeQuery } from "./logs/support";

const ouro = await startOuro();
const metricsUrl = (params?: Params) => ouro.pageUrl("metrics", { tenant: "shop", ...HOUR, ...params });
const TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
const END = START + 3600;

const requests = (route: string, status: string, weight: number): TestSeries => ({
  name: "http_requests_total",
  help: "Requests that were answered.",
  labels: { app: "shop", route, status },
  samples: repeat(391, (i) => [START + 10 * (i - 30), 10 * weight * (9 + i + 6 * Math.sin(i / 24 + weight))]),
});

beforeAll(() =>
  pushMetrics(ouro, "shop", [
    requests("/cart", "200", 9),
    requests("/checkout", "200", 4),
    requests("/checkout", "502", 1),
    requests("/products", "200", 14),
    { name: "workers", help: "Processes that take requests.", labels: { app: "shop" }, samples: [[END, 4]] },
    { name: "queue_length", help: "Jobs that wait.", labels: { app: "worker" }, samples: [[END, 12]] },
    { name: "backup_seconds", help: "Duration of the last backup.", samples: [[START + 600, 42, TRACE]] },
  ]),
);

test("finds a metric by its help text, and filters and groups it by clicks", async () => {
  const page = await openPage(metricsUrl());
  await page.getByLabel("Find by name or help text").fill("answered");
  await pollTexts(page.locator(".metric-entry")).toEqual([
    "http_requests_total counter · Requests that were answered.",
  ]);
  await click(page.locator(".metric-entry"));
  await click(button(page, "Exclude status=502"));
  await button(page, 'Remove status!="502"').waitFor();
  await click(button(page, "Group by route"));
  await pollQuery(page).toBe('sum by (route) (rate(http_requests_total{status!="502"}[5m]))');
  await pollTexts(page.locator(".chart-legend button")).toEqual(
    ["/cart", "/checkout", "/products"].map((route) => `{route="${route}"}`),
  );
  await checkAccessibility(page);

  await click(button(page, "Table"));
  await click(button(page, "Value"));
  await pollTexts(page.locator("td:first-child")).toEqual(["/products", "/cart", "/checkout"]);
  await checkFitsPhone(page);
});

test("completes names and values of the chosen tenant only", async () => {
  await pushMetrics(ouro, "other", [{ name: "queue_age", labels: { zone: "north" }, samples: [[END, 1]] }]);
  const page = await openPage(metricsUrl());
  const choices = page.locator(".cm-completionLabel", { hasNotText: "(" });
  await typeQuery(page, "queue_");
  await pollTexts(choices).toEqual(["queue_length"]);
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await pollTexts(page.locator(".chart-legend button")).toEqual(['queue_length{app="worker"}']);

  await showParams(page, { tenant: "other" });
  await page.getByText("No metric is named queue_length").waitFor();
  await page.mouse.move(0, 0);
  await typeQuery(page, "queue_");
  await pollTexts(choices).toEqual(["queue_age"]);
  await typeQuery(page, 'queue_age{zone="n');
  await pollTexts(choices).toEqual(["north"]);
});

test("draws several queries, and leads from an exemplar whose trace is not stored to its lines", async () => {
  await pushLogs(ouro, "shop", { app: "backup" }, [
    [START + 597, "unrelated"],
    [START + 598, "in metadata", { trace_id: TRACE }],
    [START + 599, `in text ${TRACE}`],
  ]);
  const page = await openPage(metricsUrl({ query: ["sum(workers)", "backup_seconds"] }));
  await pollTexts(page.locator(".chart-legend button")).toEqual(["1: sum(workers)", "2: backup_seconds"]);
  await click(button(page, "Exemplars"));
  await click(page.getByRole("link", { name: TRACE }));
  await pollTexts(page.locator(".log-text")).toEqual([`in text ${TRACE}`, `in metadata trace_id=${TRACE}`]);
});

test("explains where and why an expression becomes empty", async () => {
  const page = await openPage(metricsUrl({ view: "explain" }), {
    colorScheme: "dark",
    expectedErrors: /status of 422/,
  });
  for (const [query, counts, reason] of [
    ["sum(http_request_total)", "0 0", "Similar: http_requests_total."],
    ['http_requests_total{route="/cart", status="502"}', "0", 'matches status="502". The values of status are "200".'],
    ['workers{ap="shop"}', "0", "There is no label ap, only app."],
    ["backup_seconds", "0", "no current sample in the 5 min before 2025-03-02 15:00:00"],
    ["workers offset 1d", "0", "No metric is named workers in 2025-03-01 14:00:00"],
    ["rate(http_requests_total[10s])", "0 4", "rate needs two samples"],
    ["histogram_quantile(0.9, workers)", "0 1", "needs the label le"],
    ["(workers or queue_length) > 100", "0 2 1 1", "The values are 4 to 12."],
    ["workers unless workers", "0 1 1", "unless removes all"],
    ["workers / queue_length", "0 1 1", 'app is "shop" on the left but "worker" on the right'],
    ["sum(http_requests_total / on (app) workers)", "– – 4 1", "group_left"],
    [
      "topk(3, sum by (app, route) (rate(http_requests_total[5m])) / workers)",
      "0 0 3 4 4 1",
      "only the left side has route. Try: on (app) group_left",
    ],
  ]) {
    await showParams(page, { query });
    await pollTexts(page.locator(".explain .notice")).toEqual([expect.stringContaining(reason)]);
    await pollTexts(page.locator(".explain .badge")).toEqual(counts.split(" "));
  }
  await checkAccessibility(page);
  await checkFitsPhone(page);
});

async function parse(query: string) {
  const path = `/prometheus/api/v1/parse_query?${new URLSearchParams({ query })}`;
  return (await (await ouro.request("GET", path, "shop")).json()).data;
}

test.for([
  '-(a + 1) ^ -2 > bool b{c!~"\\\\d\\"\\n"}',
  "(-1) ^ 2 - -Inf",
  'sum without () (a) / ignoring () group_right (b, "c.d") topk by (e) (3, {"f.g", h="i"})',
  "max_over_time(rate(a[90s] @ 100.5 offset -1h)[1d:500ms] @ end()) and on () last_over_time(b[1h:] offset 1w)",
  'label_replace({__name__=~"a|b"}, "c", "$1", "d", "(.*)") * time()',
])("the printed form of %s parses to the same tree", async (query) => {
  const tree = await parse(query);
  expect(await parse(printExpression(tree))).toEqual(tree);
});
