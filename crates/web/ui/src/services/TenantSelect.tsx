// Chooses among the tenants in which a person may pick sources.

import { useSession } from "../shell/session";

interface TenantSelectProps {
  label: string;
  value: string;
  onChange: (tenant: string) => void;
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
