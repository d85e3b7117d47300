// Finds the project file that declares an item.

import { getOuro } from "../api/ouro";
import type { ProjectItemKey, ProjectRecord } from "../api/types";

export type ItemKind = ProjectItemKey["kind"];

/** The rows of a list share one request. */
const CACHE_MS = 10_000;

const cache = new Map<string | null, { expiresMs: number; records: Promise<ProjectRecord[]> }>();

/** Returns the project of a tenant, or for `null` all that the caller manages. A failed request gives none. */
export function loadProjects(tenant: string | null): Promise<ProjectRecord[]> {
  const cached = cache.get(tenant);
  if (cached && Date.now() < cached.expiresMs) return cached.records;

  const records = fetchProjects(tenant).catch(() => []);
  cache.set(tenant, { expiresMs: Date.now() + CACHE_MS, records });
  return records;
}

async function fetchProjects(tenant: string | null): Promise<ProjectRecord[]> {
  if (tenant === null) return Object.values((await getOuro("projects", { tenant })).projects);
  const { project } = await getOuro("project", { tenant });
  return project ? [project] : [];
}

export function findProject(records: ProjectRecord[], kind: ItemKind, id: string): ProjectRecord | undefined {
  return records.find(({ items }) => items.some((item) => item.kind === kind && item.id === id));
}

/** Returns `undefined` unless it is an HTTPS URL. The remote of a CI job can have a token, which is left out. */
export function repositoryUrl(repository: string): string | undefined {
  if (!/^https:\/\/\S+$/i.test(repository) || !URL.canParse(repository)) return undefined;
  const url = new URL(repository);
  url.username = "";
  url.password = "";
  return url.href;
}

export function describeSource({ file, repository }: ProjectRecord): string {
  const place = repository ? `${file} in ${repositoryUrl(repository) ?? repository}` : file;
  return `From ${place}. The next “ouro apply” overwrites edits made here.`;
}
