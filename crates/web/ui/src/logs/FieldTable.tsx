// The lines of the range by the values of one field. The rows add up to all lines.

import { useData } from "../api/useData";
import { Loaded } from "../components/Status";
import type { Frame } from "../dashboards/data/frames";
import { formatCount } from "../format/number";
import { setParams, useParams } from "../shell/router";
import { useTimeRange } from "../shell/timeRange";
import { COMPLETE_RESULT, SaveTable } from "../tables/SaveTable";
import type { LogQuery } from "./query";
import { shortText } from "./spans";
import { type CountOptions, countValues, type NamedField, sumOf, type ValueCounts, withFieldIn } from "./valueCounts";

const MAX_SHOWN_VALUES = 500;
/** A spreadsheet has 1,048,576 rows. */
const MAX_SAVED_VALUES = 1_000_000;

function toFrame(name: string, { values, others, missing }: ValueCounts): Frame {
  const rows: [string | null, number][] = [...values];
  if (others > 0) rows.push(["(all others)", others]);
  if (missing > 0) rows.push([null, missing]);
  return [
    { name: name === "lines" ? "value" : name, type: "string", values: rows.map(([value]) => value) },
    { name: "lines", type: "number", values: rows.map(([, lines]) => lines) },
  ];
}

export function FieldTable({ query, field }: { query: LogQuery; field: NamedField }) {
  const { name } = field;
  const range = useTimeRange();
  const isRarestFirst = useParams().has("rarest");

  async function load(options: CountOptions) {
    const withIt = await withFieldIn(query, field, range, options.signal);
    return countValues(withIt, name, range, { ...options, isRarestFirst });
  }
  const state = useData((signal) => load({ limit: MAX_SHOWN_VALUES, signal }), [query, range, isRarestFirst]);
  const loadAll = async () => toFrame(name, await load({ limit: MAX_SAVED_VALUES, extra: COMPLETE_RESULT }));

  return (
    <Loaded state={state}>
      {({ values, others, missing }) => (
        <>
          <div class="log-counts" role="group" aria-label={`Lines by ${name}`} tabIndex={0}>
            <table>
              <thead>
                <tr>
                  <th>Value</th>
                  <th class="number" aria-sort={isRarestFirst ? "ascending" : "descending"}>
                    <button
                      type="button"
                      class="quiet small muted"
                      onClick={() => setParams({ rarest: isRarestFirst ? null : 1 })}
                    >
                      Lines
                    </button>
                  </th>
                </tr>
              </thead>
              <tbody class="mono">
                {values.map(([value, lines]) => (
                  <CountRow title={shortText(value)} lines={lines} />
                ))}
              </tbody>
              <tfoot>
                {others > 0 && <CountRow title="All others" lines={others} />}
                {missing > 0 && <CountRow title={`Without ${name}`} lines={missing} />}
                <CountRow title="Total" lines={sumOf(values) + others + missing} />
              </tfoot>
            </table>
          </div>
          <SaveTable load={loadAll} />
        </>
      )}
    </Loaded>
  );
}

function CountRow({ title, lines }: { title: string; lines: number }) {
  return (
    <tr>
      <td>{title}</td>
      <td class="number">{formatCount(lines)}</td>
    </tr>
  );
}
