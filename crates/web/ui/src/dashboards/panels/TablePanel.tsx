// A table that sorts by any column.

import { useState } from "preact/hooks";
import { formatCount } from "../../format/number";
import { SaveTable } from "../../tables/SaveTable";
import { rowIndexes, sortRows, type Cell } from "../data/frames";
import type { StyledField } from "../display/overrides";
import { displayValue, largestValue } from "../display/value";
import type { PanelProps } from "./props";

const MAX_ROWS = 500;

export function TablePanel({ panel, frames }: PanelProps) {
  const [chosen, setChosen] = useState(0);
  const [sort, setSort] = useState(panel.options?.sortBy?.[0]);
  const frame = frames[chosen] ?? frames[0];
  const isSorted = ({ title }: StyledField) => title === sort?.displayName;
  const fields = sortRows(frame, frame.find(isSorted), sort?.desc).filter(
    ({ config: { custom } }) => !custom?.hidden && !custom?.hideFrom?.viz,
  );
  const maxima = fields.map((field) => largestValue([field]));
  const rows = rowIndexes(fields);
  return (
    <div class="dash-table">
      {frames.length > 1 && (
        <select aria-label="Result" onChange={(event) => setChosen(event.currentTarget.selectedIndex)}>
          {frames.map((other) => (
            <option>{other.at(-1)?.title}</option>
          ))}
        </select>
      )}
      <table>
        <thead>
          <tr>
            {fields.map((field) => (
              <th class={field.type} aria-sort={!isSorted(field) ? undefined : sort?.desc ? "descending" : "ascending"}>
                <button
                  type="button"
                  onClick={() =>
                    setSort({ displayName: field.title, desc: isSorted(field) ? !sort?.desc : field.type !== "string" })
                  }
                >
                  {field.title}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, MAX_ROWS).map((row) => (
            <tr>
              {fields.map((field, column) => (
                <TableCell field={field} cell={field.values[row]} largest={maxima[column]} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > MAX_ROWS && <p class="muted">{`The first ${MAX_ROWS} of ${formatCount(rows.length)} rows.`}</p>}
      {rows.length > 0 && <SaveTable load={() => fields.map((field) => ({ ...field, name: field.title }))} />}
    </div>
  );
}

function TableCell({ field, cell, largest }: { field: StyledField; cell: Cell; largest: number }) {
  const { text, color, fraction } = displayValue(cell, field, largest);
  const mode = field.config.custom?.cellOptions?.type ?? field.config.custom?.displayMode ?? "";
  const isGauge = /gauge|basic/.test(mode);
  const tone =
    isGauge || mode.includes("background") ? "dash-filled" : mode === "color-text" && color ? "dash-toned" : "";
  return (
    <td
      class={`${field.type} ${tone}`}
      style={{ "--tone": color, "--filled": isGauge ? `${fraction * 100}%` : undefined }}
    >
      {field.type === "number" ? <data value={String(cell)}>{text}</data> : text}
    </td>
  );
}
