// The status pages that the visitor manages.

import "./status.css";
import { useData } from "../api/useData";
import { ActionForm } from "../components/ActionForm";
import { CopyButton } from "../components/CopyButton";
import { Empty, Loaded, Warnings } from "../components/Status";
import { DialogButton } from "../dashboards/DialogButton";
import { plural } from "../format/number";
import { formatDateTime } from "../format/time";
import { FileBadge } from "../projects/FileBadge";
import { pageUrl, useParams } from "../shell/router";
import { deletePage, leavePage, listPages, loadPage, publicUrl } from "./api";
import { MaintenanceButton, PageEvents } from "./Events";
import { NoticeButton, type PageProps } from "./Notices";
import { PageEditor } from "./PageEditor";

export function StatusPages() {
  const params = useParams();
  const id = params.get("edit");
  let content = <PageList />;
  if (id) content = <SavedPageEditor key={id} id={id} />;
  else if (params.has("new")) content = <PageEditor />;
  return <div class="status-pages stack">{content}</div>;
}

function SavedPageEditor({ id }: { id: string }) {
  const state = useData((signal) => loadPage(id, signal), [id]);
  return <Loaded state={state}>{(saved) => <PageEditor saved={saved} />}</Loaded>;
}

function PageList() {
  const state = useData(listPages, []);
  return (
    <>
      <div class="row">
        <h1 class="grow">Status pages</h1>
        <a class="button primary" href={pageUrl("status", { new: "1" })}>
          New status page
        </a>
      </div>
      <Loaded state={state}>
        {(pages) =>
          pages.length > 0 ? (
            pages.map((page) => <PageCard key={page.id} page={page} onChanged={state.reload} />)
          ) : (
            <Empty title="No status pages">
              Show the public the health, availability and traffic of the services that you choose.
            </Empty>
          )
        }
      </Loaded>
    </>
  );
}

function ForeignPageCard({ page, onChanged }: PageProps) {
  return (
    <section class="card stack" aria-label={page.title}>
      <div class="row">
        <h2>{page.title}</h2>
        <span class="grow" />
        <DialogButton label="Remove my tenants" title={`Remove your tenants from “${page.title}”?`}>
          {() => (
            <ActionForm label="Remove" action={() => leavePage(page.id)} onDone={onChanged}>
              <p>Their services, panels, hosts, look-up and included pages leave the page. The rest stays public.</p>
            </ActionForm>
          )}
        </DialogButton>
      </div>
      <p>
        This{" "}
        <a href={publicUrl(page.id)} target="_blank" rel="noreferrer">
          public page
        </a>{" "}
        also shows tenants that you do not manage, so you cannot edit it.
      </p>
    </section>
  );
}

function PageCard({ page, onChanged }: PageProps) {
  if (page.is_foreign) return <ForeignPageCard page={page} onChanged={onChanged} />;

  const url = publicUrl(page.id);
  const subscribers = page.subscribers ?? 0;
  return (
    <section class="card stack" aria-label={page.title}>
      <div class="row">
        <h2>{page.title}</h2>
        <FileBadge kind="status_pages" id={page.id} tenant={null} />
        {(subscribers > 0 || (page.sends_mail && page.subscribers === 0)) && (
          <span class="muted">
            {plural(subscribers, "subscriber")}
            {!page.sends_mail && ", mail is off"}
          </span>
        )}
        <span class="grow" />
        <NoticeButton page={page} onChanged={onChanged} />
        <MaintenanceButton page={page} onChanged={onChanged} />
        <a class="button" href={pageUrl("status", { edit: page.id })}>
          Edit
        </a>
        <DialogButton label="Delete" title={`Delete “${page.title}”?`}>
          {() => (
            <ActionForm label="Delete" action={() => deletePage(page.id)} onDone={onChanged}>
              <p>Its address and badges stop working. The figures of its services stay.</p>
              {subscribers > 0 && <p>Its {plural(subscribers, "subscriber")} will be deleted, and not told.</p>}
            </ActionForm>
          )}
        </DialogButton>
      </div>
      {page.is_public ? (
        <div class="row">
          <a href={url} target="_blank" rel="noreferrer">
            {url}
          </a>
          <span class="grow" />
          <CopyButton class="small" label="Copy badge for a README" text={`[![Status](${url}/badge.svg)](${url})`} />
          <CopyButton
            class="small"
            label="Copy HTML to embed"
            text={`<iframe src="${url}/embed.html" title="Status" width="100%" height="480"></iframe>`}
          />
        </div>
      ) : (
        <p class="notice warning">
          This page is not public: its publisher’s access has ended, its tenants were deleted, or public links are off.
          Edit it to publish it again.
        </p>
      )}
      {page.is_public && page.expires && (
        <p class="notice warning">
          This page ends with its publisher’s access, on {formatDateTime(page.expires)}. To keep it, have somebody with
          lasting access publish it.
        </p>
      )}
      <Warnings warnings={page.problems} />
      <PageEvents page={page} onChanged={onChanged} />
    </section>
  );
}
