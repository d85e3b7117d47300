// The controls of the editor.

import type { ComponentChildren } from "preact";

interface FieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
}

export function TextField({
  label,
  onChange,
  list,
  ...input
}: FieldProps & { required?: boolean; disabled?: boolean; list?: string }) {
  const onInput = (event: { currentTarget: HTMLInputElement }) => onChange(event.currentTarget.value);
  const attributes = { ...input, maxLength: 100, autocomplete: "off", onInput };
  return (
    <label class="field">
      {label}
      {list ? <input {...attributes} list={list} /> : <input {...attributes} />}
    </label>
  );
}

/** It also offers a `value` that is not among the options, as the API can set one. */
export function SelectField({ label, value, options, onChange }: FieldProps & { options: Record<string, string> }) {
  const all = Object.hasOwn(options, value) ? options : { ...options, [value]: value };
  return (
    <label class="field">
      {label}
      <select aria-label={label} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {Object.entries(all).map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}

interface ChosenListProps<T> {
  items: T[];
  describe: (item: T) => string;
  onChange: (items: T[]) => void;
  children: (item: T, change: (fields: Partial<T>) => void) => ComponentChildren;
}

/** Rows that can be edited, moved and removed. */
export function ChosenList<T>({ items, describe, onChange, children }: ChosenListProps<T>) {
  return (
    <>
      {items.map((item, index) => (
        <div key={index} class="status-fields status-chosen" role="group" aria-label={describe(item)}>
          <span class="status-source">{describe(item)}</span>
          {children(item, (fields) => onChange(items.with(index, { ...item, ...fields })))}
          <div class="row">
            <button
              type="button"
              aria-label="Move up"
              disabled={index === 0}
              onClick={() => onChange(items.toSpliced(index - 1, 2, item, items[index - 1]))}
            >
              ↑
            </button>
            <button type="button" onClick={() => onChange(items.toSpliced(index, 1))}>
              Remove
            </button>
          </div>
        </div>
      ))}
    </>
  );
}
