// One tenant: what was refused and why, who has access, and each limit with its setting.

import type { WrittenLimits } from "../../api/types";
import { Dialog } from "../../components/Dialog";
import { plural } from "../../format/number";
import { currentUrl, pageUrl } from "../../shell/router";
import type { Tenant } from "./api";
import { resolveLimits, type TenantLimit } from "./limits";
import type { Pressure } from "./pressure";

const MAIN_LIMITS = new Set(["ingestion_rate", "max_series", "retention.logs", "retention.metrics"]);
const TONES = { at: "error", near: "warning", hit: "", refused: "" };

interface TenantDialogProps extends Tenant {
  pressures: Pressure[];
  limits: WrittenLimits;
  onClose: () => void;
}

export function PressureBadge({ urgency, label, detail }: Pressure) {
  return (
    <span class={`badge ${TONES[urgency]}`} title={detail}>
      {label}
    </span>
  );
}

export function TenantDialog({ name, groups, tokens, pressures, limits, onClose }: TenantDialogProps) {
  const resolved = resolveLimits(limits, name);
  const all = [...resolved.values()];
  const isMain = ({ key, isDefault }: TenantLimit) => !isDefault || MAIN_LIMITS.has(key);

  return (
    <Dialog title={`Tenant ${name}`} onClose={onClose} isWide>
      <p class="row">
        <a href={pageUrl("", { tenant: name })}>Home</a>
        <a href={pageUrl("usage", { only: name })}>Use and cost</a>
        {groups.length > 0 && (
          <a href={currentUrl({ view: "groups", search: name, open: null })}>{plural(groups.length, "group")}</a>
        )}
        {tokens > 0 && <span class="muted">{plural(tokens, "token")}</span>}
      </p>
      {pressures.map((pressure) => (
        <div class="operator-finding">
          <p>
            <PressureBadge {...pressure} /> {pressure.detail}
          </p>
          {pressure.example && <pre class="code-block">{pressure.example}</pre>}
          {pressure.limit && <Remedy tenant={name} name={pressure.limit} limit={resolved.get(pressure.limit)} />}
        </div>
      ))}
      <LimitTable limits={all.filter(isMain)} />
      <details>
        <summary>The other limits, which are those of all tenants</summary>
        <LimitTable limits={all.filter((limit) => !isMain(limit))} />
      </details>
      <p class="muted small">
        Set a limit under <code>tenants.{name}</code> in the settings file of every process. It applies within seconds.
      </p>
    </Dialog>
  );
}

function Remedy({ tenant, name, limit }: { tenant: string; name: string; limit?: TenantLimit }) {
  const own = `tenants.${tenant}.${name}`;
  return (
    <p>
      To change it, set <code>{own}</code>.{" "}
      {limit && (
        <span class="muted">
          It is {limit.value} now{limit.origin !== own && `, from ${limit.origin}`}.
        </span>
      )}
    </p>
  );
}

function LimitTable({ limits }: { limits: TenantLimit[] }) {
  return (
    <table class="operator-limits">
      <thead>
        <tr>
          <th>Limit</th>
          <th>Value</th>
          <th>From the setting</th>
        </tr>
      </thead>
      <tbody>
        {limits.map(({ key, value, origin, isDefault }) => (
          <tr key={key}>
            <td>{key}</td>
            <td>{value}</td>
            <td class={isDefault ? "mono muted" : "mono"}>{origin}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
