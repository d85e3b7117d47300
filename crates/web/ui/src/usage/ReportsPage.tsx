// Reports: those that are closed, and the form for a new one.

import "./reports.css";
import { request, serverUrl } from "../api/http";
import { getOuro, OURO_API } from "../api/ouro";
import type { ClosedReport } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { CopyButton } from "../components/CopyButton";
import { ExternalLink } from "../components/ExternalLink";
import { Empty, Loaded } from "../components/Status";
import { DialogButton } from "../dashboards/DialogButton";
import { plural } from "../format/number";
import { formatDateTime } from "../format/time";
import { currentUrl, pageUrl, setParams, useParams } from "../shell/router";
import { ReportEditor } from "./ReportEditor";
import { periodTitle, periodUnit } from "./reportPeriod";

interface ReportProps {
  report: ClosedReport;
  onChange: () => void;
}

export function ReportsPage() {
  const params = useParams();
  const before = params.get("before");
  // "new", or the id of the report whose choices the form starts with.
  const draft = params.get("draft");
  const state = useData((signal) => getOuro("reports", { params: { before }, tenant: null, signal }), [before]);

  function showClosed() {
    state.reload();
    setParams({ draft: null, before: null });
  }

  return (
    <>
      <div class="row">
        <h1>{draft ? "New report" : "Reports"}</h1>
        <span class="grow" />
        <a class="button" href={draft ? pageUrl("reports") : pageUrl("usage")}>
          {draft ? "All reports" : "Daily use"}
        </a>
        {!draft && (
          <button type="button" class="primary" onClick={() => setParams({ draft: "new" })}>
            New report
          </button>
        )}
      </div>
      <Loaded state={state}>
        {({ reports, next }) =>
          draft ? (
            <ReportEditor
              key={draft}
              earlier={reports.find(({ id }) => id === draft)?.definition}
              onClosed={showClosed}
            />
          ) : (
            <>
              {reports.map((report) => (
                <ReportCard key={report.id} report={report} onChange={state.reload} />
              ))}
              {reports.length === 0 && (
                <Empty title="No closed reports">
                  A report shows a sponsor what your projects served in a month, a quarter or a year, their
                  availability, and what their hosting is worth.
                </Empty>
              )}
              {next && <a href={currentUrl({ before: next })}>Older reports</a>}
            </>
          )
        }
      </Loaded>
    </>
  );
}

function ReportCard({ report, onChange }: ReportProps) {
  const { title, month, projects } = report.definition;
  const name = `${periodTitle(month)}: ${title}`;
  const path = `${OURO_API}/reports/${report.id}`;
  return (
    <section class="card stack" aria-label={name}>
      <div class="row">
        <div class="report-name">
          <h2>
            <ExternalLink href={serverUrl(path)}>{name}</ExternalLink>
          </h2>
          <span class="muted small">
            {plural(projects.length, "project")}, closed {formatDateTime(report.closed)}
          </span>
        </div>
        <a class="button" href={serverUrl(path, { format: "csv" })} download>
          Download CSV
        </a>
        <a class="button" href={currentUrl({ draft: report.id })}>
          Next {periodUnit(month)}
        </a>
        <DialogButton label="Delete" title={`Delete “${name}”?`}>
          {() => (
            <ActionForm
              label="Delete"
              action={() => request(path, { method: "DELETE", tenant: null })}
              onDone={onChange}
            >
              <p>Its link stops working. A new report for this {periodUnit(month)} may have other figures.</p>
            </ActionForm>
          )}
        </DialogButton>
      </div>
      <ReportLink report={report} onChange={onChange} />
    </section>
  );
}

function ReportLink({ report, onChange }: ReportProps) {
  const send = (method: "PUT" | "DELETE") => request(`${OURO_API}/reports/${report.id}/link`, { method, tenant: null });
  if (!report.secret) {
    return (
      <ActionForm class="row" label="Create link" action={() => send("PUT")} onDone={onChange}>
        <span class="grow muted">Not shared. A link needs no account, and works until you withdraw it.</span>
      </ActionForm>
    );
  }

  const url = serverUrl(`reports/${report.secret}`);
  return (
    <div class="row">
      <input class="grow mono" aria-label="Public link" readOnly value={url} />
      <CopyButton text={url} />
      <DialogButton label="Withdraw link" title="Withdraw the link?">
        {() => (
          <ActionForm label="Withdraw" action={() => send("DELETE")} onDone={onChange}>
            <p>This address stops working for everyone. The report stays, and can get a new link.</p>
          </ActionForm>
        )}
      </DialogButton>
    </div>
  );
}
