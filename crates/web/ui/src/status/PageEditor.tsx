// Creates or changes a status page.

import { useRef, useState } from "preact/hooks";
import type { IncludedStatusPage, SavedStatusPage, StatusPagePanel, StatusPanelUnit } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { useLeaveWarning } from "../dashboards/editing/useLeaveWarning";
import { FileBadge } from "../projects/FileBadge";
import { navigate, pageUrl } from "../shell/router";
import { publicUrl, savePage } from "./api";
import { type PageDraft, toDefinition, toDraft } from "./draft";
import { ChosenList, SelectField, TextField } from "./fields";
import { LookupSection } from "./LookupSection";
import { PreviewButton } from "./PreviewButton";
import { SourcePicker } from "./SourcePicker";

const PERIODS = { 1: "Last day", 7: "Last week", 30: "Last month" };
const LIMITS = { 5: "Top 5", 10: "Top 10", 20: "Top 20", 100: "Top 100" };
const UNITS = { count: "Number", bytes: "Bytes" };

export function PageEditor({ saved }: { saved?: SavedStatusPage }) {
  const initial = toDraft(saved?.definition);
  const [draft, setDraft] = useState(initial);
  const [chosenAddress, setAddress] = useState(saved?.id);
  const address = chosenAddress ?? suggestAddress(draft.title);
  const change = (fields: Partial<PageDraft>) => setDraft((current) => ({ ...current, ...fields }));
  const groups = new Set(draft.applications.map(({ group }) => group));

  const isPublished = useRef(false);
  const hasChanges = () => chosenAddress !== saved?.id || JSON.stringify(draft) !== JSON.stringify(initial);
  useLeaveWarning(() => !isPublished.current && hasChanges(), ["tenant", "edit", "new"]);

  const definition = toDefinition(draft);
  async function publish() {
    await savePage(address, definition, saved?.version);
    isPublished.current = true;
  }

  return (
    <ActionForm label="Publish" action={publish} onDone={() => navigate(pageUrl("status"))}>
      {/* Enter in a field presses the first button of its form, and must not publish a draft. */}
      <button hidden disabled />
      <div class="row">
        <h1 class="grow">{saved ? "Edit status page" : "New status page"}</h1>
        {saved && <FileBadge kind="status_pages" id={saved.id} tenant={null} />}
        <PreviewButton definition={definition} />
        <a class="button" href={pageUrl("status")}>
          Cancel
        </a>
      </div>

      <section class="card stack">
        <div class="status-fields">
          <TextField label="Title" required value={draft.title} onChange={(title) => change({ title })} />
          <TextField label="Address" required disabled={Boolean(saved)} value={address} onChange={setAddress} />
        </div>
        <label class="field">
          Description
          <textarea
            rows={2}
            maxLength={2000}
            value={draft.description}
            onInput={(event) => change({ description: event.currentTarget.value })}
          />
        </label>
        <label>
          <input
            type="checkbox"
            checked={!draft.hides_traffic}
            onChange={() => change({ hides_traffic: !draft.hides_traffic })}
          />{" "}
          Show traffic: requests and bytes delivered
        </label>
        <label>
          <input
            type="checkbox"
            checked={draft.offers_mail}
            onChange={() => change({ offers_mail: !draft.offers_mail })}
          />{" "}
          Let visitors subscribe by mail
        </label>
      </section>

      <SourcePicker draft={draft} onChange={change} />

      <section class="card stack" hidden={draft.applications.length === 0}>
        <h2>Services</h2>
        <ChosenList
          items={draft.applications}
          describe={({ tenant, application }) => `${application} of ${tenant}`}
          onChange={(applications) => change({ applications })}
        >
          {(chosen, edit) => (
            <>
              <TextField label="Public name" required value={chosen.name} onChange={(name) => edit({ name })} />
              <TextField
                label="Group"
                list="status-groups"
                value={chosen.group ?? ""}
                onChange={(group) => edit({ group })}
              />
            </>
          )}
        </ChosenList>
        <datalist id="status-groups">
          {[...groups].map((group) => (
            <option key={group} value={group} />
          ))}
        </datalist>
      </section>

      <section class="card stack" hidden={draft.panels.length === 0}>
        <h2>Panels</h2>
        <ChosenList
          items={draft.panels}
          describe={({ tenant, metric, top }) => `${metric} of ${tenant}, by ${top?.label ?? "day"}`}
          onChange={(panels) => change({ panels })}
        >
          {(panel, edit) => <PanelFields panel={panel} edit={edit} />}
        </ChosenList>
        <p class="muted">A ranking publishes the values of its label. Do not rank users, addresses or private paths.</p>
      </section>

      <section class="card stack" hidden={draft.capacity_tenants.length === 0}>
        <h2>Capacity</h2>
        {draft.capacity_tenants.map((tenant) => (
          <div key={tenant} class="row" role="group" aria-label={`Hosts of ${tenant}`}>
            <span class="grow">Hosts of {tenant}</span>
            <button
              type="button"
              onClick={() => change({ capacity_tenants: draft.capacity_tenants.filter((other) => other !== tenant) })}
            >
              Remove
            </button>
          </div>
        ))}
        <p class="muted">
          The page shows the used and available cores and memory of all these hosts as one sum, without their names.
        </p>
      </section>

      {draft.lookup && <LookupSection lookup={draft.lookup} onChange={(lookup) => change({ lookup })} />}

      {draft.included_pages.length > 0 && (
        <IncludedPages pages={draft.included_pages} onChange={(included_pages) => change({ included_pages })} />
      )}

      <p class="muted">
        Anyone can open {publicUrl(address)} without signing in. It shows no lines, errors or names of tenants.
      </p>
    </ActionForm>
  );
}

