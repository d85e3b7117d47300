// How many applications are in each kind of trouble or of unknown health, and when that was.

import { formatTime } from "../format/time";
import { isUnknown, type Verdict } from "./health";

/** A verdict that is older is named with its time. */
const PAST_SECONDS = 300;
const TONES = { failing: "error", silent: "error", slow: "warning", unknown: "" };

export function HealthCounts({ applications }: { applications: Verdict[] }) {
  return Object.entries(TONES).map(([health, tone]) => {
    const count = applications.filter((one) => (isUnknown(one) ? "unknown" : one.health) === health).length;
    if (count === 0) return null;
    return (
      <span key={health} class={`badge ${tone}`}>
        {count} {health}
      </span>
    );
  });
}

export function VerdictTime({ now }: { now: number }) {
  return Date.now() / 1000 - now > PAST_SECONDS ? <span class="muted">as they were at {formatTime(now)}</span> : null;
}
