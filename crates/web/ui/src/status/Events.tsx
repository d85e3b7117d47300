// The current notice and the planned maintenance of a page, and its history.

import type { StatusEvent } from "../api/types";
import { ActionForm } from "../components/ActionForm";
import { DialogButton } from "../dashboards/DialogButton";
import { timeZoneName } from "../format/time";
import { removeEvent, saveMaintenance } from "./api";
import { type EventProps, formatMinute, MailHint, NoticePosts, type PageProps, UpdateButton } from "./Notices";

const MAINTENANCE_TITLES = {
  upcoming: "Planned maintenance",
  active: "Maintenance in progress",
  ended: "Completed maintenance",
  cancelled: "Cancelled maintenance",
};
const NOTICE_TITLES = { information: "Notice", maintenance: "Maintenance", incident: "Incident" };
const HOUR_SECONDS = 3600;

const isPast = ({ phase }: StatusEvent) => phase === "ended" || phase === "cancelled";
const fullName = ({ name, group }: { name: string; group: string }) => (group ? `${name} (${group})` : name);

export function PageEvents({ page, onChanged }: PageProps) {
  const events = page.events ?? [];
  const past = events.filter(isPast);
  const renderRow = (event: StatusEvent) => <EventRow key={event.id} page={page} event={event} onChanged={onChanged} />;
  return (
    <>
      {events
        .filter((event) => !isPast(event))
        .toReversed()
        .map(renderRow)}
      {past.length > 0 && (
        <details>
          <summary>History ({past.length})</summary>
          {past.map(renderRow)}
        </details>
      )}
    </>
  );
}

function EventRow({ page, event, onChanged }: EventProps) {
  const noticeTitle = event.is_resolved ? "Resolved incident" : NOTICE_TITLES[event.kind];
  const title = event.is_planned ? MAINTENANCE_TITLES[event.phase] : noticeTitle;
  const affected = page.applications?.filter(({ id }) => event.applications?.includes(id)) ?? [];
  return (
    <div class="status-event" role="group" aria-label={title}>
      <div class="row">
        <strong>{title}</strong>
        <span class="muted status-times">
          {formatMinute(event.start)}
          {event.end !== null && ` to ${formatMinute(event.end)}`}
          {affected.length > 0 && ` · ${affected.map(fullName).join(", ")}`}
        </span>
        <div class="row">
          {!event.is_planned && !isPast(event) && (
            <>
              <UpdateButton page={page} event={event} onChanged={onChanged} />
              <UpdateButton page={page} event={event} onChanged={onChanged} isEnd />
            </>
          )}
          {event.is_planned && event.phase !== "cancelled" && (
            <MaintenanceButton page={page} event={event} onChanged={onChanged} />
          )}
          {event.is_planned && !isPast(event) && <CancelButton page={page} event={event} onChanged={onChanged} />}
          <DialogButton class="small" label="Erase" title="Erase this entry?">
            {() => (
              <ActionForm label="Erase" action={() => removeEvent(page.id, event.id)} onDone={onChanged}>
                <p>
                  It leaves the page, its history and its feed{event.updates?.length ? ", with its updates" : ""}. Feed
                  readers and subscribers keep what they have, and are not told.
                </p>
              </ActionForm>
            )}
          </DialogButton>
        </div>
      </div>
      {event.is_planned ? <p>{event.text}</p> : <NoticePosts page={page} event={event} onChanged={onChanged} />}
    </div>
  );
}

function CancelButton({ page, event, onChanged }: EventProps) {
  const label = event.phase === "active" ? "End now" : "Call off";
  async function cancel() {
    const { id, text, start, end, applications } = event;
    await saveMaintenance(page.id, { id, text, start, end: end!, applications, is_cancelled: true });
    onChanged();
  }

  return (
    <DialogButton
      class="small"
      label={label}
      title={`${event.phase === "active" ? "End" : "Call off"} the maintenance?`}
    >
      {(close) => (
        <ActionForm label={label} action={cancel} onDone={close}>
          <p>
            It goes to the history, and the feed tells its readers. <MailHint page={page} />
          </p>
        </ActionForm>
      )}
    </DialogButton>
  );
}

/** Without an `event`, it plans a new maintenance. */
export function MaintenanceButton({ page, event, onChanged }: PageProps & { event?: StatusEvent }) {
  const choices = page.applications ?? [];
  const nextHour = Math.ceil(Date.now() / 1000 / HOUR_SECONDS) * HOUR_SECONDS;
  const times = { start: event?.start ?? nextHour, end: event?.end ?? nextHour + HOUR_SECONDS };

  const hasBegun = event !== undefined && event.phase !== "upcoming";

  async function save(values: Record<string, string>) {
    // A time that was not touched keeps its seconds, and its side of a change of the clocks.
    const readTime = (name: keyof typeof times) =>
      values[name] === toInputValue(times[name]) ? times[name] : Date.parse(values[name]) / 1000;
    if (!hasBegun && readTime("end") < Date.now() / 1000) throw new Error("The end is in the past. Check its date.");
    await saveMaintenance(page.id, {
      id: event?.id,
      text: values.text.trim(),
      start: readTime("start"),
      end: readTime("end"),
      applications: choices.map(({ id }) => id).filter((id) => values[`affects ${id}`]),
    });
    onChanged();
  }

  return (
    <DialogButton class={event && "small"} label={event ? "Change" : "Plan maintenance"} title="Maintenance">
      {(close) => (
        <ActionForm label="Save the maintenance" action={save} onDone={close}>
          <label class="field">
            Text
            <textarea name="text" rows={4} required maxLength={2000} defaultValue={event?.text} />
          </label>
          <div class="status-fields">
            <TimeField label="Start" name="start" time={times.start} />
            <TimeField label="End" name="end" time={times.end} />
          </div>
          <p class="muted">These times are in {timeZoneName()}. The page shows them in UTC.</p>
          {choices.length > 0 && (
            <div class="stack" role="group" aria-label="Affected">
              <p>Tick what is affected, or nothing for the whole page.</p>
              <div class="status-choices">
                {choices.map((choice) => (
                  <label key={choice.id}>
                    <input
                      type="checkbox"
                      name={`affects ${choice.id}`}
                      defaultChecked={event?.applications?.includes(choice.id)}
                    />{" "}
                    {fullName(choice)}
                  </label>
                ))}
              </div>
            </div>
          )}
          <p class="muted">
            The page then says “Maintenance” instead of their health. Downtime still counts.{" "}
            {event?.phase !== "ended" && <MailHint page={page} condition={event && " if you change the times"} />}
          </p>
        </ActionForm>
      )}
    </DialogButton>
  );
}

function TimeField({ label, name, time }: { label: string; name: string; time: number }) {
  return (
    <label class="field">
      {label}
      <input type="datetime-local" name={name} required defaultValue={toInputValue(time)} />
    </label>
  );
}

function toInputValue(time: number): string {
  return formatMinute(time).replace(" ", "T");
}
