// The states of members and shards.

import { expect, test } from "vitest";
import type { ProcessFacts, RaftGroup, Ring } from "../../api/types";
import { listMembers, listShards } from "./status";

const member = (name: string, draining = false) =>
  ({ id: "1", incarnation: 1, name, role: "ingester", zone: "a", address: "", version: "1", draining }) as const;
const shard = (name: string, leader: string | null, members: string[], has_majority = true): RaftGroup => {
  const replicas = members.map((own) => ({ member: own, voter: true, lag: 0, active: !own.includes("away") }));
  return { name, leader, replicas, term: 1, entries: 0, moving: false, has_majority };
};
const RING = {
  cluster: "test",
  members: { live: ["a", "b", "old"].map((name) => member(name)), down: [{ member: member("gone", true) }] },
  groups: [
    shard("logs-10", "a", ["a", "b"]),
    shard("logs-2", "a", ["a", "b"]),
    shard("logs-3", "a", ["a", "b", "c (away)"]),
    shard("logs-4", null, ["a", "b (away)", "c (away)"], false),
  ],
} as Ring;

test("an ingester that gossip has forgotten is still lost, unless it has returned", () => {
  const processes = [
    { name: "a", report: { Ok: { release: "1", unready_reason: null, faults: [] } } },
    { name: "b", report: { Err: { no_answer: "no connection" } } },
  ] as ProcessFacts[];
  const rows = listMembers({ ring: RING, processes, areas: [] });
  expect(rows.map(({ name, state, leads, replicas }) => `${name} ${state[0]} ${leads}/${replicas}`)).toEqual([
    "b no answer 0/4",
    "c lost 0/2",
    "gone left 0/0",
    "a ready 3/4",
  ]);
});

test("shards in trouble come first", () =>
  expect(listShards(RING).map(({ name, state }) => `${name} ${state[0]}`)).toEqual([
    "logs-4 no majority",
    "logs-3 2 of 3 replicas",
    "logs-2 ok",
    "logs-10 ok",
  ]));
