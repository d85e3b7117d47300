// The declared services, with their state, their last two days and their problems.

import type { ListedService } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { DialogButton } from "../dashboards/DialogButton";
import { UNKNOWN } from "../figures/wording";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { changeServices } from "./api";
import { FigureCell } from "./FigureCell";
import type { ServiceDraft } from "./ServiceEditor";
import { describeProbe, describeRequests } from "./sources";

const STATE_TONES = { operational: "ok", idle: "", degraded: "warning", outage: "error" };

interface ServiceActions {
  onEdit: (draft: ServiceDraft) => void;
  onDeleted: () => void;
}

export function ServiceTable({ services, ...actions }: ServiceActions & { services: ListedService[] }) {
  return (
    <>
      <section class="card scroll services-table" aria-label="Declared services" tabIndex={0}>
        <table>
          <thead>
            <tr>
              <th>Service</th>
              <th>State</th>
              <th>Source</th>
              <th class="number">Requests yesterday</th>
              <th class="number">Requests today</th>
              <th class="number">Available yesterday</th>
              <th class="number">Available today</th>
              <td />
            </tr>
          </thead>
          <tbody>
            {services.map((service) => (
              <ServiceRow key={service.name} service={service} {...actions} />
            ))}
          </tbody>
        </table>
      </section>
      <p class="muted small">
        A report counts this tenant by these services alone. Days are in UTC. New requests take up to 15 minutes to
        count.
      </p>
    </>
  );
}

function ServiceRow({ service, onEdit, onDeleted }: ServiceActions & { service: ListedService }) {
  const { tenant, canManage } = useSession();
  const { name, declaration, state, yesterday, today, problems } = service;
  return (
    <tr>
      <th scope="row">
        <a href={pageUrl("figures", { application: name })}>{name}</a>
      </th>
      <td>
        <span class={`badge ${state ? STATE_TONES[state] : ""}`}>{state ?? UNKNOWN}</span>
      </td>
      <td class="services-source">
        {declaration.requests && <p>{describeRequests(declaration.requests, tenant)}</p>}
        {declaration.probe && <p class="muted">{describeProbe(declaration.probe, tenant)}</p>}
        {problems.map((problem) => (
          <p class="services-problem">{problem}</p>
        ))}
      </td>
      <FigureCell column="Requests" day={yesterday} />
      <FigureCell column="Requests" day={today} />
      <FigureCell column="Availability" day={yesterday} />
      <FigureCell column="Availability" day={today} />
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
                  <p>
                    Its source keeps its history. Status pages and objectives with this name then show the application
                    of that name, if there is one.
                  </p>
                </ActionForm>
              )}
            </DialogButton>
          </>
        )}
      </td>
    </tr>
  );
}
