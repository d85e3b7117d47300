// How many applications are in each kind of trouble, and when that was.

import type { Application } from "../api/types";
import { formatTime } from "../format/time";

/** A verdict that is older is named with its time. */
const PAST_SECONDS = 300;
const TROUBLE_TONES = { failing: "error", silent: "error", slow: "warning" };

export function HealthCounts({ applications }: { applications: Pick<Application, "health">[] }) {
  return Object.entries(TROUBLE_TONES).map(([health, tone]) => {
    const count = applications.filter((one) => one.health === health).length;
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
