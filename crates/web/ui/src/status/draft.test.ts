import { expect, test } from "vitest";
import { type KeptCounts, suggestBreakdowns, suggestLookup, toDefinition, toDraft, withLookupSource } from "./draft";

const counts: KeptCounts = {
  total: { labels: [], unit: "count" },
  downloads: { labels: ["project", "version"], unit: "count" },
  countries: { labels: ["country", "project"], unit: "count" },
  paths: { labels: ["path", "status"], unit: "count" },
};
const byVersion = { label: "version" };
const byCountry = { label: "country", metric: "countries" };
const lookup = { tenant: "index", title: "Downloads", metric: "downloads", label: "project", breakdowns: [] };
const fullLookup = { ...lookup, breakdowns: [byVersion, byCountry] };

test.each([
  { applications: [{ tenant: "shop", application: "web", name: "Shop", group: "" }] },
  { included_pages: [{ tenant: "shop", installation: "index", page: "packages", name: "Packages" }] },
  { lookup: fullLookup, offers_mail: true },
])("a saved page is sent back unchanged: %j", (parts) => {
  const empty = { description: "", hides_traffic: false, applications: [], panels: [], capacity_tenants: [] };
  const saved = { title: "Status", ...empty, ...parts };
  expect(JSON.parse(JSON.stringify(toDefinition(toDraft(saved))))).toStrictEqual(saved);
});

test("a look-up needs a metric with a label", () => {
  expect(suggestLookup("index", counts)).toMatchObject({ metric: "downloads", label: "project" });
  expect(suggestLookup("index", { total: counts.total })).toBeUndefined();
});

test("breakdowns come from the metrics that have the look-up's label, each label once", () => {
  expect(suggestBreakdowns(lookup, counts)).toEqual([byVersion, byCountry]);
  expect(suggestBreakdowns({ ...lookup, breakdowns: [byVersion] }, counts)).toEqual([byCountry]);
  const ten = Array.from({ length: 10 }, (_, index) => ({ label: `label${index}` }));
  expect(suggestBreakdowns({ ...lookup, breakdowns: ten }, counts)).toEqual([]);
});

test.each([
  ["downloads", "version", { label: "version", breakdowns: [] }],
  ["countries", "project", { label: "project", breakdowns: [byCountry] }],
  ["paths", "project", { label: "path", breakdowns: [] }],
])("a look-up in %s by %s keeps what fits", (metric, label, kept) => {
  expect(withLookupSource(fullLookup, metric, label, counts)).toEqual({ ...lookup, metric, ...kept });
});
