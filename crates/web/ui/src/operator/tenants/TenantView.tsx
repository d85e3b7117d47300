// All tenants with their use and limits. Those at a limit come first.

import type { WrittenLimits } from "../../api/types";
import { useData } from "../../api/useData";
import { FilterInput, useFilter } from "../../components/FilterInput";
import { Loaded, Warnings } from "../../components/Status";
import { formatBytes, formatCount, formatNumber, plural } from "../../format/number";
import { currentUrl, setParams, useParams } from "../../shell/router";
import { usePolling } from "../../shell/usePolling";
import { LongTable } from "../LongTable";
import { loadTenants, type Tenant } from "./api";
import { templateOf } from "./limits";
import { findPressures, type Pressure, rankOf } from "./pressure";
import { PressureBadge, TenantDialog } from "./TenantDialog";

const REFRESH_SECONDS = 30;

interface RankedTenant extends Tenant {
  pressures: Pressure[];
  template?: string;
}

const storedBytes = ({ today }: Tenant) =>
  today ? today.stored_log_bytes + today.stored_metric_bytes + (today.signals?.traces?.stored_bytes ?? 0) : 0;

export function TenantView() {
  const state = useData(loadTenants, []);
  usePolling(state.reload, REFRESH_SECONDS);
  return <Loaded state={state}>{(loaded) => <TenantList {...loaded} />}</Loaded>;
}

function TenantList({ tenants, limits, warnings }: { tenants: Tenant[]; limits: WrittenLimits; warnings: string[] }) {
  const matches = useFilter();
  const openName = useParams().get("open");
  const now = Date.now() / 1000;
  const ranked = tenants
    .map((tenant) => ({ ...tenant, pressures: findPressures(tenant, now), template: templateOf(limits, tenant.name) }))
    .toSorted((a, b) => rankOf(a.pressures) - rankOf(b.pressures) || storedBytes(b) - storedBytes(a));
  const textOf = ({ name, template, pressures }: RankedTenant) =>
    [name, template, ...pressures.map(({ label }) => label)].join(" ");
  const count = (urgency: string) => ranked.filter(({ pressures }) => pressures[0]?.urgency === urgency).length;
  const open = ranked.find(({ name }) => name === openName);

  return (
    <>
      <div class="row">
        <FilterInput label="Name, template or limit" />
        <p role="status">
          {plural(tenants.length, "tenant")}: {count("at")} at a limit, {count("near")} near one
        </p>
      </div>
      <Warnings warnings={warnings} />
      <LongTable label="Tenants" rows={ranked.filter((tenant) => matches(textOf(tenant)))} head={<TenantHead />}>
        {(tenant) => <TenantRow key={tenant.name} {...tenant} />}
      </LongTable>
      <p class="muted small">
        Refusals are those of the last six hours. Today is in UTC, and counts what has reached the object store.{" "}
        {tenants.every(({ peakRate }) => peakRate === undefined) &&
          "Rates come from Ouro's own metrics in the tenant ouro, which has none of pushes yet; a cluster needs observe.push_url."}
      </p>
      {open && <TenantDialog {...open} limits={limits} onClose={() => setParams({ open: null })} />}
    </>
  );
}

function TenantHead() {
  return (
    <>
      <th>Tenant</th>
      <th>Limits</th>
      <th class="number">Peak rate, last hour</th>
      <th class="number">Series today</th>
      <th class="number">Logs today</th>
      <th class="number">Samples today</th>
      <th class="number">Stored</th>
      <th>Template</th>
    </>
  );
}

function TenantRow(tenant: RankedTenant) {
  const { name, pressures, today, template } = tenant;
  return (
    <tr>
      <td class="operator-name truncate">
        <a href={currentUrl({ open: name })}>{name}</a>
      </td>
      <td>
        <div class="operator-badges">
          {pressures.map((pressure) => (
            <PressureBadge {...pressure} />
          ))}
        </div>
      </td>
      <UseCell
        used={tenant.peakRate}
        allowed={tenant.ingestion_rate}
        format={(rate) => `${formatBytes(Math.ceil(rate))}/s`}
      />
      <UseCell used={today?.series} allowed={tenant.max_series} format={formatCount} />
      <td class="number">{today ? formatBytes(today.log_bytes) : "–"}</td>
      <td class="number">{today ? formatNumber(today.samples) : "–"}</td>
      <td class="number">{today ? formatBytes(storedBytes(tenant)) : "–"}</td>
      <td>{template}</td>
    </tr>
  );
}

function UseCell({
  used,
  allowed,
  format,
}: {
  used?: number;
  allowed: number | null;
  format: (value: number) => string;
}) {
  return (
    <td class="number">
      {used === undefined ? "–" : format(used)}
      {allowed !== null && <span class="muted"> of {format(allowed)}</span>}
    </td>
  );
}
