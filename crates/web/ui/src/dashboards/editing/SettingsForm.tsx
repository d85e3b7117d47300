// The title of a dashboard, and the range, the tenants and the values of variables that it opens with.

import { ActionForm, TitleField } from "../../components/ActionForm";
import type { DashboardJson, VariableJson } from "../model/grafana";
import { readsOnlyOwner, readTenants, withReadTenants } from "../tenants";
import type { ResolvedDashboard } from "../useResolvedDashboard";
import { ALL } from "../variables/interpolate";
import type { DashboardDraft } from "./draft";
import { setPath } from "./json";

interface SettingsFormProps {
  draft: DashboardDraft;
  resolved?: ResolvedDashboard;
  onDone: () => void;
}

export function SettingsForm({ draft, resolved, onDone }: SettingsFormProps) {
  const apply = ({ title, keepsRange, keepsTenants, keepsValues }: Record<string, string>) =>
    draft.edit((old) => {
      let json: DashboardJson = { ...old, title: title.trim() };
      if (keepsRange) json = { ...json, time: { ...json.time, from: resolved!.range.from, to: resolved!.range.to } };
      if (keepsTenants) json = withReadTenants(json);
      return keepsValues ? withCurrentValues(json, resolved!) : json;
    });
  return (
    <ActionForm label="Apply" action={apply} onDone={onDone}>
      <TitleField initial={draft.value.json.title} />
      {resolved && (
        <label>
          <input type="checkbox" name="keepsRange" /> Open with the current time range ({resolved.range.from} to{" "}
          {resolved.range.to})
        </label>
      )}
      {(!readsOnlyOwner() || draft.value.json.tenants) && (
        <label>
          <input type="checkbox" name="keepsTenants" /> Open with the current tenants ({readTenants().join(", ")})
        </label>
      )}
      {Boolean(resolved?.variables.length) && (
        <label>
          <input type="checkbox" name="keepsValues" /> Open with the current values of the variables
        </label>
      )}
    </ActionForm>
  );
}

function withCurrentValues(json: DashboardJson, { variables }: ResolvedDashboard): DashboardJson {
  function withCurrent(variable: VariableJson) {
    const { chosen, options } = variables.find((other) => other.json.name === variable.name) ?? {};
    if (!chosen?.length) return variable;
    const textOf = (value: string) => options!.find((option) => option.value === value)?.text ?? value;
    const texts = chosen.map((value) => (value === ALL ? "All" : textOf(value)));
    return {
      ...variable,
      current: variable.multi ? { text: texts, value: chosen } : { text: texts[0], value: chosen[0] },
    };
  }
  return setPath(json, "templating.list", (json.templating?.list ?? []).map(withCurrent));
}
