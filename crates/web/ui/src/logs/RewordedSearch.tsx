// Offers another reading of a search that found nothing, if that reading finds lines, and explains operators.

import { useData } from "../api/useData";
import { plural } from "../format/number";
import { currentUrl } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { countLines } from "./api";
import { joinQuery, type LogQuery } from "./query";
import { operatorHint, rewordSearch } from "./rewording";

export function RewordedSearch({ query }: { query: LogQuery }) {
  const range = useTimeRange();
  const { data } = useData(
    async (signal) => {
      const reworded = rewordSearch(query);
      return reworded && { ...reworded, count: await countLines(reworded.query, range, signal) };
    },
    [query, range],
  );
  if (!data?.count) return null;
  return (
    <p class="card" role="status">
      No line matches this search.{" "}
      <a href={currentUrl({ query: joinQuery(data.query) })}>
        Show {plural(data.count, "line")} with <code>{data.label}</code>
      </a>
    </p>
  );
}

export function OperatorHint({ query, isEmpty }: { query: LogQuery; isEmpty: boolean }) {
  const hint = operatorHint(query, isEmpty);
  return hint ? <p class="notice">{hint}</p> : null;
}
