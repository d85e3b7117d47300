// The declared services, with their state, their last two days and their problems.

import type { ListedService } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { DialogButton } from "../dashboards/DialogButton";
import { UNKNOWN } from "../figures/wording";
import { FileBadge } from "../projects/FileBadge";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { changeServices } from "./api";
import { DayCells, DayHeader, RESOURCE_TITLES, ResourceCells } from "./DayColumns";
import type { ServiceDraft } from "./ServiceEditor";
import { DeletionNotice } from "./ServiceUses";
import { describeProbe, describeRequests, describeResources } from "./sources";

const STATE_TONES = { operational: "ok", idle: "", degraded: "warning", outage: "error" };

interface ServiceActions {
  onEdit: (draft: ServiceDraft) => void;
  onDeleted: () => void;
}

export function ServiceTable({ services, ...actions }: ServiceActions & { services: ListedService[] }) {
  const showsResources = services.some(({ declaration }) => declaration.resources);
  const countsRequests = services.some(({ declaration }) => declaration.requests || declaration.probe);
  return (
    <>
      <section class="card scroll services-table" aria-label="Declared services" tabIndex={0}>
        <table>
          <DayHeader titles={["Service", "Public health"]} figures={listFigureTitles(showsResources)} hasButtons />
          {services.map((service) => (
            <ServiceRows key={service.name} service={service} showsResources={showsResources} {...actions} />
          ))}
        </table>
      </section>
      <p class="muted small">
        {countsRequests && "A report counts this tenant's requests by these services alone. "}
        Days are in UTC. Cores and memory can be 45 minutes behind.
      </p>
    </>
  );
}

function listFigureTitles(showsResources: boolean): string[] {
  return ["Requests", "Failed", "Availability", ...(showsResources ? RESOURCE_TITLES : [])];
}

interface ServiceRowsProps extends ServiceActions {
  service: ListedService;
  showsResources: boolean;
}

function ServiceRows({ service, showsResources, onEdit, onDeleted }: ServiceRowsProps) {
  const { tenant, canManage } = useSession();
  const { name, declaration, state, problems } = service;
  return (
    <tbody>
      <tr>
        <th scope="rowgroup" rowSpan={2}>
          <a href={pageUrl("figures", { application: name })}>{name}</a> <FileBadge kind="services" id={name} />
        </th>
        <td>
          <span class={`badge ${state ? STATE_TONES[state] : ""}`}>{state ?? UNKNOWN}</span>
        </td>
        <DayCells column="Requests" days={service} />
        <DayCells column="Failed" days={service} />
        <DayCells column="Availability" days={service} />
        {showsResources && <ResourceCells days={service.resources} />}
        <td class="services-actions">
          {canManage && (
            <>
              <button
                type="button"
                aria-label={`Change ${name}`}
                onClick={() => onEdit({ name, savedName: name, declaration })}
              >
                Change
              </button>{" "}
              <DialogButton label="Delete" aria-label={`Delete ${name}`} title={`Delete the service ${name}?`}>
                {() => (
                  <ActionForm label="Delete" action={() => changeServices(tenant, { [name]: null })} onDone={onDeleted}>
                    {declaration.requests || declaration.probe ? (
                      <DeletionNotice service={service} />
                    ) : (
                      <p>Its namespaces or hosts keep their history.</p>
                    )}
                  </ActionForm>
                )}
              </DialogButton>
            </>
          )}
        </td>
      </tr>
      <tr>
        <td class="services-source services-details" colSpan={2 + 2 * listFigureTitles(showsResources).length}>
          {declaration.requests && <p class="muted">{describeRequests(declaration.requests, tenant)}</p>}
          {declaration.probe && <p class="muted">{describeProbe(declaration.probe, tenant)}</p>}
          {declaration.resources && <p class="muted">{describeResources(declaration.resources, tenant)}</p>}
          {problems.map((problem) => (
            <p class="services-problem">{problem}</p>
          ))}
        </td>
      </tr>
    </tbody>
  );
}
