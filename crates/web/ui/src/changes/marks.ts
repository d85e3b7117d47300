// The tenant's marks of errors, and their words.

import { request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { ErrorMark, LogPattern } from "../api/types";
import { useData } from "../api/useData";
import { formatTime } from "../format/time";
import { refresh, useTimeRange } from "../shell/timeRange";

export type NamedError = Pick<ErrorMark, "application" | "title" | "values" | "combinations">;

export interface MarkChange {
  status: "open" | "resolved" | "ignored";
  seconds?: number;
}

/** If they cannot be read, the page's report has a warning. */
export function useMarks(): ErrorMark[] {
  return useData((signal) => getOuro("errors/marks", { signal }), [useTimeRange()]).data?.marks ?? [];
}

export async function changeMarks(errors: NamedError[], change: MarkChange): Promise<void> {
  // In turn, because all marks are one document, and requests may reach different queriers.
  for (const { application, title, values, combinations } of errors) {
    const body = { application, title, values, combinations, ...change };
    await request(`${OURO_API}/errors/marks`, { method: "POST", body });
  }
  refresh();
}

export function describeMark({ time, until, values = [] }: ErrorMark): string {
  const named = values.flat().join(", ");
  const scope = named && ` for ${named}`;
  if (until === time) return `resolved at ${formatTime(time)}${scope}`;
  return until === null ? `ignored${scope}` : `ignored until ${formatTime(until)}${scope}`;
}

/** A listed error has a mark if it came back, or if the page is about the past. */
export function describeMarkOf({ application, title, values, last_seen }: LogPattern, marks: ErrorMark[]): string {
  // A mark without a frame is about all frames.
  const titles = [title, title.split(" @ ")[0]];
  const sharesValues = ({ values: marked = [] }: ErrorMark) =>
    marked.every(
      (all, place) => all.length === 0 || !values[place]?.length || all.some((one) => values[place].includes(one)),
    );
  const mark = marks.find((one) => one.application === application && titles.includes(one.title) && sharesValues(one));
  if (!mark) return "";
  return `${last_seen > (mark.until ?? Infinity) ? "It came back after it" : "It"} was ${describeMark(mark)}.`;
}
