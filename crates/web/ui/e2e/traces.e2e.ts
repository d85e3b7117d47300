// The Traces page: the search, the waterfall with large and broken traces, and the ways to a trace.

import type { Page } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import type { Params } from "../src/api/params";
import { hexId, keyValues, type TestSpan } from "../src/traces/fixture";
import {
  checkAccessibility,
  checkFitsPhone,
  drawRange,
  nowSeconds,
  openPage,
  pushLogs,
  pushMetrics,
  pushTraces,
  startOuro,
  swipeRange,
  type TestTrace,
  waitUntilLoaded,
} from "./harness";
import { button, click, pollQuery, pollTexts, repeat, typeQuery } from "./logs/support";

const ouro = await startOuro();
const START = nowSeconds() - 3000;
const urlOf = (page: string, params?: Params) => ouro.pageUrl(page, { tenant: "shop", ...params });
const FAILED = "4bf92f3577b34da6a3ce929d0e0e4736";
const LARGE = "1".repeat(32);
const BROKEN = "2".repeat(32);
const MARKUP = '<img src="x" onerror="alert(1)">';

/** Every tenth request is slow, and runs in the zone b. */
function request(n: number): TestTrace {
  const isSlow = n % 10 === 0;
  const attributes = { zone: isSlow ? "b" : "a" };
  const root: TestSpan = {
    id: 1,
    name: n % 3 > 0 ? "GET /cart" : "GET /",
    kind: "SERVER",
    time: [0, isSlow ? 900 : 20],
    attributes,
  };
  const call: TestSpan = { id: 2, parent: 1, name: "check stock", kind: "CLIENT", time: [2, isSlow ? 890 : 10] };
  return [hexId(1000 + n, 32), START + 10 * n, [root, call]];
}

const FAILED_SPANS: TestSpan[] = [
  { id: 1, name: "POST /pay", kind: "SERVER", time: [0, 30], isError: true },
  {
    id: 2,
    parent: 1,
    name: "charge",
    service: "payments",
    time: [5, 25],
    isError: true,
    more: {
      events: [
        {
          name: "exception",
          timeUnixNano: `${START}020000000`,
          attributes: keyValues({ "exception.type": "CardError" }),
        },
      ],
      links: [{ traceId: hexId(1001, 32), spanId: hexId(2) }],
    },
  },
];

const BROKEN_SPANS: TestSpan[] = [
  { id: 1, name: MARKUP, time: [0, 50], attributes: { [MARKUP]: MARKUP, long: "x".repeat(5000) } },
  { id: 2, parent: 1, name: "late", time: [2_000_000, 2_000_010] },
  { id: 2, parent: 1, name: "twin", kind: "CLIENT", time: [1, 2] },
  { id: 3, parent: 99, name: "orphan", time: [3, 4] },
  { id: 4, parent: 5, name: "hen", time: [5, 6] },
  { id: 5, parent: 4, name: "egg", time: [6, 7] },
];

beforeAll(async () => {
  const steps = repeat(9000, (n): TestSpan => ({
    id: n + 2,
    parent: n % 100 ? n + 2 - (n % 100) : 1,
    time: [n, n + 1],
  }));
  const queries = repeat(999, (n): TestSpan => ({
    id: n + 10_000,
    parent: 1,
    time: [9000 + n, 9001 + n],
    sql: `SELECT ${n}`,
  }));
  await pushTraces(ouro, "shop", [...repeat(200, request), [FAILED, START, FAILED_SPANS]]);
  await pushTraces(ouro, "odd", [
    [LARGE, START, [{ id: 1, name: "import", time: [0, 10_000] }, ...steps, ...queries]],
    [BROKEN, START, BROKEN_SPANS],
  ]);
  await pushLogs(ouro, "shop", { app: "payments" }, [
    [START + 0.01, "card declined", { trace_id: FAILED, span_id: hexId(2) }],
    [START + 0.029, `"POST /pay" 500 00-${FAILED}-${hexId(1)}-01`],
    [START + 1, `request ${"ab".repeat(16)}`],
  ]);
  await pushMetrics(ouro, "shop", [{ name: "pay_seconds", samples: [[START, 0.03, FAILED]] }]);
});

const details = (page: Page) => page.getByRole("region", { name: "Span", exact: true });
const selectedRow = (page: Page) =>
  pollTexts(page.locator("[role=treeitem][aria-selected=true] .span-label > span.truncate"));

async function checkPage(page: Page) {
  await checkAccessibility(page);
  await checkFitsPhone(page);
}

