// Chooses the probe of a service.

import type { ProbeChoice } from "../api/types";
import { ErrorNotice } from "../components/Status";
import { useSession } from "../shell/session";
import { useCandidates } from "./api";
import { NameList } from "./NameList";
import { describeProbe } from "./sources";
import { TenantSelect, useSourceTenant } from "./TenantSelect";

export function ProbeFields({ choice, onChange }: { choice?: ProbeChoice; onChange: (choice?: ProbeChoice) => void }) {
  const session = useSession();
  const { canManage } = useSession(choice?.tenant);
  const [tenant, setTenant] = useSourceTenant(choice);
  const { data, error, reload } = useCandidates(tenant);

  const describe = (own: ProbeChoice) => describeProbe(own, session.tenant);
  const offered = new Map(data?.probes.map((probe) => [describe(probe.choice), probe.choice]));
  if (choice) offered.set(describe(choice), choice);

  return (
    <section class="stack" aria-label="Probe">
      <div>
        <h3>Probe</h3>
        <p class="muted">It shows an outage even while nobody visits. A minute in which it fails is lost.</p>
      </div>
      <div class="row">
        <TenantSelect label="Probes in the tenant" value={tenant} onChange={setTenant} />
        <label class="field services-name">
          Watched by
          <select
            value={choice ? describe(choice) : ""}
            onChange={(event) => onChange(offered.get(event.currentTarget.value))}
          >
            <option value="">No probe</option>
            {[...offered.keys()].map((text) => (
              <option value={text}>{text}</option>
            ))}
          </select>
        </label>
      </div>
      {error && <ErrorNotice error={error} onRetry={reload} />}
      {data?.probes.length === 0 && !choice && (
        <p class="muted small">The tenant {tenant} has had no probes since yesterday. The agent can send them.</p>
      )}
      {choice?.targets && canManage && (
        <NameList noun="address" names={choice.targets} onChange={(targets) => onChange({ ...choice, targets })} />
      )}
    </section>
  );
}
