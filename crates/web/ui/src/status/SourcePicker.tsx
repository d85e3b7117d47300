// Offers the applications, hosts and kept counts of each tenant that the visitor manages.

import { useState } from "preact/hooks";
import { getOuro } from "../api/ouro";
import type { StatusPageChoices, StatusPagePanel } from "../api/types";
import { useData } from "../api/useData";
import { Loaded } from "../components/Status";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { MAX_INCLUDED_PAGES, type PageDraft, suggestLookup } from "./draft";
import { SelectField } from "./fields";

interface PickerProps {
  draft: PageDraft;
  onChange: (fields: Partial<PageDraft>) => void;
}

export function SourcePicker(props: PickerProps) {
  const session = useSession();
  const managed = session.tenants.filter(({ can_manage }) => can_manage).map(({ name }) => name);
  const [tenant, setTenant] = useState(session.canManage ? session.tenant : managed[0]);
  if (!tenant) return <p class="notice">Publishing needs the right to manage a tenant.</p>;

  const included = props.draft.included_pages;
  return (
    <section class="card stack">
      <h2>Choose what to show</h2>
      <div class="row">
        <SelectField
          label="From the tenant"
          value={tenant}
          options={Object.fromEntries(managed.map((name) => [name, name]))}
          onChange={setTenant}
        />
      </div>
      <TenantSources key={tenant} tenant={tenant} {...props} />
      <div>
        <button
          type="button"
          disabled={included.length >= MAX_INCLUDED_PAGES}
          onClick={() =>
            props.onChange({ included_pages: [...included, { tenant, installation: "", page: "", name: "" }] })
          }
        >
          + Page of another installation
        </button>
      </div>
    </section>
  );
}

function TenantSources({ tenant, draft, onChange }: PickerProps & { tenant: string }) {
  const state = useData((signal) => getOuro("status-page/choices", { tenant, signal }), [tenant]);
  const { applications, panels, capacity_tenants } = draft;
  const showsCapacity = capacity_tenants.includes(tenant);
  const lookup = draft.lookup ? undefined : suggestLookup(tenant, state.data?.counts ?? {});
  const renamed = new Map(Object.entries(state.data?.renamed ?? {}));
  const indexOf = (name: string) =>
    applications.findIndex(
      (one) => one.tenant === tenant && (renamed.get(one.application) ?? one.application) === name,
    );

  function toggle(application: string) {
    const index = indexOf(application);
    const group = applications.findLast((one) => one.tenant === tenant)?.group ?? "";
    const added = { tenant, application, name: application, group };
    onChange({ applications: index < 0 ? [...applications, added] : applications.toSpliced(index, 1) });
  }

  function toggleCapacity() {
    const others = capacity_tenants.filter((other) => other !== tenant);
    onChange({ capacity_tenants: showsCapacity ? others : [...others, tenant] });
  }

  return (
    <Loaded state={state}>
      {(choices) => (
        <>
          <div class="status-choices">
            {choices.applications.map((name) => (
              <label key={name}>
                <input type="checkbox" checked={indexOf(name) >= 0} onChange={() => toggle(name)} /> {name}
              </label>
            ))}
            {choices.applications.length === 0 && <p class="muted">This tenant has no services.</p>}
          </div>
          {choices.has_hosts && (
            <label>
              <input type="checkbox" checked={showsCapacity} onChange={toggleCapacity} /> Show capacity: the used and
              available cores and memory of this tenant's hosts
            </label>
          )}
          <div class="row">
            {suggestPanels(tenant, choices).map((panel) => (
              <button key={panel.title} type="button" onClick={() => onChange({ panels: [...panels, panel] })}>
                + {panel.title}
              </button>
            ))}
            {lookup && (
              <button type="button" onClick={() => onChange({ lookup })}>
                + Look-up
              </button>
            )}
          </div>
          <p class="muted">
            Panels, such as the top packages, and the look-up show kept counts. To keep some, choose “Keep these counts”
            in{" "}
            <a href={pageUrl("logs", { tenant })} target="_blank" rel="noreferrer">
              Logs
            </a>
            .
          </p>
        </>
      )}
    </Loaded>
  );
}

function suggestPanels(tenant: string, { counts }: StatusPageChoices): StatusPagePanel[] {
  const panels: StatusPagePanel[] = [];
  for (const [metric, { labels, unit }] of Object.entries(counts)) {
    panels.push({ tenant, metric, unit, title: `Daily ${metric}` });
    for (const label of labels) {
      panels.push({ tenant, metric, unit, title: `Top ${metric} by ${label}`, top: { label, days: 7, limit: 10 } });
    }
  }
  return panels;
}
