// Edits of queries that the server has parsed, and the Logs page while an outline is late or missing.

import { beforeAll, expect, test } from "vitest";
import type { QueryOutline } from "../src/api/types";
import {
  type FieldSource,
  filtersOf,
  joinQuery,
  knownOutlines,
  type LogQuery,
  streamQuery,
  withClassify,
  withFilter,
  withoutFilter,
} from "../src/logs/query";
import { findSearch, withSearch } from "../src/logs/search";
import { openPage, startOuro, waitUntilLoaded } from "./harness";
import { button, click, HOUR, pollQuery, pollTexts, pushShop, showParams } from "./logs/support";

const ROUTE = /ouro\/outline/;
const ouro = await startOuro();
const logsUrl = (query?: string) => ouro.pageUrl("logs", { tenant: "shop", ...HOUR, query });

beforeAll(() => pushShop(ouro, "shop", 30));

const postQuery = (query: string) =>
  fetch(`${ouro.url}/api/v1/ouro/outline`, { method: "POST", body: new URLSearchParams({ query }) });

async function parse(query: string): Promise<LogQuery> {
  const outline: QueryOutline = await (await postQuery(query)).json();
  return outline.log_queries[0];
}

const withoutFalseFlags = (query: LogQuery) =>
  JSON.parse(JSON.stringify(query), (_, value) => (value === false ? undefined : value));

/** Also checks that the outline which the interface remembers is the server's. */
async function checkJoined(query: LogQuery, want: string): Promise<void> {
  expect(joinQuery(query)).toBe(want);
  expect(withoutFalseFlags(knownOutlines.get(want)!.log_queries[0])).toEqual(withoutFalseFlags(await parse(want)));
}

test.for<[string, FieldSource, "=" | "!=", string, string]>([
  ['{k=~".+"}', "label", "=", "v", '{k="v"}'],
  ['{k=~".+"}', "label", "!=", "v", '{k=~".+", k!="v"}'],
  ['{k="v"}', "label", "!=", "v", '{k=~".+", k!="v"}'],
  ['{k="v"}', "label", "=", "v", '{k="v"}'],
  ['{a="b"}', "label", "=", '"} \\\n', '{a="b", k="\\"} \\\\\\n"}'],
  ['{a="b"} # note', "anywhere", "=", "v", '{a="b"} | extract_fields | k="v"'],
  ['{a="b"} | extract_fields | k="v"', "anywhere", "!=", "v", '{a="b"} | extract_fields | k!="v"'],
  [
    '{a="b"} | extract_fields | unpack',
    "anywhere",
    "=",
    "v",
    '{a="b"} | extract_fields | unpack | extract_fields | k="v"',
  ],
  ['{a="b"}', "pipeline", "=", "v", '{a="b"} | k="v"'],
])("filters %s by %s k%s%j", async ([query, source, operator, value, want]) => {
  await checkJoined(withFilter(await parse(query), { name: "k", value, source }, operator), want);
});

test.for([
  ['{a="b", c!="d"}', 'a="b"', '{a=~".+", c!="d"}'],
  ['{a="b", c=~".*"}', 'a="b"', '{a=~".+", c=~".*"}'],
  ['{a="b", c="d"}', 'a="b"', '{c="d"}'],
  ['{a="b"} |= "x" | json', '|= "x"', '{a="b"} | json'],
  ['{a="b"} | classify | line_level="error"', '| line_level="error"', '{a="b"}'],
  ['{a="b"} | classify | c="d" != "x" | line_kind="e"', '| c="d"', '{a="b"} != "x" | classify | line_kind="e"'],
  ['{a="b"} | drop c | d="e" != "x"', '| d="e"', '{a="b"} != "x" | drop c'],
])("from %s removes %s", async ([query, filter, want]) => {
  const parts = await parse(query);
  await checkJoined(
    withoutFilter(
      parts,
      filtersOf(parts).find(({ text }) => text === filter)!,
    ),
    want,
  );
});

test.for([
  ['{a="b"} | json', '{a="b"} | json | classify'],
  ['{a="b"} | classify | json', '{a="b"} | classify | json'],
  ['{a="b"} | json | line_format "x" != "y"', '{a="b"} | json | classify | line_format "x" != "y"'],
])("classifies %s", async ([query, want]) => {
  await checkJoined(withClassify(await parse(query)), want);
});

test("the context of a line keeps parsers and drops filters", async () => {
  const query = await parse('{a=~".+"} |= "x" | json | classify="1" | line_format "{{.msg}}"');
  await checkJoined(streamQuery(query, { a: "1", b: "2" }), '{a="1", b="2"} | json | line_format "{{.msg}}"');
});

