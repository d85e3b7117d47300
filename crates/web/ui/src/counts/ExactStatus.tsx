// How far an exact rule is counted, and which of its intervals are incomplete.

import type { RulerExactState } from "../api/types";
import { formatCount, plural } from "../format/number";
import { formatDateTime, formatDuration } from "../format/time";

const localTime = (time: string) => formatDateTime(Date.parse(time) / 1000);

export function ExactStatus(status: RulerExactState) {
  const { state, lag = 0, uncountedLines = 0, series = 0, incomplete = [], kept = [] } = status;
  if (state === "unknown") return <p class="muted small">This exact rule has no state yet.</p>;
  const behind = `${formatDuration(Math.ceil(lag))} behind, with ${plural(uncountedLines, "line")} to read`;
  return (
    <>
      <p class="muted small">
        {series > 0 ? `Stores exact counts of ${formatCount(series)} series` : "Stores no counts yet"}, and queries add
        the newest lines. {state === "current" ? "Up to date" : behind}.
      </p>
      {kept.map(({ start, end }) => (
        <p class="muted small">
          Keeps the counts of its former definition from {localTime(start)} to {localTime(end)}.
        </p>
      ))}
      {incomplete.map(({ start, end, description }) => (
        <p class="notice warning">
          Incomplete from {localTime(start)} to {localTime(end)}: {description}.
        </p>
      ))}
    </>
  );
}
