// The choices for a report.

import type { ReportChoice, ReportDefinition, ReportEntries } from "../api/types";

/** The public name of each chosen tenant. */
export type ProjectNames = Map<string, string>;

export type EntryPair = Pick<ReportChoice, "first" | "second">;

const MAX_NAMED_ENTRIES = 3;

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

export function pairKey({ first, second }: EntryPair): string {
  return JSON.stringify([first, second].map((side) => side.map(({ tenant, name }) => [tenant, name])));
}

/** The server refuses a choice that names a tenant outside the report. */
export function isInReport({ first, second }: EntryPair, names: ProjectNames): boolean {
  return [...first, ...second].every(({ tenant }) => names.has(tenant));
}

/** Replaces the choice for a pair. Without `counts`, it removes it. */
export function setChoice(choices: ReportChoice[], pair: EntryPair, counts?: ReportChoice["counts"]): ReportChoice[] {
  const others = choices.filter((choice) => pairKey(choice) !== pairKey(pair));
  return counts ? [...others, { first: pair.first, second: pair.second, counts }] : others;
}

export function describeEntries(entries: ReportEntries): string {
  const named = entries.slice(0, MAX_NAMED_ENTRIES).map(({ tenant, name }) => `${name} of ${tenant}`);
  if (entries.length > MAX_NAMED_ENTRIES) named.push(`${entries.length - MAX_NAMED_ENTRIES} more`);
  return named.join(" + ");
}
