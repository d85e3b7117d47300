// What the services and applications of a tenant served, and how available they were.

import "./figures.css";
import { request } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { ErrorBudget, ServiceResources, TenantFigures } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { Choice } from "../components/Choice";
import { Empty, ErrorNotice, Loaded, Warnings } from "../components/Status";
import { formatPercent } from "../format/number";
import { formatAgo, formatInterval } from "../format/time";
import { saveFile } from "../logs/saveFile";
import { FileBadge } from "../projects/FileBadge";
import { currentUrl, pageUrl, setParams, useParams } from "../shell/router";
import { addDays, utcToday } from "../usage/totals";
import { ApplicationDays } from "./ApplicationDays";
import { FigureTable } from "./FigureTable";
import { BudgetBadge, ObjectiveCard } from "./ObjectiveCard";
import { describeOddHours, isPartlyMeasured } from "./wording";

const PERIOD_TITLES = { 30: "30 days", 90: "90 days", 365: "A year" };
const INCOMPLETE_CAUSES: Record<string, string> = {
  expired: "lines may have expired before they were counted",
  unreadable: "some stored data could not be read",
  series_limit: "there were too many services",
  delete_cancelled: "a deletion was cancelled after it had begun",
  too_costly: "counting exceeded a limit",
  not_subtracted: "deleted lines still count",
  lagging: "some rows are not counted yet",
  failing: "counting fails",
};

export function FiguresPage() {
  const params = useParams();
  const application = params.get("application") || null;
  const days = Object.keys(PERIOD_TITLES).find((own) => own === params.get("days")) ?? "30";
  const to = utcToday();
  const selection = { from: addDays(to, 1 - Number(days)), to, application };

  async function download() {
    const response = await request(`${OURO_API}/figures`, { params: { ...selection, step: "day", format: "csv" } });
    saveFile(`figures-${selection.from}-${to}.csv`, [await response.blob()]);
  }

  return (
    <>
      <ActionForm class="row figures-heading" label="Download CSV" action={download}>
        <h1>
          {application ? <a href={currentUrl({ application: null })}>Figures</a> : "Figures"}
          {application && ` / ${application}`}
        </h1>
        <a class="button" href={pageUrl("services")}>
          Services
        </a>
        <Choice<string>
          label="Period"
          options={PERIOD_TITLES}
          value={days}
          onChange={(own) => setParams({ days: own })}
        />
      </ActionForm>
      <SelectedFigures key={application} {...selection} />
    </>
  );
}

function SelectedFigures({ from, to, application }: { from: string; to: string; application: string | null }) {
  const params = { from, to, application, step: application ? "day" : "whole" };
  const report = useData((signal) => getOuro("figures", { params, signal }), [from, to]);
  const budgets = useData(async (signal) => (await getOuro("objectives/budgets", { signal })).budgets, []);
  const budget = budgets.data?.find((own) => own.application === application);

  return (
    <Loaded state={report}>
      {({ availability_explanation, tenants: [figures], resources = [] }) => (
        <>
          <Warnings warnings={listWarnings(figures, resources)} />
          {budgets.error && <ErrorNotice error={budgets.error} onRetry={budgets.reload} />}
          {application ? (
            <ApplicationDays
              figures={figures}
              resources={resources[0]}
              objective={budget?.objective}
              explanation={availability_explanation}
            >
              {budgets.data && <ObjectiveCard application={application} budget={budget} onChange={budgets.reload} />}
            </ApplicationDays>
          ) : (
            <ApplicationTable figures={figures} resources={resources} budgets={budgets.data ?? []} />
          )}
          <p class="muted small">
            {!application && availability_explanation} Days are in UTC.{" "}
            {figures.counted_until !== null && `Counted until ${formatAgo(figures.counted_until)}.`}
          </p>
        </>
      )}
    </Loaded>
  );
}

function listWarnings({ incomplete, applications }: TenantFigures, resources: ServiceResources[]): string[] {
  const warnings = incomplete.map(
    (time) => `${formatInterval(time)} is incomplete: ${INCOMPLETE_CAUSES[time.cause] ?? "some lines are left out"}.`,
  );
  for (const { name, total } of applications) {
    warnings.push(...describeOddHours({ ...total, former_hours: 0 }).map((note) => `${name}: ${note}`));
  }
  for (const { service, total } of resources) {
    if (!isPartlyMeasured(total)) continue;
    warnings.push(`${service}: Its core hours and memory hours cover ${formatPercent(total.coverage)} of this time.`);
  }
  // After an upgrade all applications have such hours, so they share one sentence.
  const former_hours = applications.reduce((most, { total }) => Math.max(most, total.former_hours ?? 0), 0);
  return [...warnings, ...describeOddHours({ former_hours })];
}

interface ApplicationTableProps {
  figures: TenantFigures;
  resources: ServiceResources[];
  budgets: ErrorBudget[];
}

function ApplicationTable({ figures, resources, budgets }: ApplicationTableProps) {
  const used = new Map(resources.map(({ service, total }) => [service, total]));
  const services = new Set(figures.applications.filter(({ is_service }) => is_service).map(({ name }) => name));
  const proxies = new Map(figures.applications.map(({ name, proxy }) => [name, proxy]));
  const sorted = figures.applications.toSorted(
    (a, b) => Number(services.has(b.name)) - Number(services.has(a.name)) || b.total.requests - a.total.requests,
  );
  const totals = new Map(sorted.map(({ name, total }) => [name, total]));
  // The objective of a retired application must stay within reach.
  const names = new Set([...totals.keys(), ...used.keys(), ...budgets.map(({ application }) => application)]);
  if (names.size === 0) {
    return (
      <Empty title="No figures for these days">
        Ouro counts for each <code>service_name</code>, unless <code>web.usage_by_application</code> is off.
      </Empty>
    );
  }

  const rows = [...names].map((name) => {
    const budget = budgets.find(({ application }) => application === name);
    return {
      heading: (
        <>
          <a href={currentUrl({ application: name })}>{name}</a>{" "}
          {(services.has(name) || used.has(name)) && <span class="badge accent">declared</span>}
          {proxies.get(name) && <span class="muted small">behind {proxies.get(name)}</span>}
        </>
      ),
      figures: totals.get(name),
      resources: used.get(name),
      note: budget && (
        <>
          {budget.objective.percent}% <BudgetBadge {...budget} /> <FileBadge kind="objectives" id={name} />
        </>
      ),
    };
  });
  return (
    <>
      <FigureTable by="Service" noteTitle="Objective" rows={rows} />
      {figures.applications.some(({ is_service, proxy }) => is_service || proxy) && (
        <p class="muted small">A service has the requests of its proxy or its source, so these rows do not add up.</p>
      )}
    </>
  );
}
