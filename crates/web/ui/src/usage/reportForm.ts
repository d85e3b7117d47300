// The choices for a monthly report. A month is written as 2026-03.

import type { ReportDefinition } from "../api/types";

/** The public name of each chosen tenant. */
export type ProjectNames = Map<string, string>;

export function addMonths(month: string, count: number): string {
  const date = new Date(month);
  date.setUTCMonth(date.getUTCMonth() + count);
  return date.toISOString().slice(0, 7);
}

export function monthTitle(month: string): string {
  return new Date(month).toLocaleDateString("en", { month: "long", year: "numeric", timeZone: "UTC" });
}

/** Tenants with the same public name are one project. */
export function groupProjects(names: ProjectNames): ReportDefinition["projects"] {
  const projects = new Map<string, string[]>();
  for (const [tenant, typed] of names) {
    const name = typed.trim();
    projects.set(name, [...(projects.get(name) ?? []), tenant]);
  }
  return [...projects].map(([name, tenants]) => ({ name, tenants }));
}

export function listProjectNames(projects: ReportDefinition["projects"]): ProjectNames {
  return new Map(projects.flatMap(({ name, tenants }) => tenants.map((tenant) => [tenant, name] as const)));
}
