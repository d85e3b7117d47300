import { expect, test } from "vitest";
import { addPeriods, listPeriods, periodOfDay, periodTitle, periodUnit } from "./reportPeriod";

test.each([
  ["2027-01", "month", "January 2027", "2026-12", "2027-02"],
  ["2026-12", "month", "December 2026", "2026-11", "2027-01"],
  ["2027-Q1", "quarter", "Q1 2027", "2026-Q4", "2027-Q2"],
  ["2026-Q4", "quarter", "Q4 2026", "2026-Q3", "2027-Q1"],
  ["2026", "year", "2026", "2025", "2027"],
])("%s is a %s", (period, unit, title, previous, next) => {
  expect([periodUnit(period), periodTitle(period)]).toEqual([unit, title]);
  expect([addPeriods(period, -1), addPeriods(period, 1)]).toEqual([previous, next]);
});

test("a day is in one quarter", () => {
  const quarters = ["2026-03-31", "2026-04-01", "2026-12-31"].map((day) => periodOfDay(day, "quarter"));
  expect(quarters).toEqual(["2026-Q1", "2026-Q2", "2026-Q4"]);
});

test("the list has five years", () => {
  expect(listPeriods("2027-01-09", "year")).toEqual(["2027", "2026", "2025", "2024", "2023"]);
  expect(listPeriods("2027-01-09", "quarter").at(-1)).toBe("2022-Q2");
  expect(listPeriods("2027-01-31", "month").at(-1)).toBe("2022-02");
});
