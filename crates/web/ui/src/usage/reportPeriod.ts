// The time that a report covers, in UTC. It is written as 2026-03, 2026-Q1 or 2026.

export type PeriodUnit = "month" | "quarter" | "year";

export const UNIT_NAMES: Record<PeriodUnit, string> = { month: "Month", quarter: "Quarter", year: "Year" };

const UNIT_MONTHS: Record<PeriodUnit, number> = { month: 1, quarter: 3, year: 12 };
const LISTED_MONTHS = 60;

export function periodUnit(period: string): PeriodUnit {
  if (period.includes("Q")) return "quarter";
  return period.includes("-") ? "month" : "year";
}

/** Returns the period that contains a day such as 2026-03-31. */
export function periodOfDay(day: string, unit: PeriodUnit): string {
  const [year, month] = day.split("-");
  if (unit === "year") return year;
  return unit === "month" ? `${year}-${month}` : `${year}-Q${Math.ceil(Number(month) / UNIT_MONTHS.quarter)}`;
}

export function addPeriods(period: string, count: number): string {
  const unit = periodUnit(period);
  const [year, ordinal = 1] = period.split(/-Q?/).map(Number);
  const start = new Date(Date.UTC(year, (ordinal - 1 + count) * UNIT_MONTHS[unit]));
  return periodOfDay(start.toISOString(), unit);
}

/** Returns the periods of the last five years, beginning with the present one. */
export function listPeriods(today: string, unit: PeriodUnit): string[] {
  const present = periodOfDay(today, unit);
  return Array.from({ length: LISTED_MONTHS / UNIT_MONTHS[unit] }, (_, age) => addPeriods(present, -age));
}

/** Returns March 2026, Q1 2026 or 2026, as the report itself does. */
export function periodTitle(period: string): string {
  if (periodUnit(period) !== "month") return period.split("-").toReversed().join(" ");
  return new Date(period).toLocaleDateString("en", { month: "long", year: "numeric", timeZone: "UTC" });
}
