// Writes a notice, such as an incident, and its updates, corrections and end.

import type { StatusEvent, StatusNotice, StatusPageSummary } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { DialogButton } from "../dashboards/DialogButton";
import { plural } from "../format/number";
import { formatDateTime } from "../format/time";
import { saveNotice, saveUpdate } from "./api";

export interface PageProps {
  page: StatusPageSummary;
  onChanged: () => void;
}

export type EventProps = PageProps & { event: StatusEvent };

export const formatMinute = (time: number) => formatDateTime(time).slice(0, 16);

/** An incident must end first, or the page would never say that it is resolved. */
export function NoticeButton({ page, onChanged }: PageProps) {
  const hasNotice = page.notice.text.trim() !== "";
  if (hasNotice && page.notice.kind === "incident") return null;

  async function save({ text, kind }: Record<string, string>) {
    if (!text.trim()) throw new Error("Write a text.");
    await saveNotice(page.id, { text: text.trim(), kind: kind as StatusNotice["kind"] });
    onChanged();
  }

  return (
    <DialogButton label="Write a notice" title="Notice">
      {(close) => (
        <ActionForm label="Publish the notice" action={save} onDone={close}>
          <TextArea required />
          <div class="row" role="radiogroup" aria-label="Kind">
            {["Information", "Maintenance", "Incident"].map((kind) => (
              <label key={kind}>
                <input type="radio" name="kind" value={kind.toLowerCase()} defaultChecked={kind === "Information"} />{" "}
                {kind}
              </label>
            ))}
          </div>
          <p class="muted">
            During an incident, the page never says that all is well.
            {hasNotice && " The current notice goes to the history."} <MailHint page={page} />
          </p>
        </ActionForm>
      )}
    </DialogButton>
  );
}

/** Adds an update to the current notice, or ends it. */
export function UpdateButton({ page, event, onChanged, isEnd = false }: EventProps & { isEnd?: boolean }) {
  const isIncident = event.kind === "incident";
  const [label, title] = !isEnd
    ? ["Add an update", "Update"]
    : isIncident
      ? ["Resolve", "Resolve the incident?"]
      : ["End", "End the notice?"];

  async function save({ text }: Record<string, string>) {
    await saveUpdate(page.id, { event: event.id, text: text.trim(), is_end: isEnd });
    onChanged();
  }

  return (
    <DialogButton class="small" label={label} title={title}>
      {(close) => (
        <ActionForm label={isEnd ? label : "Publish the update"} action={save} onDone={close}>
          <TextArea label={isEnd ? "Text (optional)" : "Text"} required={!isEnd} />
          <p class="muted">
            {!isEnd && "The page shows it above the earlier texts."}
            {isEnd && (isIncident ? "It goes to the history as resolved." : "It goes to the history.")}{" "}
            <MailHint page={page} condition={isEnd && event.kind === "information" ? " if you write a text" : ""} />
          </p>
        </ActionForm>
      )}
    </DialogButton>
  );
}

/** The texts of a notice, the latest first. */
export function NoticePosts({ page, event, onChanged }: EventProps) {
  const updates = event.updates ?? [];
  const endTitle = event.kind === "incident" ? "Resolved" : "Ended";
  const posts = [
    ...updates.map(({ id, time, text, is_end }) => ({ id, time, text, title: is_end ? endTitle : "Update" })),
    { id: event.id, time: event.start, text: event.text, title: "First reported" },
  ];
  return posts.map(({ id, time, text, title }) => (
    <div key={id} class="status-post" role="group" aria-label={title}>
      <div>
        {updates.length > 0 && (
          <p class="muted">
            {title}, {formatMinute(time)}
          </p>
        )}
        <p>{text}</p>
      </div>
      <DialogButton class="small quiet" label="Correct" title="Correct the text">
        {(close) => (
          <ActionForm
            label="Save the text"
            action={(values) =>
              saveUpdate(page.id, { event: event.id, corrects: id, text: values.text.trim() }).then(onChanged)
            }
            onDone={close}
          >
            <TextArea initial={text} required={title !== endTitle} />
            <p class="muted">It replaces the text on the page and in the feed. Nobody gets a mail.</p>
          </ActionForm>
        )}
      </DialogButton>
    </div>
  ));
}

export function MailHint({ page, condition = "" }: { page: StatusPageSummary; condition?: string }) {
  if (!page.sends_mail || !page.subscribers) return null;
  return (
    <>
      A mail goes to {plural(page.subscribers, "subscriber")}
      {condition}.
    </>
  );
}

function TextArea({ label = "Text", initial = "", required }: { label?: string; initial?: string; required: boolean }) {
  return (
    <label class="field">
      {label}
      <textarea name="text" rows={5} maxLength={2000} required={required} defaultValue={initial} />
    </label>
  );
}
