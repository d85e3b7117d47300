// Saves a draft. What others saved meanwhile is kept; the author decides only where both changed the same thing.

import { useState } from "preact/hooks";
import { nullIfMissing } from "../../api/http";
import { ActionForm } from "../../components/ActionForm";
import { Dialog } from "../../components/Dialog";
import { ErrorNotice } from "../../components/Status";
import { saveFile } from "../../logs/saveFile";
import { shortName } from "../../people/shortName";
import { setParams } from "../../shell/router";
import { useSession } from "../../shell/session";
import type { DashboardJson } from "../model/grafana";
import { createDashboard, listVersions, readDashboard, retryConflicts, writeDashboard } from "../storage";
import { ownerTenant } from "../tenants";
import type { DashboardDraft } from "./draft";
import { isEqual } from "./json";
import { describeChanges, mergeDashboards } from "./merge";

interface SaveProps {
  id: string;
  draft: DashboardDraft;
  onDone: (saved: DashboardJson, notice?: string) => void;
}

interface SaveConflict {
  /** `null` if the dashboard was deleted. */
  theirs: DashboardJson | null;
  author: string;
  clashes: string[];
}

export function SaveButton({ id, draft, onDone }: SaveProps) {
  const hasAccounts = useSession().user !== null;
  const [state, setState] = useState<SaveConflict | Error | "busy" | null>(null);

  /** `accepted` is a conflict that the author has seen. */
  async function trySave(tenant: string | null, accepted?: SaveConflict): Promise<SaveConflict | null> {
    const { base } = draft;
    const mine = draft.value.json;
    const newest = await readDashboard(id, { tenant }).catch(nullIfMissing);
    const theirs = newest?.json ?? null;
    const { json, clashes } = mergeDashboards(base, mine, theirs ?? base);
    if ((!theirs || clashes.length) && !isEqual(theirs, accepted?.theirs)) {
      const versions = await listVersions(id).catch(() => []);
      return { theirs, clashes, author: (hasAccounts && versions[0]?.author) || "Someone" };
    }
    await writeDashboard(id, json, { tenant, replaces: newest, message: describeChanges(theirs ?? base, json) });
    const others = theirs && describeChanges(base, theirs);
    // Edits that were made while the request ran stay in the draft.
    if (draft.value.json === mine)
      onDone(json, others ? `Saved, with what someone else saved meanwhile. ${others}.` : undefined);
    return null;
  }

  async function save(accepted?: SaveConflict) {
    if (state === "busy") return;
    if (!draft.hasChanges) return onDone(draft.base);
    const tenant = ownerTenant();
    setState("busy");
    setState(await retryConflicts(() => trySave(tenant, accepted)).catch((error: Error) => error));
  }

  const close = () => setState(null);
  return (
    <>
      <button type="button" class="primary" aria-busy={state === "busy"} onClick={() => save()}>
        Save
      </button>
      {state instanceof Error ? (
        <Dialog title="The dashboard was not saved" onClose={close}>
          <ErrorNotice error={state} onRetry={() => save()} />
          <div class="row">
            <p class="grow">Your changes are still on this page.</p>
            <button type="button" onClick={() => saveFile(`${id}.json`, [JSON.stringify(draft.value.json, null, 2)])}>
              Download them
            </button>
          </div>
        </Dialog>
      ) : (
        state &&
        state !== "busy" && <ConflictDialog conflict={state} draft={draft} onSave={() => save(state)} onClose={close} />
      )}
    </>
  );
}

interface ConflictProps {
  conflict: SaveConflict;
  draft: DashboardDraft;
  onSave: () => void;
  onClose: () => void;
}

function ConflictDialog({ conflict: { theirs, author, clashes }, draft, onSave, onClose }: ConflictProps) {
  async function resolve({ choice }: Record<string, string>) {
    if (choice === "merge") return onSave();
    const { uid: _uid, ...json } = draft.value.json;
    const id = await createDashboard({ ...json, title: `${json.title} (copy)`.slice(-200) });
    draft.reset();
    setParams({ id, saved: null });
  }

  return (
    <Dialog title={theirs ? "You both changed this dashboard" : "This dashboard was deleted"} onClose={onClose}>
      <ActionForm label="Save" action={resolve}>
        {theirs && (
          <>
            <p>
              {shortName(author)} saved it while you were editing. {describeChanges(draft.base, theirs)}.
            </p>
            <p class="notice warning">You both changed {clashes.join(", ")}.</p>
          </>
        )}
        <label>
          <input type="radio" name="choice" value="merge" defaultChecked />{" "}
          {theirs ? "Combine both, and prefer mine. Theirs stays under Versions." : "Create it again, with my changes."}
        </label>
        <label>
          <input type="radio" name="choice" value="copy" /> Save mine as a copy.
        </label>
      </ActionForm>
    </Dialog>
  );
}
