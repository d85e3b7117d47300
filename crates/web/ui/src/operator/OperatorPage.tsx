// The administrator's views of the whole installation.

import "./operator.css";
import { Choice } from "../components/Choice";
import { Empty } from "../components/Status";
import { setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { ClusterView } from "./cluster/ClusterView";
import { GroupView } from "./groups/GroupView";
import { QueryView } from "./queries/QueryView";
import { TenantView } from "./tenants/TenantView";

const TITLES = { tenants: "Tenants", groups: "Groups", queries: "Queries", cluster: "Cluster" };
const VIEWS = { tenants: TenantView, groups: GroupView, queries: QueryView, cluster: ClusterView };

export function OperatorPage() {
  const requested = useParams().get("view");
  const name = requested === "groups" || requested === "queries" || requested === "cluster" ? requested : "tenants";
  const View = VIEWS[name];
  if (!useSession().is_admin) return <Empty title="This page is for administrators" />;

  return (
    <>
      <div class="row">
        <h1>Operator</h1>
        <Choice
          label="View"
          options={TITLES}
          value={name}
          onChange={(view) => setParams({ view, search: null, open: null })}
        />
      </div>
      <View />
    </>
  );
}
