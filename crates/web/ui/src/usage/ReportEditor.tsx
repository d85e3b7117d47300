// Chooses what a report covers, shows its draft, and closes it.

import { useState } from "preact/hooks";
import { request, requestJson } from "../api/http";
import { OURO_API } from "../api/ouro";
import type { ReportDefinition, ReportDraft } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { PageFrame } from "../components/PageFrame";
import { Warnings } from "../components/Status";
import { DialogButton } from "../dashboards/DialogButton";
import { pageUrl } from "../shell/router";
import { useSession } from "../shell/session";
import { type IncludedReport, IncludedReports } from "./IncludedReports";
import { PairChoices } from "./PairChoices";
import { groupProjects, isInReport, listProjectNames, type ProjectNames } from "./reportForm";
import {
  addPeriods,
  listPeriods,
  periodOfDay,
  periodTitle,
  type PeriodUnit,
  periodUnit,
  UNIT_NAMES,
} from "./reportPeriod";
import { utcToday } from "./totals";

type PreviewedReport = ReportDraft & { definition: ReportDefinition };

const lastEndedPeriod = (unit: PeriodUnit) => addPeriods(periodOfDay(utcToday(), unit), -1);

export function ReportEditor({ earlier, onClosed }: { earlier?: ReportDefinition; onClosed: () => void }) {
  const [period, setPeriod] = useState(earlier ? addPeriods(earlier.month, 1) : lastEndedPeriod("month"));
  const [title, setTitle] = useState(earlier?.title ?? "What your support served");
  const [message, setMessage] = useState(earlier?.message ?? "");
  const [names, setNames] = useState(listProjectNames(earlier?.projects ?? []));
  const [allChoices, setChoices] = useState(earlier?.choices ?? []);
  const [areOthersDifferent, setOthersDifferent] = useState(false);
  const [included, setIncluded] = useState<IncludedReport[]>([]);
  const [draft, setDraft] = useState<PreviewedReport>();

  const choices = allChoices.filter((choice) => isInReport(choice, names));
  const definition: ReportDefinition = { month: period, title: title.trim(), message, projects: groupProjects(names) };
  // During an upgrade, a server of release 0.4.0 refuses these fields.
  if (choices.length > 0) definition.choices = choices;
  if (areOthersDifferent) definition.are_other_pairs_different = true;
  if (included.length > 0) {
    definition.included_reports = included.map(({ installation, link }) => ({
      installation: installation.trim(),
      link,
    }));
  }
  const suspected = draft?.definition.month === period ? (draft.suspected_pairs ?? []) : [];
  const isDraftCurrent = JSON.stringify(draft?.definition) === JSON.stringify(definition);

  async function preview() {
    if (names.size === 0) throw new Error("Choose at least one tenant.");
    const options = { method: "POST", body: definition, tenant: null } as const;
    setDraft({ ...(await requestJson<ReportDraft>(`${OURO_API}/reports/draft`, options)), definition });
  }

  return (
    <>
      <ActionForm class="card stack" label="Preview" action={preview}>
        <div class="row">
          <PeriodChoice period={period} onChange={setPeriod} />
          <label class="field report-name">
            Title
            <input required maxLength={200} value={title} onInput={(event) => setTitle(event.currentTarget.value)} />
          </label>
        </div>
        <label class="field">
          A word to the sponsor
          <textarea
            class="report-message"
            rows={2}
            maxLength={1000}
            value={message}
            onInput={(event) => setMessage(event.currentTarget.value)}
          />
        </label>
        <ProjectChoice names={names} onChange={setNames} />
        <IncludedReports reports={included} onChange={setIncluded} />
        <PairChoices
          suspected={suspected.filter((pair) => isInReport(pair, names))}
          choices={choices}
          onChange={setChoices}
          areOthersDifferent={areOthersDifferent}
          onOthersChange={setOthersDifferent}
        />
      </ActionForm>
      {draft && isDraftCurrent && <DraftView draft={draft} onClosed={onClosed} />}
    </>
  );
}

function PeriodChoice({ period, onChange }: { period: string; onChange: (period: string) => void }) {
  const unit = periodUnit(period);
  const periods = new Set(listPeriods(utcToday(), unit)).add(period);
  return (
    <>
      <label class="field">
        Period
        <select value={unit} onChange={(event) => onChange(lastEndedPeriod(event.currentTarget.value as PeriodUnit))}>
          {Object.entries(UNIT_NAMES).map(([value, name]) => (
            <option value={value}>{name}</option>
          ))}
        </select>
      </label>
      <label class="field">
        {UNIT_NAMES[unit]} (UTC)
        <select value={period} onChange={(event) => onChange(event.currentTarget.value)}>
          {[...periods].map((one) => (
            <option key={one} value={one}>
              {periodTitle(one)}
            </option>
          ))}
        </select>
      </label>
    </>
  );
}

