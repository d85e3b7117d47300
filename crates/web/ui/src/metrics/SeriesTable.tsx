// The result of a query at the end of the range, with a column for each label that differs.

import "./metrics.css";
import type { ComponentChildren } from "preact";
import { prometheus } from "../api/query";
import { useData } from "../api/useData";
import { Loaded, Warnings } from "../components/Status";
import { formatLabels } from "../format/labels";
import { formatCount } from "../format/number";
import { shortText } from "../logs/spans";
import { setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { resultTable } from "../tables/resultTable";
import { COMPLETE_RESULT, SaveTable } from "../tables/SaveTable";
import { fetchInstant } from "./api";
import { sharedLabels, sortRows, type TableRow, tableRows } from "./series";

interface SeriesTableProps {
  query: string;
  whenEmpty: ComponentChildren;
  /** By default the query is PromQL. */
  api?: typeof prometheus;
}

export function SeriesTable({ query, whenEmpty, api = prometheus }: SeriesTableProps) {
  const range = useTimeRange();
  const evaluate = api === prometheus ? fetchInstant : api.query;
  const loadAll = async () => resultTable(await api.query(query, range.end, undefined, COMPLETE_RESULT));
  const state = useData((signal) => evaluate(query, range.end, signal), [query, range]);
  return (
    <Loaded state={state}>
      {({ data, warnings = [], infos = [] }) => (
        <>
          <Warnings warnings={[...warnings, ...infos]} />
          {data.result.length > 0 && <SaveTable load={loadAll} />}
          {data.result.length > 0 ? <Rows query={query} rows={tableRows(data)} /> : whenEmpty}
        </>
      )}
    </Loaded>
  );
}

/** Without `sort` in the URL, the rows keep the order of the query. */
function Rows({ query, rows }: { query: string; rows: TableRow[] }) {
  const params = useParams();
  const [sort, isDescending] = [params.get("sort"), params.has("descending")];
  const all = rows.map(({ labels }) => labels);
  const shared = sharedLabels(all);
  const names = [...new Set(all.flatMap(Object.keys))].filter((name) => !Object.hasOwn(shared, name)).toSorted();

  function renderHead(name: string) {
    const descending = (name === sort ? !isDescending : !name) ? 1 : null;
    return (
      <th
        class={name ? undefined : "number"}
        aria-sort={name !== sort ? undefined : isDescending ? "descending" : "ascending"}
      >
        <button type="button" class="quiet small muted" onClick={() => setParams({ sort: name, descending })}>
          {name || "Value"}
        </button>
      </th>
    );
  }

  return (
    <div class="scroll">
      <table class="metric-table">
        <caption class="muted small">
          {formatCount(rows.length)} series of <code>{query}</code>
          {Object.keys(shared).length > 0 && (
            <p>
              All have <code>{formatLabels(shared)}</code>
            </p>
          )}
        </caption>
        <thead>
          <tr>{[...names, ""].map(renderHead)}</tr>
        </thead>
        <tbody class="mono">
          {(sort === null ? rows : sortRows(rows, sort, isDescending)).map(({ labels, text }) => (
            <tr>
              {names.map((name) => (
                <td>{Object.hasOwn(labels, name) && shortText(labels[name])}</td>
              ))}
              <td class="number">{text}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
