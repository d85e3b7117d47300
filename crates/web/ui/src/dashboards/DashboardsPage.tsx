// The list of dashboards, or the one that `id` names.

import "./dashboards.css";
import { useParams } from "../shell/router";
import { DashboardList } from "./DashboardList";
import { DashboardView } from "./DashboardView";

export function DashboardsPage() {
  const params = useParams();
  const id = params.get("id");
  return id ? (
    <DashboardView key={`${id} ${params.get("saved")} ${params.get("owner")}`} id={id} />
  ) : (
    <DashboardList key={params.get("owner")} />
  );
}
