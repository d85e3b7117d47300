// Chooses among the tenants in which a person may pick sources.

import { useState } from "preact/hooks";
import { useParams } from "../shell/router";
import { useSession } from "../shell/session";

interface TenantSelectProps {
  label: string;
  value: string;
  onChange: (tenant: string) => void;
}

/** Returns the tenant whose proposals the page shows. */
export function useProposalTenant(): string {
  const { tenant } = useSession();
  return useParams().get("source") || tenant;
}

/** Starts with the tenant of the saved source, unless an operator chose one that this person does not manage. */
export function useSourceTenant(choice?: { tenant: string }) {
  const proposalTenant = useProposalTenant();
  const { canManage } = useSession(choice?.tenant);
  return useState(choice && canManage ? choice.tenant : proposalTenant);
}

export function TenantSelect({ label, value, onChange }: TenantSelectProps) {
  const { tenant, tenants } = useSession();
  const managed = tenants.filter(({ can_manage }) => can_manage).map(({ name }) => name);
  const names = new Set([tenant, ...managed, value]);
  if (names.size === 1) return null;
  return (
    <label class="field">
      {label}
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {[...names].map((name) => (
          <option value={name}>{name}</option>
        ))}
      </select>
    </label>
  );
}
