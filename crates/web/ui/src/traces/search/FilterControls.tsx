// The controls that write TraceQL.

import { useData } from "../../api/useData";
import { FilterChip } from "../../editor/buttons";
import { shortText } from "../../logs/spans";
import { setParams } from "../../shell/router";
import { useTimeRange } from "../../shell/timeRange";
import { tempo } from "../api";
import { filterQuery, type SpanFilter } from "../query";

const DURATIONS = ["10ms", "50ms", "100ms", "250ms", "500ms", "1s", "2s", "5s", "10s", "30s", "1m"];

export function showQuery(query: string): void {
  setParams({ query: query || null, route: null });
}

export function FilterControls({ filter, services }: { filter: SpanFilter; services: string[] }) {
  const { service, operation, slowerThan, onlyErrors = false, others } = filter;
  const range = useTimeRange();
  const { data: operations = [] } = useData(
    (signal) => tempo.tagValues("name", range, signal, service && filterQuery({ service, others: [] })),
    [range, service],
  );

  const change = (changes: Partial<SpanFilter>) => showQuery(filterQuery({ ...filter, ...changes }));

  return (
    <>
      <Picker
        label="Service"
        none="All services"
        options={services}
        value={service}
        onChange={(next) => change({ service: next, operation: undefined })}
      />
      <Picker
        label="Operation"
        none="All operations"
        options={operations.map(({ value }) => value)}
        value={operation}
        onChange={(next) => change({ operation: next })}
      />
      <Picker
        label="Duration"
        none="Any duration"
        options={DURATIONS}
        describe={(duration) => `Slower than ${duration}`}
        value={slowerThan}
        onChange={(next) => change({ slowerThan: next })}
      />
      <button type="button" aria-pressed={onlyErrors} onClick={() => change({ onlyErrors: !onlyErrors })}>
        Only errors
      </button>
      {others.map((condition) => (
        <FilterChip text={condition} onRemove={() => change({ others: others.filter((one) => one !== condition) })} />
      ))}
    </>
  );
}

interface PickerProps {
  label: string;
  /** The text of the choice that does not filter. */
  none: string;
  options: string[];
  describe?: (option: string) => string;
  value?: string;
  onChange: (value: string) => void;
}

function Picker({ label, none, options, describe = shortText, value = "", onChange }: PickerProps) {
  return (
    <select aria-label={label} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
      {[...new Set(["", ...options, value])].map((option) => (
        <option key={option} value={option}>
          {option ? describe(option) : none}
        </option>
      ))}
    </select>
  );
}