function ProjectChoice({ names, onChange }: { names: ProjectNames; onChange: (names: ProjectNames) => void }) {
  const [search, setSearch] = useState("");
  const tenants = new Set([...useSession().tenants.map(({ name }) => name), ...names.keys()]);
  const matching = [...tenants].filter((name) => name.toLowerCase().includes(search.trim().toLowerCase()));
  const chooseAll = () => onChange(new Map([...matching.map((tenant) => [tenant, tenant] as const), ...names]));

  function toggle(tenant: string) {
    const changed = new Map(names);
    if (names.has(tenant)) changed.delete(tenant);
    else changed.set(tenant, tenant);
    onChange(changed);
  }

  return (
    <>
      <div class="row">
        <span class="report-name muted">
          Choose tenants, and give each a public name. Those with the same name are one project.
        </span>
        <span>
          {names.size} of {tenants.size} chosen
        </span>
        <input
          type="search"
          aria-label="Find a tenant"
          placeholder="Find a tenant"
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
        <button type="button" onClick={chooseAll}>
          All
        </button>
        <button type="button" onClick={() => onChange(new Map())}>
          None
        </button>
      </div>
      <div class="report-tenants scroll" role="group" aria-label="Tenants of the report">
        {matching.map((tenant) => (
          <div key={tenant}>
            <label class="truncate">
              <input type="checkbox" checked={names.has(tenant)} onChange={() => toggle(tenant)} /> {tenant}
            </label>
            {names.has(tenant) && (
              <input
                required
                maxLength={80}
                aria-label={`Public name of ${tenant}`}
                value={names.get(tenant)}
                onInput={(event) => onChange(new Map(names).set(tenant, event.currentTarget.value))}
              />
            )}
          </div>
        ))}
      </div>
    </>
  );
}

function DraftView({ draft, onClosed }: { draft: PreviewedReport; onClosed: () => void }) {
  const { definition, obstacles, doubts = [], html, csv } = draft;
  const managed = useSession().tenants.filter(({ can_manage }) => can_manage);
  const reasons = managed.length > 0 ? obstacles : ["Closing needs the right to manage the tenants."];
  const close = () => request(`${OURO_API}/reports`, { method: "POST", body: definition, tenant: null });

  return (
    <>
      <div class="row">
        <h2 class="grow">Draft</h2>
        <a
          class="button"
          href={`data:text/csv;charset=utf-8,${encodeURIComponent(csv)}`}
          download={`draft-${definition.month}.csv`}
        >
          Download CSV
        </a>
        {reasons.length === 0 && (
          <DialogButton
            class="primary"
            label={`Close the ${periodUnit(definition.month)}`}
            title={`Close ${periodTitle(definition.month)}?`}
          >
            {() => (
              <ActionForm label="Close for good" action={close} onDone={onClosed}>
                <Warnings warnings={doubts} />
                <p>
                  The report keeps the figures, prices and texts of this moment. Nothing changes it afterwards, not even
                  lines that arrive late. It stays private until you create a link.
                </p>
              </ActionForm>
            )}
          </DialogButton>
        )}
      </div>
      {doubts.length > 0 && <DoubtList doubts={doubts} definition={definition} />}
      {reasons.length > 0 && <Warnings warnings={["This report cannot be closed yet.", ...reasons]} />}
      <div class="report-draft">
        <PageFrame title="Draft of the report" html={html} />
      </div>
    </>
  );
}

/** The links open another tab, so that the form keeps its values. */
function DoubtList({ doubts, definition }: { doubts: string[]; definition: ReportDefinition }) {
  return (
    <section class="card stack report-doubts" aria-label="Doubts">
      <h2>These figures may be wrong</h2>
      <ul>
        {doubts.map((doubt) => (
          <li>{doubt}</li>
        ))}
      </ul>
      <p class="row">
        <span class="muted">Choose what counts, and then preview again:</span>
        {definition.projects
          .flatMap(({ tenants }) => tenants)
          .map((tenant) => (
            <a href={pageUrl("services", { tenant })} target="_blank">
              Services of {tenant}
            </a>
          ))}
      </p>
    </section>
  );
}
