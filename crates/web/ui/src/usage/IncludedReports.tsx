// The closed reports of other installations that a report includes.

import type { ReportDefinition } from "../api/types";

export type IncludedReport = Required<ReportDefinition>["included_reports"][number];

const MAX_INCLUDED_REPORTS = 10;

interface IncludedReportsProps {
  reports: IncludedReport[];
  onChange: (reports: IncludedReport[]) => void;
}

export function IncludedReports({ reports, onChange }: IncludedReportsProps) {
  return (
    <>
      {reports.map((report, index) => (
        <div key={index} class="row report-included" role="group" aria-label={`Included report ${index + 1}`}>
          <label class="field">
            Installation
            <input
              required
              value={report.installation}
              onInput={(event) => onChange(reports.with(index, { ...report, installation: event.currentTarget.value }))}
            />
          </label>
          <label class="field report-name">
            Link of its report
            <input
              required
              autocomplete="off"
              value={report.link}
              onInput={(event) => onChange(reports.with(index, { ...report, link: event.currentTarget.value }))}
            />
          </label>
          <button type="button" onClick={() => onChange(reports.toSpliced(index, 1))}>
            Remove
          </button>
        </div>
      ))}
      {reports.length > 0 && (
        <p class="muted">
          The operator names installations in <code>web.installations</code>. Their reports must be closed, and cover
          the same period. The links are not saved.
        </p>
      )}
      <div>
        <button
          type="button"
          disabled={reports.length >= MAX_INCLUDED_REPORTS}
          onClick={() => onChange([...reports, { installation: "", link: "" }])}
        >
          + Report of another installation
        </button>
      </div>
    </>
  );
}