test("controls write the query, and the comparison names what slow requests do and share", async () => {
  const page = await openPage(urlOf("traces"), { expectedErrors: /status of 400/ });
  await pollTexts(page.locator(".operations tbody th a")).toEqual(["GET /cart", "GET /", "POST /pay"]);
  await checkPage(page);

  await page.getByLabel("Service").selectOption("shop");
  await page.getByLabel("Operation").selectOption("GET /cart");
  await page.getByLabel("Duration", { exact: true }).selectOption("500ms");
  await pollQuery(page).toBe('{ resource.service.name = "shop" && name = "GET /cart" && duration > 500ms }');
  await page.getByText("13 traces").waitFor();
  await checkPage(page);

  await click(button(page, "What differs?"));
  await pollTexts(page.locator(".differences li")).toEqual([
    "check stock shop takes 888 ms of a slow one, and 8 ms of the others. ",
    "100% of the slow ones have the zone b, but none of the others.",
  ]);
  await checkPage(page);

  for (const [typed, shown] of [
    ["{ status = error } >> {}", "1 trace"],
    ["{} | rate() by (resource.service.name)", "resource.service.name=payments"],
    ["{ name = }", "invalid TraceQL query"],
    [FAILED, "Event exception"],
  ]) {
    await typeQuery(page, typed);
    await page.keyboard.press("Enter");
    await page.getByText(shown).waitFor();
  }
});

/** Reads the tooltip near the end of a chart. */
async function readChart(page: Page, name: string) {
  await waitUntilLoaded(page);
  const plot = page.getByRole("img", { name }).locator(".u-over");
  await plot.hover({ position: { x: 0.8 * (await plot.boundingBox())!.width, y: 10 } });
  return page.locator(".chart-tooltip b").allTextContents();
}

test("charts, tabs and links follow one range and one set of filters, and the server sorts", async () => {
  // One step of the charts. The oldest requests are slow, and those around the range must not count.
  const from = Math.floor(START / 15) * 15 + 2;
  const one = (n: number, time: number, name: string, millis: number, isError = false): TestTrace => [
    hexId(n, 32),
    time,
    [{ id: 1, name, kind: "SERVER", time: [0, millis], isError }],
  ];
  await pushTraces(ouro, "timed", [
    ...repeat(5, (n) => one(1 + n, from + 1, "GET /slow", 2000, n < 2)),
    ...repeat(115, (n) => one(100 + n, from + 5, "GET /usual", 305, n < 7)),
    one(1000, from - 1, "GET /usual", 100),
    one(1001, from + 11, "GET /usual", 100),
  ]);
  const page = await openPage(urlOf("traces", { tenant: "timed", from, to: from + 10 }));
  const column = (number: number) => pollTexts(page.locator(`.trace-table tbody tr > :nth-child(${number})`));
  await column(3).toEqual(["115", "5"]);
  await expect.poll(() => readChart(page, "Requests and tasks")).toEqual(["120"]);
  await expect.poll(() => readChart(page, "Errors")).toEqual(["9"]);
  await expect.poll(() => readChart(page, "Durations")).toEqual(["305 ms", "305 ms"]);
  await click(button(page, "p95"));
  await column(3).toEqual(["5", "115"]);

  await click(page.getByRole("group", { name: "View" }).getByRole("button", { name: "Traces" }));
  await click(button(page, "Slowest first"));
  await page.getByText("The slowest 50 traces").waitFor();
  await pollTexts(page.locator(".share-bar")).toEqual([...repeat(5, () => "2 s"), ...repeat(45, () => "305 ms")]);

  await click(button(page, "Views and tasks"));
  await page.getByLabel("Duration", { exact: true }).selectOption("1s");
  await click(button(page, "Only errors"));
  await column(3).toEqual(["2"]);
  await expect.poll(() => readChart(page, "Requests and tasks")).toEqual(["2"]);
  await expect.poll(() => readChart(page, "Durations")).toEqual(["2 s", "2 s"]);
  await click(page.getByRole("link", { name: "GET /slow" }));
  await page.getByText("2 traces").waitFor();
  await click(button(page, "Service graph"));
  await page.getByText("cannot follow these conditions").waitFor();
});

test("the p95 of a tile is that of its spans", async () => {
  const spans: TestSpan[] = [{ id: 1, name: "GET /", kind: "SERVER", time: [0, 10.5] }];
  await pushTraces(
    ouro,
    "steady",
    repeat(50, (n): TestTrace => [hexId(n + 1, 32), START + 60 * n, spans]),
  );
  const page = await openPage(urlOf("", { tenant: "steady" }));
  await page.getByRole("article", { name: "shop" }).getByText("10.5 ms").waitFor();
});

