// Imports Grafana's JSON from a file or from the clipboard.

import { useState } from "preact/hooks";
import type { DashboardSummary } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { navigate, pageUrl } from "../shell/router";
import { decodeFile, MAX_DASHBOARD_BYTES, parseDashboard } from "./model/parse";
import { createDashboard, savedParams, writeDashboard } from "./storage";
import { ownerTenant } from "./tenants";

/** Indentation does not count towards the limit of a dashboard. */
const MAX_FILE_BYTES = 8 * MAX_DASHBOARD_BYTES;

export function ImportForm({ existing }: { existing: DashboardSummary[] }) {
  const [source, setSource] = useState<File | string>("");
  const [namesake, setNamesake] = useState<DashboardSummary>();

  function changeSource(next: File | string) {
    setSource(next);
    setNamesake(undefined);
  }

  async function save({ replacedId }: Record<string, string>) {
    const tenant = ownerTenant();
    const json = parseDashboard(await readSource(source));
    const other = existing.find(({ title }) => title === json.title);
    if (other && !namesake) return setNamesake(other);
    if (replacedId) await writeDashboard(replacedId, json, { tenant, message: "Imported" });
    navigate(pageUrl("dashboards", { tenant, ...savedParams(replacedId || (await createDashboard(json, tenant))) }));
  }

  return (
    <ActionForm label="Import" action={save}>
      <p class="muted">
        In Grafana, export a dashboard as JSON. Its Prometheus and Loki queries will read this tenant.
      </p>
      <label class="field">
        File
        <input type="file" onChange={(event) => changeSource(event.currentTarget.files?.[0] ?? "")} />
      </label>
      <label class="field">
        Or paste the JSON
        <textarea
          class="mono"
          rows={8}
          spellcheck={false}
          onInput={(event) => changeSource(event.currentTarget.value)}
        />
      </label>
      {namesake && (
        <label class="notice warning">
          <span class="grow" role="alert">
            “{namesake.title}” exists already.
          </span>
          <select name="replacedId">
            <option value="">Keep both</option>
            <option value={namesake.id}>Replace it</option>
          </select>
        </label>
      )}
    </ActionForm>
  );
}

async function readSource(source: File | string): Promise<string> {
  if (!source) throw new Error("Choose a file, or paste a dashboard.");
  if (typeof source === "string") return source;
  if (source.size > MAX_FILE_BYTES) throw new Error(`${source.name} is too large; the limit of a dashboard is 2 MiB.`);
  return decodeFile(new Uint8Array(await source.arrayBuffer()));
}
