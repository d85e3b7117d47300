// "Why is my log not here?": what the server refused of the tenant's pushes.

import { getOuro } from "../api/ouro";
import { useData } from "../api/useData";
import { plural } from "../format/number";
import { formatAgo } from "../format/time";
import { useSession } from "../shell/session";
import { useTimeRange } from "../shell/timeRange";
import { pushTenant } from "./recipes";

export function Refusals() {
  const session = useSession();
  // A newcomer whose first push fails is still looking at Ouro's own tenant.
  const tenant = session.is_admin ? pushTenant(session.tenant) : session.tenant;
  const { data } = useData((signal) => getOuro("refused", { tenant, signal }), [useTimeRange()]);
  if (!data?.refused.length) return null;

  return (
    <details class="notice warning home-refusals">
      <summary>
        Some data of {tenant} was refused, last {formatAgo(data.refused[0].last_seen)}. Why?
      </summary>
      {data.refused.map(({ reason, pushes, rows, last_seen, example }) => (
        <div>
          <strong>{reason}</strong>: {rows > 0 && `${plural(rows, "row")} in `}
          {plural(pushes, "push", "pushes")}, last {formatAgo(last_seen)}
          <pre>{example}</pre>
        </div>
      ))}
      {data.warnings.map((warning) => (
        <div key={warning}>{warning}</div>
      ))}
    </details>
  );
}
