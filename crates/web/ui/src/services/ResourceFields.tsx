// Chooses the namespaces or the hosts whose processor time and memory a service uses.

import { useState } from "preact/hooks";
import type { ResourceCandidate, ResourceChoice } from "../api/types";
import { Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";
import { useCandidates } from "./api";
import { DayHeader, RESOURCE_TITLES, ResourceCells } from "./DayColumns";
import { describeResources, includesSource, listResourceNames, toggleResource } from "./sources";
import { TenantSelect, useSourceTenant } from "./TenantSelect";

interface ResourceFieldsProps {
  choice?: ResourceChoice;
  onChange: (choice?: ResourceChoice) => void;
}

export function ResourceFields({ choice, startsOpen, onChange }: ResourceFieldsProps & { startsOpen: boolean }) {
  const { tenant } = useSession();
  const [isChoosing, setIsChoosing] = useState(startsOpen);
  return (
    <section class="stack" aria-label="Hosting">
      <div class="row">
        <div class="services-introduction">
          <h3>Hosting</h3>
          <p>{choice ? describeResources(choice, tenant) : "No core hours or memory hours are counted."}</p>
        </div>
        <button type="button" aria-expanded={isChoosing} onClick={() => setIsChoosing(!isChoosing)}>
          Choose namespaces or hosts
        </button>
        {choice && (
          <button type="button" onClick={() => onChange(undefined)}>
            Count none
          </button>
        )}
      </div>
      {isChoosing && <ResourcePicker choice={choice} onChange={onChange} />}
    </section>
  );
}

function ResourcePicker({ choice, onChange }: ResourceFieldsProps) {
  const [tenant, setTenant] = useSourceTenant(choice);
  const [search, setSearch] = useState("");
  // A name without recent metrics keeps its row when it is unchecked.
  const [firstChoice] = useState(choice);

  return (
    <>
      <div class="row services-filters">
        <TenantSelect label="Pods and hosts in the tenant" value={tenant} onChange={setTenant} />
        <input
          type="search"
          aria-label="Find a namespace or host"
          placeholder="Find a name"
          onInput={(event) => setSearch(event.currentTarget.value.trim().toLowerCase())}
          onKeyDown={(event) => event.key === "Enter" && event.preventDefault()}
        />
      </div>
      <Loaded state={useCandidates(tenant)}>
        {({ resources = [] }) => {
          const rows = listRows(resources, firstChoice?.tenant === tenant ? firstChoice : undefined);
          if (rows.length === 0) return <NoResources tenant={tenant} />;
          const found = rows.filter((row) => listResourceNames(row.choice)[0].toLowerCase().includes(search));
          return <ResourceTable rows={found} choice={choice} onChange={onChange} />;
        }}
      </Loaded>
    </>
  );
}

interface ResourceRow {
  /** It has one name. */
  choice: ResourceChoice;
  measured?: ResourceCandidate;
}

/** Lists the chosen names that have no metrics, and then all that have. */
function listRows(candidates: ResourceCandidate[], chosen?: ResourceChoice): ResourceRow[] {
  const rows = candidates.map((measured) => ({ choice: measured.choice, measured }));
  if (!chosen) return rows;

  const { tenant, namespaces = [], hosts = [] } = chosen;
  const singles = [
    ...namespaces.map((name) => ({ tenant, namespaces: [name] })),
    ...hosts.map((name) => ({ tenant, hosts: [name] })),
  ];
  const silent = singles.filter((single) => !rows.some(({ choice }) => includesSource(choice, single)));
  return [...silent.map((choice) => ({ choice })), ...rows];
}

function NoResources({ tenant }: { tenant: string }) {
  return (
    <Empty title={`The tenant ${tenant} has measured no pods or hosts since yesterday`}>
      Ouro reads the metrics of cAdvisor and of the node exporter. They are often in the tenant of the cluster's
      operator.
    </Empty>
  );
}

function ResourceTable({ rows, choice, onChange }: ResourceFieldsProps & { rows: ResourceRow[] }) {
  return (
    <>
      <section class="card scroll services-table services-resources" aria-label="Namespaces and hosts" tabIndex={0}>
        <table>
          <DayHeader titles={["Source"]} figures={RESOURCE_TITLES} />
          <tbody>
            {rows.map((row) => {
              const text = describeResources(row.choice, row.choice.tenant);
              return (
                <tr key={text}>
                  <td class="services-source">
                    <label>
                      <input
                        type="checkbox"
                        checked={includesSource(choice, row.choice)}
                        onChange={() => onChange(toggleResource(choice, row.choice))}
                      />{" "}
                      {text}
                    </label>
                  </td>
                  <ResourceCells days={row.measured} />
                </tr>
              );
            })}
          </tbody>
        </table>
      </section>
      <p class="muted small">
        A service has namespaces or hosts, but not both, because a host's use includes its pods.
      </p>
    </>
  );
}
