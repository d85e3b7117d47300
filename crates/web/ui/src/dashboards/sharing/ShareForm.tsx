// Creates a public link, after saying what it exposes.

import { useMemo, useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import { OURO_API } from "../../api/ouro";
import type { IssuedLink, PublicDashboard } from "../../api/types";
import { ActionForm, TitleField } from "../../components/ActionForm";
import { Warnings } from "../../components/Status";
import { plural } from "../../format/number";
import { formatDuration } from "../../format/time";
import type { ResolvedDashboard } from "../useResolvedDashboard";
import { textOf } from "../variables/interpolate";
import type { ResolvedVariable } from "../variables/resolve";
import { isVisible } from "../variables/VariableBar";
import { CreatedLink, expiryAfter, LifetimeField } from "./CreatedLink";
import { freezeDashboard, MAX_LINK_QUERIES } from "./freeze";

const LINES_WARNING = "Log lines will be public, future ones too. They can contain personal data and secrets.";

/** Visitors see no variables, so the title names the application or host that was chosen. */
const isSubject = (variable: ResolvedVariable) =>
  isVisible(variable) &&
  variable.json.type !== "datasource" &&
  variable.value.options.length === 1 &&
  textOf(variable.value);

export function ShareForm({
  title,
  savedId,
  dashboard: { range, sections, variables },
}: {
  title: string;
  /** Undefined for a shipped dashboard. */
  savedId?: string;
  dashboard: ResolvedDashboard;
}) {
  const [withLines, setWithLines] = useState(false);
  const [link, setLink] = useState<IssuedLink>();
  const frozen = useMemo(() => freezeDashboard(sections, range, withLines), [sections, withLines]);
  const { dashboard, queries, omitted, linePanels } = frozen;
  const seconds = Math.ceil(range.end - range.start);
  const subject = variables
    .filter(isSubject)
    .map(({ value }) => textOf(value))
    .join(", ");

  async function create(values: Record<string, string>) {
    if (!dashboard.panels?.length) throw new Error("The link would show no panels.");
    if (queries.length > MAX_LINK_QUERIES) {
      throw new Error(`A link can have ${MAX_LINK_QUERIES} queries. Remove panels, or repeat them for fewer values.`);
    }
    const expires = expiryAfter(values.lifetime);
    const shown: PublicDashboard = { title: values.title.trim(), dashboard, queries, range_seconds: seconds, expires };
    const body = { ...shown, dashboard_id: savedId };
    setLink(await requestJson<IssuedLink>(`${OURO_API}/links`, { method: "POST", body }));
  }

  if (link) return <CreatedLink link={link} />;
  return (
    <ActionForm label="Create link" action={create}>
      <p>
        Anyone with the link can read {plural(queries.length, "query", "queries")} and the results, with all labels,
        always for the last {formatDuration(seconds)}. Later changes to the dashboard do not change the link.
      </p>
      <p class="row">
        {variables
          .filter(isVisible)
          .map(
            ({ json, value }) =>
              textOf(value) && <span class="badge">{`${json.label || json.name}: ${textOf(value)}`}</span>,
          )}
      </p>
      <details>
        <summary>All titles, descriptions and texts become public too. Show the queries</summary>
        <textarea
          class="mono"
          aria-label="Public queries"
          rows={8}
          readOnly
          style={{ width: "100%" }}
          value={queries.map(({ query }) => query).join("\n\n")}
        />
      </details>
      <TitleField initial={subject ? `${title}: ${subject}`.slice(0, 200) : title} />
      <LifetimeField />
      {linePanels.length > 0 && (
        <label>
          <input type="checkbox" checked={withLines} onChange={() => setWithLines(!withLines)} /> Include log lines (
          {linePanels.join(", ")})
        </label>
      )}
      <Warnings warnings={withLines ? [LINES_WARNING] : []} />
      {omitted.length > 0 && <p class="muted">A public page cannot show: {omitted.join(", ")}.</p>}
    </ActionForm>
  );
}
