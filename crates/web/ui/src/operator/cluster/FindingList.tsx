// What `ouro doctor` would say, with its advice.

import type { ClusterStatus, DoctorFinding } from "../../api/types";
import { listFindings } from "./status";

const MAX_PLACES = 8;
const BADGES = { problem: ["problem", "error"], warning: ["warning", "warning"], unchecked: ["not checked", ""] };

export function FindingList({ status }: { status: ClusterStatus }) {
  const findings = listFindings(status);
  const fine = status.areas.filter(({ summary }) => summary !== null);
  return (
    <section class="card stack" aria-label="Findings">
      {findings.map((finding) => (
        <FindingEntry key={finding.name} {...finding} />
      ))}
      <details>
        <summary>
          {findings.length === 0 && <span class="badge ok">no findings</span>} Checked and fine:{" "}
          {fine.map(({ area }) => area).join(", ") || "nothing"}
        </summary>
        {fine.map(({ area, summary }) => (
          <p key={area}>
            {area}: <span class="muted">{summary}</span>
          </p>
        ))}
      </details>
    </section>
  );
}

function FindingEntry({ severity, message, advice, docs, places }: DoctorFinding) {
  const [label, tone] = BADGES[severity];
  const details = [...new Set(places.map(({ detail }) => detail))];
  const namesWith = (detail: string) => places.filter((place) => place.detail === detail).map(({ name }) => name);
  return (
    <div class="operator-finding">
      <p>
        <span class={`badge ${tone}`}>{label}</span> <strong>{message}</strong>
      </p>
      {details.slice(0, MAX_PLACES).map((detail) => (
        <p key={detail}>{[shorten(namesWith(detail)), detail].filter(Boolean).join(": ")}</p>
      ))}
      {details.length > MAX_PLACES && <p>and {details.length - MAX_PLACES} more</p>}
      <p class="muted">
        {advice.split("`").map((text, index) => (index % 2 ? <code>{text}</code> : text))} See <code>{docs}</code>.
      </p>
    </div>
  );
}

function shorten(names: string[]): string {
  const more = names.length - MAX_PLACES;
  return names.slice(0, MAX_PLACES).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
