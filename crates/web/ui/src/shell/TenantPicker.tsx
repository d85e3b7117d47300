// Chooses the tenant, or several that are read together.

import { useState } from "preact/hooks";
import { Dialog } from "../components/Dialog";
import { route, setParams } from "./router";
import { useSession } from "./session";
import { splitTenants } from "./tenants";

/** The server's limit. */
const MAX_TENANTS = 100;

export function TenantPicker() {
  const { tenant, tenants } = useSession();
  const [isOpen, setIsOpen] = useState(false);
  const names = [...new Set([...tenants.map(({ name }) => name), ...splitTenants(tenant)])];
  return (
    <>
      <div class="segmented tenant-picker">
        <select
          aria-label="Tenant"
          title="Tenant"
          value={tenant}
          onChange={(event) => setParams({ tenant: event.currentTarget.value })}
        >
          {[...new Set([...names, tenant])].map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        {names.length > 1 && (
          <button title="Read several together" aria-haspopup="dialog" onClick={() => setIsOpen(true)}>
            <span aria-hidden="true">+</span>
            <span class="visually-hidden">Read several together</span>
          </button>
        )}
      </div>
      {isOpen && <TenantsDialog names={names} initial={splitTenants(tenant)} onClose={() => setIsOpen(false)} />}
    </>
  );
}

function TenantsDialog({ names, initial, onClose }: { names: string[]; initial: string[]; onClose: () => void }) {
  const [chosen, setChosen] = useState(initial);
  const [filter, setFilter] = useState("");
  const toggle = (name: string) =>
    setChosen(chosen.includes(name) ? chosen.filter((other) => other !== name) : [...chosen, name]);

  function apply(event: Event) {
    event.preventDefault();
    // A dashboard stays in the tenant in which it is saved.
    const { page, params } = route.value;
    const owner = page === "dashboards" ? (params.get("owner") ?? initial[0]) : null;
    setParams({ tenant: chosen.toSorted().join("|"), owner });
    onClose();
  }

  return (
    <Dialog title="Read several tenants together" onClose={onClose}>
      <form class="stack" onSubmit={apply}>
        <input
          type="search"
          aria-label="Find a name"
          placeholder="Find a name"
          onInput={(event) => setFilter(event.currentTarget.value.toLowerCase())}
        />
        <div class="tenant-choices">
          {names.map((name) => (
            <label key={name} hidden={!name.toLowerCase().includes(filter)}>
              <input type="checkbox" checked={chosen.includes(name)} onChange={() => toggle(name)} />
              <span class="truncate">{name}</span>
            </label>
          ))}
        </div>
        <div class="row">
          <button class="primary" disabled={chosen.length === 0 || chosen.length > MAX_TENANTS}>
            Apply
          </button>
          <span class="muted" role="status">
            {chosen.length} chosen{chosen.length > MAX_TENANTS && `; the limit is ${MAX_TENANTS}`}
          </span>
        </div>
      </form>
    </Dialog>
  );
}
