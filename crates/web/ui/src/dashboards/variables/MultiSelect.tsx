// A list of check boxes behind a button, for a variable with several values.

import { useState } from "preact/hooks";
import { ActionForm } from "../../components/ActionForm";
import { DialogButton } from "../DialogButton";
import type { VariableOption } from "./interpolate";
import { ALL } from "./interpolate";

interface MultiSelectProps {
  label: string;
  options: VariableOption[];
  chosen: string[];
  onChange: (values: string[]) => void;
}

const MAX_OPTIONS = 300;

export function MultiSelect(props: MultiSelectProps) {
  const { label, options, chosen } = props;
  const summary = options.flatMap(({ text, value }) => (chosen.includes(value) ? text : [])).join(", ") || "None";
  return (
    <div>
      <span class="muted">{label}</span>
      <DialogButton label={<span class="truncate">{summary}</span>} aria-label={`${label}: ${summary}`} title={label}>
        {(close) => <OptionsForm {...props} onClose={close} />}
      </DialogButton>
    </div>
  );
}

function OptionsForm({ options, chosen, onChange, onClose }: MultiSelectProps & { onClose: () => void }) {
  const [draft, setDraft] = useState(chosen);
  const [filter, setFilter] = useState("");
  const matching = options.filter(({ text }) => text.toLowerCase().includes(filter.toLowerCase()));

  function toggle(value: string) {
    const others = value === ALL ? [] : draft.filter((other) => other !== ALL && other !== value);
    setDraft(draft.includes(value) ? others : [...others, value]);
  }

  return (
    <ActionForm label="Apply" action={() => onChange(draft)} onDone={onClose}>
      <input aria-label="Filter" placeholder="Filter" onInput={(event) => setFilter(event.currentTarget.value)} />
      <div class="dash-options">
        {matching.slice(0, MAX_OPTIONS).map(({ text, value }) => (
          <label key={value}>
            <input type="checkbox" checked={draft.includes(value)} onChange={() => toggle(value)} /> {text}
          </label>
        ))}
        {matching.length > MAX_OPTIONS && <p class="muted">Filter to see {matching.length - MAX_OPTIONS} more.</p>}
      </div>
    </ActionForm>
  );
}