test("a copied link keeps the range that its sender saw", async () => {
  const page = await openPage(urlOf("traces", { sort: "p95" }), { permissions: ["clipboard-read", "clipboard-write"] });
  await click(button(page, "Copy link"));
  await button(page, "Copied").waitFor();
  const { searchParams } = new URL(await page.evaluate(() => navigator.clipboard.readText()));
  const [start, end] = ["from", "to"].map((name) => Date.parse(searchParams.get(name)!) / 1000);
  expect([end - start, searchParams.get("tenant"), searchParams.get("sort")]).toEqual([3600, "shop", "p95"]);
});

test.for([
  ["traces", {}],
  ["metrics", { query: "pay_seconds" }],
] as const)("the mouse and a finger zoom the chart of %s", async ([name, params]) => {
  for (const draw of [drawRange, swipeRange]) {
    const page = await openPage(urlOf(name, params), { hasTouch: true });
    await draw(page, 0.1, 0.6);
    await page.waitForURL((url) => url.pathname.endsWith(name) && url.searchParams.has("to"));
  }
});

test("10,000 spans have few elements, and are read by keys", async () => {
  const page = await openPage(urlOf("traces", { tenant: "odd", id: LARGE }), { colorScheme: "dark" });
  await details(page).getByText("the same SELECT, 999 times").waitFor();
  await checkPage(page);

  await page.getByRole("tree").focus();
  for (const [keys, name] of [
    ["Home", "import"],
    ["ArrowRight ArrowRight", "3"],
    ["ArrowLeft ArrowLeft ArrowDown", "102"],
    ["End ArrowRight End", "SELECT ?"],
  ]) {
    for (const key of keys.split(" ")) await page.keyboard.press(key);
    await selectedRow(page).toEqual([name]);
  }
  await details(page).getByText("SELECT 998").waitFor();
  expect(await page.getByRole("treeitem").count()).toBeLessThan(70);

  await page.getByLabel("Find in the spans").fill("select 500");
  await page.keyboard.press("Enter");
  await page.waitForURL(new RegExp(`span=${hexId(10_500)}`));
  await page.reload();
  await details(page).getByText("SELECT 500").waitFor();
});

test("wrong ids and times hide no span, and values are text", async () => {
  const page = await openPage(urlOf("traces", { tenant: "odd", id: BROKEN }));
  await pollTexts(page.locator(".span-label > span.truncate")).toEqual([
    MARKUP,
    "twin",
    "late",
    "orphan",
    "hen",
    "egg",
  ]);
  await page.getByText("33 min later").waitFor();
  await click(button(page, "Show 5,000 characters"));
  await details(page).getByText("x".repeat(5000)).waitFor();
  expect(await page.locator("main img").count()).toBe(0);
  await page.getByRole("treeitem", { name: "orphan" }).click();
  await details(page).getByText("Its parent is missing").waitFor();
  await checkPage(page);
});

test("lines, exemplars, links and pasted ids open their trace", async () => {
  const page = await openPage(urlOf("logs"), { permissions: ["clipboard-read", "clipboard-write"] });
  const traceLinks = page.getByRole("link", { name: "Trace of this line" });
  await click(traceLinks.first());
  await selectedRow(page).toEqual(["POST /pay"]);
  await click(page.getByRole("link", { name: "Log lines", exact: true }));
  await click(traceLinks.last());
  await selectedRow(page).toEqual(["charge"]);
  await pollTexts(page.locator(".span-line")).toEqual(["card declined"]);
  await click(details(page).getByRole("link", { name: hexId(1001, 32) }));
  await selectedRow(page).toEqual(["check stock"]);

  await page.goto(urlOf("metrics", { query: "pay_seconds", exemplars: 1 }));
  await click(page.getByRole("link", { name: FAILED }));
  await details(page).getByText("Event exception").waitFor();

  for (const [pasted, shown] of [
    [hexId(1010, 32), "GET /cart"],
    ["ab".repeat(16), "request abab"],
  ]) {
    await page.goto(urlOf(""));
    await waitUntilLoaded(page);
    await page.evaluate((copied) => navigator.clipboard.writeText(copied), pasted);
    await page.keyboard.press("ControlOrMeta+v");
    await page.locator("h1, .log-text").getByText(shown).waitFor();
  }
});

test("a tenant without spans learns how to send them, and an unknown id offers its lines", async () => {
  const page = await openPage(urlOf("traces", { tenant: "new" }));
  await page.getByText("OTEL_EXPORTER_OTLP_HEADERS=x-scope-orgid=new").waitFor();
  await checkPage(page);
  await page.goto(urlOf("traces", { tenant: "new", id: FAILED }));
  await page.getByRole("link", { name: "Log lines with this id" }).waitFor();
});
