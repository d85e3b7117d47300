// The words and colours of a verdict, and which tiles are dismissed.

import { request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { Params } from "../api/params";
import type { Application, HealthFinding } from "../api/types";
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

export function healthBadge({ finding, health, badge = health }: Application): HealthBadge {
  return finding ? findingBadge(finding) : { tone: healthTone(health, badge), text: badge };
}

export function healthTone(health: Application["health"], badge: string): HealthBadge["tone"] {
  if (health === "failing" || health === "silent") return "error";
  if (health !== "ok") return "warning";
  return badge === "no errors now" ? "ok" : "";
}

/** Older trouble leaves too little of the default hour to compare it with. */
const RECENT_SECONDS = 3000;
const LEAD_SECONDS = 1800;

/** The parameters with which "What changed?" finds the start of a trouble. Times are Unix seconds. */
export function troubleParams(since: number | null | undefined, now: number): Params {
  if (!since || now - since < RECENT_SECONDS) return { find: true };
  return { find: true, from: (since - LEAD_SECONDS) * 1000 };
}

export function describeEvidence({ evidence }: Application): string | undefined {
  if (evidence?.length === 0) return "Neither log levels nor requests are known, so errors can go unseen";
  return evidence && `Judged by ${evidence.join(", ").replaceAll("_", " ")}`;
}

export function isQuiet({ health, badge }: Application): boolean {
  return health === "silent" || badge === "quiet";
}

/** Returns the names of the applications that have sent nothing since they were dismissed. */
export async function fetchDismissed(quiet: Application[], signal: AbortSignal): Promise<Set<string>> {
  if (quiet.length === 0) return new Set();
  // If this fails, all tiles are shown.
  const times = new Map(Object.entries(await getOuro("dismissals", { signal }).catch(() => ({}))));
  return new Set(quiet.filter(({ name, last_seen }) => last_seen <= Number(times.get(name))).map(({ name }) => name));
}

export async function setDismissed(application: string, is_dismissed: boolean): Promise<void> {
  await request(`${OURO_API}/dismissals`, { method: "POST", body: { application, is_dismissed } });
}
