// The state of each member and shard.

import type { ClusterStatus, DoctorFinding, ProcessFacts, RaftGroup, Ring, RingMember } from "../../api/types";

export type Tone = "ok" | "warning" | "error" | "";
export type State = [text: string, tone: Tone];

export interface MemberRow extends Partial<RingMember> {
  name: string;
  state: State;
  faults: string[];
  leads: number;
  replicas: number;
}

/** Follows the name of a replica whose ingester is not live. */
const AWAY = " (away)";
const TONE_ORDER: Tone[] = ["error", "warning", "", "ok"];
const SEVERITY_ORDER = ["problem", "warning", "unchecked"];

const byUrgency = <Row extends { name: string; state: State }>(a: Row, b: Row) =>
  TONE_ORDER.indexOf(a.state[1]) - TONE_ORDER.indexOf(b.state[1]) ||
  a.name.localeCompare(b.name, "en", { numeric: true });

export function listMembers({ ring, processes }: ClusterStatus): MemberRow[] {
  const shards = ring?.groups ?? [];
  const replicas = shards.flatMap((shard) => shard.replicas.map(({ member }) => member));
  const rows = new Map<string, MemberRow>();
  const add = (member: Partial<RingMember> & { name: string }, state: State, faults: string[] = []) => {
    const leads = shards.filter(({ leader }) => leader === member.name).length;
    const held = replicas.filter((name) => name.replace(AWAY, "") === member.name).length;
    rows.set(member.name, { ...member, state, faults, leads, replicas: held });
  };
  // Later entries replace earlier ones. Gossip forgets a lost ingester within minutes, but its replicas still name it.
  for (const name of replicas.filter((own) => own.endsWith(AWAY))) {
    add({ name: name.replace(AWAY, ""), role: "ingester" }, ["lost", "error"]);
  }
  for (const { member } of ring?.members.down ?? []) add(member, member.draining ? ["left", ""] : ["lost", "error"]);
  for (const { name, report } of processes) {
    const member = ring?.members.live.find((live) => live.name === name);
    const faults = report.Ok?.faults.map(({ summary, cause }) => `${summary}: ${cause}`) ?? [];
    const notes = [report.Ok?.unready_reason, typeof report.Err === "object" && report.Err.no_answer];
    const texts = [...faults, ...notes.filter((note) => typeof note === "string" && !faults.length)] as string[];
    add({ name, version: report.Ok?.release, ...member }, liveState(report, member?.draining), texts);
  }
  return [...rows.values()].toSorted(byUrgency);
}

function liveState({ Ok: report, Err: missing }: ProcessFacts["report"], isDraining = false): State {
  if (missing === "starting_or_stopping") return ["starting or stopping", "warning"];
  if (!report) return ["no answer", "error"];
  if (report.unready_reason) return ["not ready", "error"];
  if (isDraining) return ["draining", "warning"];
  return report.faults.length > 0 ? ["has faults", "warning"] : ["ready", "ok"];
}

export function listShards({ groups }: Ring): (RaftGroup & { state: State })[] {
  return groups.map((shard) => ({ ...shard, state: shardState(shard) })).toSorted(byUrgency);
}

function shardState({ has_majority, leader, replicas, moving }: RaftGroup): State {
  const voters = replicas.filter(({ voter }) => voter);
  const active = voters.filter((replica) => replica.active).length;
  if (!has_majority) return ["no majority", "error"];
  if (!leader) return ["no leader", "error"];
  if (active < voters.length) return [`${active} of ${voters.length} replicas`, "warning"];
  return moving ? ["moving", ""] : ["ok", "ok"];
}

/** The worst first. A finding that several areas have is listed once. */
export function listFindings({ areas }: ClusterStatus): DoctorFinding[] {
  const byName = new Map<string, DoctorFinding>();
  for (const finding of areas.flatMap(({ findings }) => findings)) {
    const known = byName.get(finding.name)?.places ?? [];
    const added = finding.places.filter(({ name }) => !known.some((place) => place.name === name));
    byName.set(finding.name, { ...finding, places: [...known, ...added] });
  }
  return [...byName.values()].toSorted(
    (a, b) => SEVERITY_ORDER.indexOf(a.severity) - SEVERITY_ORDER.indexOf(b.severity),
  );
}
