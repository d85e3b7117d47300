import { expect, test } from "vitest";
import { groupProjects, isInReport, listProjectNames, setChoice } from "./reportForm";

test("tenants with the same name are one project", () => {
  const projects = groupProjects(new Map(Object.entries({ a: "Shop", b: "Wiki", c: "Shop " })));
  expect(projects).toEqual([
    { name: "Shop", tenants: ["a", "c"] },
    { name: "Wiki", tenants: ["b"] },
  ]);
  expect(groupProjects(listProjectNames(projects))).toEqual(projects);
});

test("a pair has one choice, which holds while its tenants are in the report", () => {
  const pair = { first: [{ tenant: "a", name: "nginx" }], second: [{ tenant: "b", name: "web" }] };
  const suspected = { ...pair, first_requests: 9 };
  const choices = setChoice(setChoice([], suspected, "first"), suspected, "both");
  expect(choices).toEqual([{ ...pair, counts: "both" }]);
  expect(setChoice(choices, pair)).toEqual([]);

  expect(isInReport(pair, listProjectNames([{ name: "Shop", tenants: ["a", "b"] }]))).toBe(true);
  expect(isInReport(pair, listProjectNames([{ name: "Shop", tenants: ["a"] }]))).toBe(false);
});