test.for([
  ['{a="b"} | json | c="d"', "x", '{a="b"} | search "x" | json | c="d"'],
  ['{a="b"} |= "c" | search "old" | json', "x", '{a="b"} |= "c" | search "x" | json'],
  ['{a="b"} | search "old" | json', ' "" ', '{a="b"} | json'],
  ['{a="b"} | line_format "{{.c}}"', "x", '{a="b"} | line_format "{{.c}}" | search "x"'],
  ['{a="b"}', "x -y a OR b -c=1", '{a="b"} | search "x" -"y" "a" or "b" | where -"c=1"'],
  ['{a="b"} | search words "c"', "x", '{a="b"} | search words "x"'],
  ['{a="b"} | search="c"', "x", '{a="b"} | search "x" | search="c"'],
  ['{a="b"} | search `c "d" e`', "x", '{a="b"} | search "x"'],
  ['sum(rate({a="b"} |= "c" [1m]))', "x", '{a="b"} | search "x" |= "c"'],
  ['{a="b"} | search "old" | json', "x OR y", '{a="b"} | search "x" or "y" | json'],
  ['{a="b"} | search "c" "d" or "e" | json', "x", '{a="b"} | search "x" | json'],
  ['{a="b"} |~ "(?i)(?:d+|e)"', "x", '{a="b"} | search "x" |~ "(?i)(?:d+|e)"'],
  ['{a="b"} | search "c" | where "d=e" | json', "x>1", '{a="b"} | where "x>1" | json'],
])("in %s, searches for %s", async ([query, typed, want]) => {
  await checkJoined(withSearch(await parse(query), typed), want);
});

test("the field shows no stages that differ in whole words", async () => {
  const query = await parse('{a="b"} | search words "c" | search "d"');
  expect(findSearch(query)).toEqual({ stages: [query.stages[0]], typed: "c", isWholeWords: true });
  expect(findSearch(await parse('{a="b"} | where "c=d"'))!.isWholeWords).toBeUndefined();
});

test.for([
  ["unexpected $end", ""],
  ["line 1, col 18", '{a="b"} | status oops'],
  ["too long", `{a="b"}${"|json".repeat(30_000)}`],
])("the route refuses a query: %s", async ([reason, query]) => {
  const response = await postQuery(query);
  expect(response.status).toBe(400);
  expect(await response.text()).toContain(reason);
});

test("a line filter after a list of fields is a filter, and removing it asks for no outline", async () => {
  const page = await openPage(logsUrl('{app="shop"} | json path, status != "served"'));
  await pollTexts(page.locator(".log-status")).toEqual(["1 line"]);
  const requests: string[] = [];
  page.on("request", (request) => requests.push(request.url()));

  await click(page.getByRole("group", { name: "Filters" }).getByRole("button", { name: /served/ }));
  await pollQuery(page).toBe('{app="shop"} | json path, status');
  await pollTexts(page.locator(".log-status")).toEqual(["30 lines"]);
  expect(requests.filter((url) => ROUTE.test(url))).toEqual([]);
});

test("a late outline does not replace that of a newer query", async () => {
  const page = await openPage(logsUrl());
  const status = page.locator(".log-status");
  await pollTexts(status).toEqual(["33 lines"]);
  let release: (() => Promise<void>) | undefined;
  await page.route(/outline.*shop/, (route) => void (release = () => route.continue()));

  await showParams(page, { query: '{app="shop"}' });
  await expect.poll(() => release).toBeDefined();
  await pollTexts(status).toEqual(["33 lines"]);
  await showParams(page, { query: '{app="worker"}' });
  await pollTexts(status).toEqual(["3 lines"]);
  await release!();
  await waitUntilLoaded(page);
  expect(await status.allTextContents()).toEqual(["3 lines"]);
});

test("queries run on a querier without the route, and the page asks again", async () => {
  const page = await openPage(logsUrl(), { expectedErrors: /status of 404.*outline/ });
  await page.route(ROUTE, (route) => route.fulfill({ status: 404 }));
  await showParams(page, { query: 'sum(rate({app="shop"}[5m]))' });
  await page.getByText("Graph", { exact: true }).waitFor();
  await showParams(page, { query: '{app="worker"}' });
  await expect.poll(() => page.locator(".log-row").count()).toBe(3);

  await page.unroute(ROUTE);
  await click(button(page, "Run"));
  await pollTexts(page.locator(".log-status")).toEqual(["3 lines"]);
});

test("a search keeps its selector if the outline cannot be loaded", async () => {
  const page = await openPage(logsUrl(), { expectedErrors: /status of 500.*outline/ });
  await page.route(ROUTE, (route) => route.fulfill({ status: 500, body: "out of order" }));
  await showParams(page, { query: '{app="worker"}', search: "served" });
  await page.getByText("out of order").waitFor();
  await pollQuery(page).toBe('{app="worker"}');
});
