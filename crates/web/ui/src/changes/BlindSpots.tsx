// What the selected applications fail to send, as their tiles say it.

import { getOuro } from "../api/ouro";
import type { Changes } from "../api/types";
import { useData } from "../api/useData";
import { BlindSpot } from "../home/BlindSpot";
import { useTimeRange } from "../shell/timeRange";

/** A server that has logged only its starts has fewer lines. */
const MAX_START_LINES = 200;

export function BlindSpots({ changes, query }: { changes: Changes; query?: string }) {
  const { start, end } = useTimeRange();
  const lines = changes.line_counts.reduce((sum, count) => sum + count, 0);
  // The tiles cost a second query, which a busy application without failures does not need.
  const isWanted = changes.findings.some(({ kind }) => kind === "errors") || (!!query && lines <= MAX_START_LINES);
  const { data: overview } = useData(
    async (signal) => (isWanted ? getOuro("overview", { params: { start, end, query }, signal }) : null),
    [changes],
  );

  // Among all applications, the quiet ones would bury those that fail.
  const tiles = overview?.applications.filter((tile) => tile.blind_spot && (query || tile.health === "failing")) ?? [];
  return tiles.slice(0, 1).map(({ name, blind_spot }) => (
    <section key={name} class="card stack" aria-label="What is missing">
      <h2>What {name} does not send</h2>
      <BlindSpot spot={blind_spot!} isOpen />
    </section>
  ));
}
