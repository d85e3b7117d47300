// The queries that run now, and a button to stop each.

import { useState } from "preact/hooks";
import { request } from "../../api/http";
import { getOuro, OURO_API } from "../../api/ouro";
import type { RunningQuery } from "../../api/types";
import { useData } from "../../api/useData";
import { Empty, ErrorNotice, Loaded, Warnings } from "../../components/Status";
import { formatBytes } from "../../format/number";
import { formatDuration } from "../../format/time";
import { usePolling } from "../../shell/usePolling";
import { LongTable } from "../LongTable";
import { describeRange } from "./range";

const REFRESH_SECONDS = 2;
const TITLES = ["Tenant", "Caller", "Query", "Time", "Read from storage", "Memory", "Action"];

export function QueryView() {
  const state = useData((signal) => getOuro("queries", { tenant: null, signal }), []);
  const [error, setError] = useState<Error>();
  usePolling(state.reload, REFRESH_SECONDS);
  const stop = ({ id, tenant }: RunningQuery) => {
    if (!confirm(`Stop this query of ${tenant}?`)) return;
    setError(undefined);
    request(`${OURO_API}/queries/${id}`, { method: "DELETE", tenant: null }).then(state.reload, setError);
  };

  return (
    <Loaded state={state}>
      {({ queries, warnings }) => (
        <>
          <Warnings warnings={warnings} />
          {error && <ErrorNotice error={error} />}
          {queries.length === 0 ? (
            <Empty title="No query is running">This list is refreshed every two seconds.</Empty>
          ) : (
            <LongTable
              label="Running queries"
              rows={queries}
              head={TITLES.map((title) => (
                <th>{title}</th>
              ))}
            >
              {(query) => <QueryRow key={query.id} query={query} onStop={() => stop(query)} />}
            </LongTable>
          )}
        </>
      )}
    </Loaded>
  );
}

function QueryRow({ query, onStop }: { query: RunningQuery; onStop: () => void }) {
  const { tenant, caller, dashboard, route, range, seconds, is_waiting } = query;
  return (
    <tr>
      <td class="operator-name truncate">{tenant}</td>
      <td>{[caller, dashboard && `dashboard ${dashboard}`].filter(Boolean).join(", ")}</td>
      <td class="operator-text">
        <code>{query.query ?? route ?? "Ouro's own work"}</code>
        {range && <div class="muted small">{describeRange(range)}</div>}
      </td>
      <td>
        {formatDuration(seconds)} {is_waiting && <span class="badge">waiting</span>}
      </td>
      <td>{formatBytes(query.read_bytes)}</td>
      <td>{formatBytes(query.memory_bytes)}</td>
      <td>
        <button class="small" onClick={onStop}>
          Stop
        </button>
      </td>
    </tr>
  );
}