function IncludedPages({
  pages,
  onChange,
}: {
  pages: IncludedStatusPage[];
  onChange: (pages: IncludedStatusPage[]) => void;
}) {
  return (
    <section class="card stack">
      <h2>Pages of other installations</h2>
      <ChosenList items={pages} describe={({ tenant }) => `Included by ${tenant}`} onChange={onChange}>
        {(included, edit) => (
          <>
            <TextField
              label="Installation"
              required
              value={included.installation}
              onChange={(installation) => edit({ installation })}
            />
            <TextField label="Its page" required value={included.page} onChange={(page) => edit({ page })} />
            <TextField label="Heading" required value={included.name} onChange={(name) => edit({ name })} />
          </>
        )}
      </ChosenList>
      <p class="muted">
        The operator names installations in <code>web.installations</code>. For the page at{" "}
        <code>/status/packages</code>, enter <code>packages</code>.
      </p>
    </section>
  );
}

function PanelFields({ panel, edit }: { panel: StatusPagePanel; edit: (fields: Partial<StatusPagePanel>) => void }) {
  const { top } = panel;
  return (
    <>
      <TextField label="Heading" required value={panel.title} onChange={(title) => edit({ title })} />
      {top && (
        <>
          <SelectField
            label="Period"
            options={PERIODS}
            value={String(top.days)}
            onChange={(days) => edit({ top: { ...top, days: Number(days) } })}
          />
          <SelectField
            label="Rows"
            options={LIMITS}
            value={String(top.limit)}
            onChange={(limit) => edit({ top: { ...top, limit: Number(limit) } })}
          />
        </>
      )}
      <SelectField
        label="Unit"
        options={UNITS}
        value={panel.unit ?? "count"}
        onChange={(unit) => edit({ unit: unit as StatusPanelUnit })}
      />
    </>
  );
}

function suggestAddress(title: string): string {
  const plain = title.normalize("NFKD").replace(/\p{M}/gu, "");
  const words = plain.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  return words.join("-").slice(0, 64);
}
