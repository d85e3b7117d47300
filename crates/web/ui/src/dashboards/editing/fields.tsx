// Labelled controls that report each change at once.

import { useId, useState } from "preact/hooks";
import { toNumber } from "../model/scalars";

interface FieldProps<T> {
  label: string;
  value: T | undefined;
  onChange: (value: T) => void;
}

interface TextFieldProps extends FieldProps<string> {
  placeholder?: string;
  /** Makes it a text area. */
  rows?: number;
  isCode?: boolean;
}

export function TextField({ label, value, onChange, placeholder, rows, isCode }: TextFieldProps) {
  const attributes = {
    class: isCode ? "mono" : undefined,
    value: value ?? "",
    placeholder,
    spellcheck: !isCode,
    onInput: (event: { currentTarget: { value: string } }) => onChange(event.currentTarget.value),
  };
  return (
    <label class="field">
      {label}
      {rows ? <textarea rows={rows} {...attributes} /> : <input autocomplete="off" {...attributes} />}
    </label>
  );
}

interface NumberInputProps extends FieldProps<number | undefined> {
  min?: number;
  max?: number;
  placeholder?: string;
}

/** Keeps a text such as `0.0` while it is being typed. */
export function NumberInput({ label, value, onChange, ...attributes }: NumberInputProps) {
  const [typed, setTyped] = useState<string>();
  function change({ currentTarget }: { currentTarget: HTMLInputElement }) {
    setTyped(currentTarget.value);
    onChange(toNumber(currentTarget.value));
  }
  return (
    <input
      type="number"
      step={attributes.max ? 1 : "any"}
      aria-label={label}
      value={typed ?? toNumber(value) ?? ""}
      onInput={change}
      onBlur={() => setTyped(undefined)}
      {...attributes}
    />
  );
}

export function NumberField(props: NumberInputProps) {
  return (
    <label class="field">
      {props.label}
      <NumberInput {...props} />
    </label>
  );
}

interface SelectProps extends FieldProps<string> {
  /** The text of each value. */
  options: Record<string, string>;
}

export const optionsOf = (values: string[]) => Object.fromEntries(values.map((value) => [value, value]));

/** A stored value that is none of the options is offered too, so that it can stay. */
export function Select({ label, value = "", options, onChange, id }: SelectProps & { id?: string }) {
  const all = Object.hasOwn(options, value) ? options : { [value]: value, ...options };
  return (
    <select id={id} aria-label={label} value={value} onChange={(event) => onChange(event.currentTarget.value)}>
      {Object.entries(all).map(([option, text]) => (
        <option value={option}>{text}</option>
      ))}
    </select>
  );
}

export function SelectField(props: SelectProps) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      <Select {...props} id={id} />
    </div>
  );
}

export function Checkbox({ label, value, onChange }: FieldProps<boolean>) {
  return (
    <label class="dash-check">
      <input type="checkbox" checked={Boolean(value)} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  );
}

interface IconButtonProps {
  label: string;
  icon: string;
  onClick: () => void;
}

export function IconButton({ label, icon, onClick }: IconButtonProps) {
  return (
    <button type="button" class="quiet small" aria-label={label} title={label} onClick={onClick}>
      {icon}
    </button>
  );
}
