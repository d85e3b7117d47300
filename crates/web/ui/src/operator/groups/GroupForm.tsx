// Creates a group, or changes what it may do.

import { useState } from "preact/hooks";
import type { Group, TenantRight } from "../../api/types";
import { useData } from "../../api/useData";
import { ActionForm, TitleField } from "../../components/ActionForm";
import { Choice } from "../../components/Choice";
import { listTenants } from "../tenants/api";
import { saveGroup } from "./api";

const SCOPES = { tenants: "Some tenants", all_tenants: "All tenants", admin: "Administrator" };
const RIGHTS = {
  read: "query, and see dashboards, alerts and usage",
  write: "push logs, metrics and traces",
  edit: "change dashboards, saved searches, alerts and silences",
  manage: "edit, set up notifications, share, create tokens, delete rows",
};

export function GroupForm({ group, groups, onSaved }: { group?: Group; groups: Group[]; onSaved: () => void }) {
  const initialScope = group?.admin ? "admin" : group?.all_tenants ? "all_tenants" : "tenants";
  const [scope, setScope] = useState<keyof typeof SCOPES>(initialScope);
  const [tenantText, setTenantText] = useState(group?.tenants.join(", ") ?? "");
  const [rights, setRights] = useState<TenantRight[]>(group?.rights.length ? group.rights : ["read"]);
  const [template, setTemplate] = useState(group?.template ?? "");
  const { data: listing } = useData(listTenants, []);
  const tenants = tenantText.split(/[\s,]+/).filter(Boolean);
  const unknown = tenants.filter((name) => listing && !Object.hasOwn(listing.tenants, name));
  const templates = [...new Set([...Object.keys(listing?.limits.templates ?? {}), template])].filter(Boolean);
  const toggle = (right: TenantRight) =>
    setRights(rights.includes(right) ? rights.filter((other) => other !== right) : [...rights, right]);

  function save(values: Record<string, string>) {
    const name = group?.name ?? values.name.trim();
    if (!group && groups.some((other) => other.name === name)) throw new Error(`The group ${name} exists already.`);
    if (scope === "tenants" && tenants.length === 0) throw new Error("Name at least one tenant.");
    const bodies = {
      tenants: { tenants, rights, template: template || null },
      all_tenants: { all_tenants: true, rights },
      admin: { admin: true },
    };
    return saveGroup(name, bodies[scope]);
  }

  return (
    <ActionForm label="Save" action={save} onDone={onSaved}>
      {!group && <TitleField label="Name, as your identity provider has it" name="name" />}
      <Choice label="Scope" options={SCOPES} value={scope} onChange={(chosen) => setScope(chosen)} />
      {scope === "tenants" && (
        <label class="field">
          Tenants, separated by commas
          <textarea rows={2} value={tenantText} onInput={(event) => setTenantText(event.currentTarget.value)} />
          {unknown.length > 0 && <span class="small truncate">Not known yet: {unknown.join(", ")}</span>}
        </label>
      )}
      {scope === "admin" ? (
        <p class="notice warning">Administrators can do everything, in all tenants and on these pages.</p>
      ) : (
        (Object.entries(RIGHTS) as [TenantRight, string][]).map(([right, meaning]) => (
          <label key={right}>
            <input type="checkbox" checked={rights.includes(right)} onChange={() => toggle(right)} /> {right}
            <span class="muted">: {meaning}</span>
          </label>
        ))
      )}
      {scope === "tenants" && templates.length > 0 && (
        <label class="field">
          Template of limits for these tenants
          <select value={template} onChange={(event) => setTemplate(event.currentTarget.value)}>
            <option value="">none</option>
            {templates.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
      )}
      {template && template !== group?.template && scope === "tenants" && (
        <p class="notice warning">If the template has a shorter retention, older rows of these tenants are deleted.</p>
      )}
      <p class="muted small">
        Changes apply at once, also to people who are signed in, and to you if you are a member.
      </p>
    </ActionForm>
  );
}
