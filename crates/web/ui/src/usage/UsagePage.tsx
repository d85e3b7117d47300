// What each tenant and application sent and stores, and what that costs at the operator's prices.

import "./usage.css";
import { serverUrl } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { DailyUsage, Usage, UsageRow } from "../api/types";
import { useData } from "../api/useData";
import { Choice } from "../components/Choice";
import { Empty, Loaded, Warnings } from "../components/Status";
import { formatDuration } from "../format/time";
import { currentUrl, pageUrl, setParams, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { ApplicationUsage } from "./ApplicationUsage";
import { MonthSummary } from "./MonthSummary";
import { PriceNote } from "./PriceNote";
import { firstNeededDay } from "./projection";
import { SponsorLinks } from "./SponsorLinks";
import { addDays, groupRows, listDays, monthOf, rankParts, utcToday } from "./totals";
import { chooseMeasure, UsageChart } from "./UsageChart";
import { UsageTable } from "./UsageTable";

const PERIOD_TITLES = { recent: "30 days", current: "This month", previous: "Last month" };
const RETENTION_COLUMN = { title: "Retention of logs, metrics, traces", render: describeRetention };

interface LoadedUsage extends Usage {
  days: string[];
  /** The rows that the projection needs. */
  recentRows: UsageRow[];
  today: string;
}

export function UsagePage() {
  const params = useParams();
  const today = utcToday();
  const [firstOfMonth] = monthOf(today);
  const periods = {
    recent: [addDays(today, -29), today],
    current: [firstOfMonth, today],
    previous: monthOf(addDays(firstOfMonth, -1)),
  };
  const from = params.get("first") ?? periods.recent[0];
  const to = params.get("last") ?? today;
  const only = params.get("only");
  const state = useData((signal) => loadUsage(from, to, today, signal), [from, to]);

  return (
    <>
      <div class="row">
        <h1>Use and cost</h1>
        <a href={pageUrl("reports")}>Reports</a>
        <a href={pageUrl("figures", only ? { tenant: only } : {})}>What was served</a>
        <span class="grow" />
        <Choice
          label="Period"
          options={PERIOD_TITLES}
          value={Object.entries(periods).find(([, [first, last]]) => first === from && last === to)?.[0] ?? ""}
          onChange={(name) => setParams({ first: periods[name][0], last: periods[name][1] })}
        />
        <div class="row">
          <DayInput label="First day" name="first" value={from} />–<DayInput label="Last day" name="last" value={to} />
        </div>
        <a
          class="button"
          href={serverUrl(`${OURO_API}/usage`, { from, to, format: "csv", ...(only && { tenant: only }) })}
          download
        >
          Download CSV
        </a>
        <SponsorLinks />
      </div>
      <Loaded state={state}>{(usage) => <Report {...usage} />}</Loaded>
    </>
  );
}

async function loadUsage(from: string, to: string, today: string, signal: AbortSignal): Promise<LoadedUsage> {
  const load = (params: { from: string; to: string }) => getOuro("usage", { params, tenant: null, signal });
  const needed = { from: firstNeededDay(today), to: today };
  const isCovered = from <= needed.from && to >= today;
  const [usage, recent] = await Promise.all([load({ from, to }), isCovered ? null : load(needed)]);
  return { ...usage, days: listDays(from, to), recentRows: (recent ?? usage).rows, today };
}

function DayInput({ label, name, value }: { label: string; name: string; value: string }) {
  return (
    <input
      type="date"
      required
      min="2000-01-01"
      aria-label={label}
      value={value}
      onChange={({ currentTarget: input }) => input.validity.valid && setParams({ [name]: input.value })}
    />
  );
}

function Report({ rows, recentRows, prices, hosting_prices, warnings, days, today }: LoadedUsage) {
  const params = useParams();
  const session = useSession();
  const only = params.get("only");
  const isShown = ({ tenant }: UsageRow) => !only || tenant === only;
  const shown = rows.filter(isShown);
  const measure = chooseMeasure(prices, params.get("measure"));
  const tenants = groupRows(shown, ({ tenant }) => tenant);
  const view = { parts: rankParts(tenants, measure), prices, measure };
  const isSingle = tenants.length === 1;
  const divided = isSingle ? tenants[0] : tenants.find(({ name }) => name === session.tenant);
  const tenantTable = <UsageTable {...view} by="tenant" renderName={tenantLink} extra={RETENTION_COLUMN} />;

  return (
    <>
      {only && (
        <p class="notice">
          Only the tenant {only}. <a href={currentUrl({ only: null })}>Show all</a>
        </p>
      )}
      <Warnings warnings={warnings} />
      {shown.length === 0 ? (
        <Empty title="Nothing was stored on these days">
          Data counts on the day when it arrives, whatever its timestamps.
        </Empty>
      ) : (
        <>
          <MonthSummary rows={recentRows.filter(isShown)} prices={prices} today={today} />
          {!isSingle && <UsageChart {...view} days={days} onMeasure={(name) => setParams({ measure: name })} />}
          {!isSingle && tenantTable}
          {divided && (
            <ApplicationUsage key={divided.name} {...view} tenant={divided.name} days={days} hasChart={isSingle} />
          )}
          {isSingle && tenantTable}
          <UsageTable {...view} by="day" parts={groupRows(shown, ({ day }) => day).toReversed()} />
          <PriceNote prices={prices} hostingPrices={hosting_prices} />
        </>
      )}
    </>
  );
}

const tenantLink = (name: string) => <a href={currentUrl({ only: name })}>{name}</a>;

function describeRetention(rows: DailyUsage[]): string {
  const { log_retention_seconds, metric_retention_seconds, trace_retention_seconds = null } = rows[0] as UsageRow;
  return [log_retention_seconds, metric_retention_seconds, trace_retention_seconds]
    .map((seconds) => (seconds === null ? "unlimited" : formatDuration(seconds)))
    .join(", ");
}
