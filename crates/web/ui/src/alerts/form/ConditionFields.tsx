// The fields of an alert's form that say when it fires.

import { useEffect, useRef } from "preact/hooks";
import { formatDuration, parseDuration } from "../../format/time";
import { type AlertCondition, type AlertDraft, CONDITIONS, subjectOf } from "./draft";

const WINDOWS = ["1m", "5m", "15m", "1h", "6h", "1d"];
const DURATIONS = ["0m", "1m", "2m", "5m", "10m", "15m", "30m", "1h", "2h", "6h", "1d"];
/** Each change of the query loads a day of data. */
const TYPING_PAUSE_MS = 700;

interface DraftFieldsProps {
  draft: AlertDraft;
  onChange: (fields: Partial<AlertDraft>) => void;
}

export function QueryFields({ draft, isOpen, onChange }: DraftFieldsProps & { isOpen: boolean }) {
  const timer = useRef<ReturnType<typeof setTimeout>>(undefined);
  useEffect(() => () => clearTimeout(timer.current), []);
  function commit(query: string, delayMs: number) {
    clearTimeout(timer.current);
    // The subject described the old query.
    const apply = () => query !== draft.query && onChange({ query, subject: "" });
    if (delayMs > 0) timer.current = setTimeout(apply, delayMs);
    else apply();
  }
  return (
    <details open={isOpen}>
      <summary class="muted">Query</summary>
      <div class="alert-fields">
        <textarea
          class="mono grow"
          aria-label="Query"
          rows={2}
          required
          spellcheck={false}
          autocapitalize="off"
          placeholder={draft.language === "logql" ? '{service_name="shop"} | classify | line_level="error"' : "up"}
          defaultValue={draft.query}
          onInput={(event) => commit(event.currentTarget.value, TYPING_PAUSE_MS)}
          onBlur={(event) => commit(event.currentTarget.value, 0)}
        />
        <select
          aria-label="Language"
          value={draft.language}
          onChange={(event) => onChange({ language: event.currentTarget.value as AlertDraft["language"] })}
        >
          <option value="logql">Logs</option>
          <option value="promql">Metrics</option>
        </select>
      </div>
    </details>
  );
}

export function ConditionFields({ draft, isLines, onChange }: DraftFieldsProps & { isLines: boolean }) {
  // No lines count as 0.
  const conditions = Object.entries(CONDITIONS).filter(
    ([condition]) => condition !== "absent" || !isLines || draft.condition === condition,
  );
  return (
    <div class="row" role="group" aria-label="When it fires">
      <span>{isLines ? "The number of lines in" : subjectOf(draft)}</span>
      {isLines && (
        <DurationSelect
          label="Window"
          usual={WINDOWS}
          value={draft.window}
          onChange={(window) => onChange({ window })}
        />
      )}
      <select
        aria-label="Condition"
        value={draft.condition}
        onChange={(event) => onChange({ condition: event.currentTarget.value as AlertCondition })}
      >
        {conditions.map(([condition, words]) => (
          <option key={condition} value={condition}>
            {words}
          </option>
        ))}
      </select>
      {draft.condition !== "absent" && (
        <input
          type="number"
          step="any"
          required
          class="alert-threshold"
          aria-label="Threshold"
          value={draft.threshold}
          onInput={(event) => onChange({ threshold: event.currentTarget.value })}
        />
      )}
      <DurationSelect
        label="Duration"
        prefix="for "
        usual={DURATIONS}
        value={draft.duration}
        onChange={(duration) => onChange({ duration })}
      />
    </div>
  );
}

interface DurationSelectProps {
  label: string;
  prefix?: string;
  usual: string[];
  value: string;
  onChange: (duration: string) => void;
}

function DurationSelect({ label, prefix = "", usual, value, onChange }: DurationSelectProps) {
  const seconds = (duration: string) => parseDuration(duration) ?? 0;
  const durations = [...new Set([...usual, value])].toSorted((a, b) => seconds(a) - seconds(b));
  return (
    <select aria-label={label} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
      {durations.map((duration) => (
        <option key={duration} value={duration}>
          {seconds(duration) > 0 ? prefix + formatDuration(seconds(duration)) : "even once"}
        </option>
      ))}
    </select>
  );
}
