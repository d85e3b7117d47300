import { expect, test } from "vitest";
import { addMonths, groupProjects, listProjectNames, monthTitle } from "./reportForm";

test("months cross years", () => {
  expect([-1, 1].map((count) => monthTitle(addMonths("2027-01", count)))).toEqual(["December 2026", "February 2027"]);
});

test("tenants with the same name are one project", () => {
  const projects = groupProjects(new Map(Object.entries({ a: "Shop", b: "Wiki", c: "Shop " })));
  expect(projects).toEqual([
    { name: "Shop", tenants: ["a", "c"] },
    { name: "Wiki", tenants: ["b"] },
  ]);
  expect(groupProjects(listProjectNames(projects))).toEqual(projects);
});
