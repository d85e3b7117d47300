// The panel beside a result, and its rows.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { formatCount, formatNumber } from "../format/number";
import { shortText } from "../logs/spans";
import { IconButton } from "./buttons";

const FEW_VALUES = 6;
const MANY_VALUES = 100;

const shortCount = (count: number) => (count < 100_000 ? formatCount(count) : formatNumber(count));

/** On a narrow screen it stands above the result, and so begins closed. */
export function SidePanel({ title, children }: { title: string; children: ComponentChildren }) {
  const [isWide] = useState(() => matchMedia("(width >= 800px)").matches);
  return (
    <details class="card side-panel" aria-label={title} open={isWide}>
      <summary>{title}</summary>
      {children}
    </details>
  );
}

export function FindInput({
  label,
  value,
  onInput,
}: {
  label: string;
  value: string;
  onInput: (text: string) => void;
}) {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={value}
      onInput={(event) => onInput(event.currentTarget.value)}
    />
  );
}

interface ValueListProps {
  name: string;
  counts: Map<string, number>;
  /** The count of all values that `counts` lacks. With it, one more row stands for all that are not shown. */
  cutOff?: number;
  onFilter: (value: string, operator: "=" | "!=") => void;
}

/** The values of a label or field, the most frequent first. */
export function ValueList({ name, counts, cutOff, onFilter }: ValueListProps) {
  const [search, setSearch] = useState<string | null>(null);
  const sorted = [...counts].toSorted(([a, m], [b, n]) => n - m || a.localeCompare(b, "en", { numeric: true }));
  const total = sorted.reduce((sum, [, count]) => sum + count, cutOff ?? 0);
  const found = sorted.filter(([value]) => value.toLowerCase().includes(search?.toLowerCase() ?? ""));
  const shown = found.slice(0, search === null ? FEW_VALUES : MANY_VALUES);
  const others = cutOff === undefined ? 0 : shown.reduce((rest, [, count]) => rest - count, total);
  return (
    <div class="value-list" role="group" aria-label={`Values of ${name}`}>
      {search !== null && <FindInput label="Find a value" value={search} onInput={setSearch} />}
      {shown.map(([value, count]) => (
        <div key={value} class="side-row">
          <button
            type="button"
            class="quiet small grow value-bar"
            style={{ "--share": `${(100 * count) / total}%` }}
            title={`Include ${name}=${shortText(value)}`}
            onClick={() => onFilter(value, "=")}
          >
            <span class="grow truncate">{shortText(value)}</span> <span class="muted number">{shortCount(count)}</span>
          </button>
          <IconButton icon="−" label={`Exclude ${name}=${shortText(value)}`} onClick={() => onFilter(value, "!=")} />
        </div>
      ))}
      {others > 0 && (
        <p class="side-row small muted value-others">
          <span class="grow">all others</span> <span class="number">{shortCount(others)}</span>
        </p>
      )}
      {counts.size > FEW_VALUES && (
        <button type="button" class="quiet small muted" onClick={() => setSearch(search === null ? "" : null)}>
          {search === null ? "More values" : "Fewer values"}
        </button>
      )}
    </div>
  );
}
