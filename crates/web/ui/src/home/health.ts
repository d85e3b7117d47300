// The words and colours of a verdict, and which tiles are dismissed.

import { request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { Params } from "../api/params";
import type { Application, ApplicationStatus, HealthFinding } from "../api/types";
import { formatTime } from "../format/time";

export interface HealthBadge {
  tone: "error" | "warning" | "ok" | "";
  text: string;
}

const FINDING_BADGES: Record<HealthFinding["kind"], HealthBadge> = {
  errors: { tone: "error", text: "failing" },
  refusals: { tone: "error", text: "failing" },
  restarts: { tone: "error", text: "restarting" },
  silence: { tone: "error", text: "silent" },
  slowdown: { tone: "warning", text: "slow" },
};

export function findingBadge({ kind, since }: HealthFinding): HealthBadge {
  const { tone, text } = FINDING_BADGES[kind];
  return { tone, text: `${text} since ${formatTime(since).slice(0, -":00".length)}` };
}

export function healthBadge(tile: Application): HealthBadge {
  return tile.finding ? findingBadge(tile.finding) : { tone: healthTone(tile), text: tile.badge ?? tile.health };
}

/** What tiles and rows have in common. */
export type Verdict = Pick<Application, "health" | "badge" | "blind_spot"> &
  Partial<Pick<ApplicationStatus, "details">>;

export function healthTone(verdict: Verdict): HealthBadge["tone"] {
  const { health, badge } = verdict;
  if (health === "failing" || health === "silent") return "error";
  if (health !== "ok") return "warning";
  return badge === "no errors now" && !isUnknown(verdict) ? "ok" : "";
}

/** Older trouble leaves too little of the default hour to compare it with. */
const RECENT_SECONDS = 3000;
const LEAD_SECONDS = 1800;

/** The parameters with which "What changed?" finds the start of a trouble. Times are Unix seconds. */
export function troubleParams(since: number | null | undefined, now: number): Params {
  if (!since || now - since < RECENT_SECONDS) return { find: true };
  return { find: true, from: (since - LEAD_SECONDS) * 1000 };
}

export function describeEvidence({ evidence, finding }: Application): string | undefined {
  // A finding can outlast the data that it rests on.
  if (evidence?.length === 0 && finding) return undefined;
  if (evidence?.length === 0) return "Neither log levels nor requests are known, so errors can go unseen";
  return evidence && `Judged by ${evidence.join(", ").replaceAll("_", " ")}`;
}

/** Whether it is `ok` only because nothing speaks against it. */
export function isUnknown({ health, badge, blind_spot, details }: Verdict): boolean {
  if (health !== "ok") return false;
  return Boolean(blind_spot ?? details?.hint) || (badge !== "no errors now" && badge !== "running");
}

/** Checks that still arrive would make the tile red again at once. */
const FRESH_CHECK_SECONDS = 900;

export function isDismissible({ health, badge, last_seen, evidence }: Application, now: number): boolean {
  const isChecked = evidence?.some((kind) => kind === "probes" || kind === "scrapes" || kind === "restarts");
  if (health === "failing") return !isChecked || now - last_seen > FRESH_CHECK_SECONDS;
  return health === "silent" || badge === "quiet";
}

/** Returns the names of the applications that have sent nothing since they were dismissed. */
export async function fetchDismissed(tiles: Application[], signal: AbortSignal): Promise<Set<string>> {
  if (tiles.length === 0) return new Set();
  // If this fails, all tiles are shown.
  const times = new Map(Object.entries(await getOuro("dismissals", { signal }).catch(() => ({}))));
  return new Set(tiles.filter(({ name, last_seen }) => last_seen <= Number(times.get(name))).map(({ name }) => name));
}

export async function setDismissed(application: string, is_dismissed: boolean): Promise<void> {
  await request(`${OURO_API}/dismissals`, { method: "POST", body: { application, is_dismissed } });
}
