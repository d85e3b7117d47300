// The controls of a dashboard's variables, which write `var-NAME` to the URL.

import { useLayoutEffect, useState } from "preact/hooks";
import { setParams, useParams } from "../../shell/router";
import { MultiSelect } from "./MultiSelect";
import { optionOf } from "./interpolate";
import { ALL } from "./interpolate";
import { dependentsOf, type ResolvedVariable } from "./resolve";

export const variableParam = (name: string) => `var-${name}`;

export const isVisible = ({ json }: ResolvedVariable) =>
  json.hide !== 2 && json.type !== "constant" && json.type !== "adhoc";

export function VariableBar({ variables }: { variables: ResolvedVariable[] }) {
  const list = variables.map(({ json }) => json);

  function choose({ json }: ResolvedVariable, values: string[]) {
    // A pod of the previous namespace is no choice in the next one.
    const resets = dependentsOf(json, list).map(({ name }) => [variableParam(name), null]);
    setParams({ ...Object.fromEntries(resets), [variableParam(json.name)]: values });
  }

  return (
    <div class="row dash-variables">
      {variables.filter(isVisible).map((variable) => (
        <VariableControl key={variable.json.name} variable={variable} onChange={(values) => choose(variable, values)} />
      ))}
    </div>
  );
}

function VariableControl({ variable, onChange }: { variable: ResolvedVariable; onChange: (values: string[]) => void }) {
  const { json } = variable;
  const label = json.label || json.name;
  // The URL changes at once, and `variable` only when all options have loaded again.
  const requested = useParams().getAll(variableParam(json.name));
  const chosen = requested.length ? requested : variable.chosen;
  const known = [...(json.includeAll ? [{ text: "All", value: ALL }] : []), ...variable.options];
  const options = [...known, ...chosen.filter((value) => !known.some((o) => o.value === value)).map(optionOf)];
  const change = (event: { currentTarget: { value: string } }) => onChange([event.currentTarget.value]);

  if (json.multi) return <MultiSelect label={label} options={options} chosen={chosen} onChange={onChange} />;
  return (
    <label>
      <span class="muted">{label}</span>
      {json.type === "textbox" ? (
        <TextBox value={chosen[0]} onChange={change} />
      ) : (
        <select value={chosen[0] ?? ""} onChange={change}>
          {options.map(({ text, value }) => (
            <option value={value}>{text || "(no name)"}</option>
          ))}
          {!options.length && <option value="">None in this time range</option>}
        </select>
      )}
    </label>
  );
}

/** Keeps what is being typed when the dashboard refreshes. */
function TextBox({
  value,
  onChange,
}: {
  value: string;
  onChange: (event: { currentTarget: HTMLInputElement }) => void;
}) {
  const [draft, setDraft] = useState(value);
  useLayoutEffect(() => setDraft(value), [value]);
  return <input value={draft} onInput={(event) => setDraft(event.currentTarget.value)} onChange={onChange} />;
}
