// The tenant's saved searches, and the reader's own history.

import { useState } from "preact/hooks";
import type { SavedSearch } from "../api/types";
import { useData } from "../api/useData";
import { ActionForm, TitleField } from "../components/ActionForm";
import { Dialog } from "../components/Dialog";
import { ErrorNotice, Loaded } from "../components/Status";
import { IconButton } from "../editor/buttons";
import { formatAgo } from "../format/time";
import { FileBadge } from "../projects/FileBadge";
import { pageUrl, useParams } from "../shell/router";
import { useSession } from "../shell/session";
import { clearHistory, readHistory } from "./queryHistory";
import { deleteSearch, listSearches, saveSearch, searchUrl } from "./savedSearches";
import { shortText } from "./spans";

export function SearchesDialog({ query, onClose }: { query: string; onClose: () => void }) {
  const { hasSeveralTenants } = useSession();
  return (
    <Dialog title="Searches" onClose={onClose}>
      {hasSeveralTenants ? (
        <p class="muted">Saved searches belong to one tenant. Choose one to see them.</p>
      ) : (
        <SavedSearches query={query} onOpen={onClose} />
      )}
      <History onOpen={onClose} />
    </Dialog>
  );
}

function SavedSearches({ query, onOpen }: { query: string; onOpen: () => void }) {
  const { tenant, canEdit } = useSession();
  const columns = useParams().getAll("column");
  const saved = useData(listSearches, []);
  const [error, setError] = useState<Error>();

  function remove(search: SavedSearch) {
    setError(undefined);
    if (confirm(`Delete "${search.title}" for everyone?`)) deleteSearch(search).then(saved.reload, setError);
  }

  return (
    <>
      {canEdit && (
        <ActionForm
          class="row inline-form"
          label="Save"
          action={({ title }) => saveSearch({ title: title.trim(), query, columns }, saved.data ?? [])}
          onDone={saved.reload}
        >
          <TitleField label="Save the current search as" />
        </ActionForm>
      )}
      <h3>Saved in {tenant}</h3>
      {error && <ErrorNotice error={error} />}
      <Loaded state={saved}>
        {(searches) => (
          <ul class="log-searches" aria-label="Saved searches">
            {searches.length === 0 && (
              <li class="muted">None yet. {!canEdit && "Someone with the right to edit can save one."}</li>
            )}
            {searches.map((search) => (
              <li key={search.id}>
                <a href={searchUrl(search)} onClick={onOpen}>
                  {search.title}
                </a>
                <FileBadge kind="searches" id={search.id} />
                <code class="grow truncate muted">{shortText(search.query)}</code>
                {canEdit && <IconButton icon="×" label={`Delete ${search.title}`} onClick={() => remove(search)} />}
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </>
  );
}

function History({ onOpen }: { onOpen: () => void }) {
  const session = useSession();
  const [history, setHistory] = useState(() => readHistory(session));

  function clear() {
    clearHistory(session);
    setHistory([]);
  }

  return (
    <>
      <div class="row">
        <h3 class="grow">Your history in this browser</h3>
        <button type="button" class="small" onClick={clear}>
          Clear
        </button>
      </div>
      <ul class="log-searches" aria-label="History">
        {history.length === 0 && <li class="muted">Nothing yet.</li>}
        {history.map(({ query, time }) => (
          <li key={query}>
            <a class="grow mono" href={pageUrl("logs", { query })} onClick={onOpen}>
              {shortText(query)}
            </a>
            <span class="muted small number">{formatAgo(time)}</span>
          </li>
        ))}
      </ul>
    </>
  );
}
