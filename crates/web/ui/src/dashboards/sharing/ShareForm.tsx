// Creates a public link, after saying what it exposes.

import { useMemo, useState } from "preact/hooks";
import { requestJson } from "../../api/http";
import { OURO_API } from "../../api/ouro";
import type { PublicDashboard, PublicLink } from "../../api/types";
import { ActionForm, TitleField } from "../../components/ActionForm";
import { CopyButton } from "../../components/CopyButton";
import { ExternalLink } from "../../components/ExternalLink";
import { Warnings } from "../../components/Status";
import { plural } from "../../format/number";
import { formatDateTime, formatDuration } from "../../format/time";
import type { ResolvedDashboard } from "../useResolvedDashboard";
import { textOf } from "../variables/interpolate";
import { isVisible } from "../variables/VariableBar";
import { freezeDashboard, MAX_LINK_QUERIES } from "./freeze";

const LIFETIME_DAYS = [1, 7, 30, 90, 365];
const LINES_WARNING = "Log lines will be public, future ones too. They can contain personal data and secrets.";

export function ShareForm({
  title,
  dashboard: { range, sections, variables },
}: {
  title: string;
  dashboard: ResolvedDashboard;
}) {
  const [withLines, setWithLines] = useState(false);
  const [days, setDays] = useState(30);
  const [link, setLink] = useState<PublicLink>();
  const frozen = useMemo(() => freezeDashboard(sections, range, withLines), [sections, withLines]);
  const { dashboard, queries, omitted, linePanels } = frozen;
  const seconds = Math.ceil(range.end - range.start);

  async function create(values: Record<string, string>) {
    if (!dashboard.panels?.length) throw new Error("The link would show no panels.");
    if (queries.length > MAX_LINK_QUERIES) {
      throw new Error(`A link can have ${MAX_LINK_QUERIES} queries. Remove panels, or repeat them for fewer values.`);
    }
    const expires = Math.floor(Date.now() / 1000) + days * 86_400;
    const body: PublicDashboard = { title: values.title.trim(), dashboard, queries, range_seconds: seconds, expires };
    setLink(await requestJson<PublicLink>(`${OURO_API}/links`, { method: "POST", body }));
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
      <TitleField initial={title} />
      <label class="field">
        Expires in
        <select value={days} onChange={(event) => setDays(Number(event.currentTarget.value))}>
          {LIFETIME_DAYS.map((count) => (
            <option value={count}>{plural(count, "day")}</option>
          ))}
        </select>
      </label>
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

function CreatedLink({ link }: { link: PublicLink }) {
  // Browsers do not send the fragment, so the secret stays out of access logs.
  const url = new URL(`public#${link.secret}`, location.href).href;
  return (
    <>
      <p role="status">
        Copy the link now: it is shown only once. It works until {formatDateTime(link.expires)}, unless you revoke it in
        the list of dashboards.
      </p>
      <div class="row">
        <input class="grow mono" aria-label="Public link" readOnly value={url} ref={(input) => input?.select()} />
        <CopyButton text={url} class="primary" />
        <ExternalLink href={url}>Open</ExternalLink>
      </div>
    </>
  );
}
