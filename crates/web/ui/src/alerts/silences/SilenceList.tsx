// The tenant's silences: active ones, those that begin later, then expired ones.

import type { AlertmanagerAlert, AlertmanagerSilence } from "../../api/types";
import { ActionForm } from "../../components/ActionForm";
import { Empty, Loaded } from "../../components/Status";
import { plural } from "../../format/number";
import { formatInterval } from "../../format/time";
import { shortName } from "../../people/shortName";
import { expireSilence } from "../alertmanager";
import { EditButton } from "../ManageDialog";
import type { DeliveryState } from "../notifications/delivery";
import { ExternalNotice } from "../notifications/ReceiverList";
import { formatMatcher } from "./matchers";
import { describeMatches } from "./SilenceForm";

const STATE_TONES = { active: "accent", pending: "warning", expired: "" };

const rank = ({ status }: AlertmanagerSilence) => Object.keys(STATE_TONES).indexOf(status.state);
const byState = (a: AlertmanagerSilence, b: AlertmanagerSilence) =>
  rank(a) - rank(b) || Date.parse(b.startsAt) - Date.parse(a.startsAt);

export function SilenceList({ delivery }: { delivery: DeliveryState }) {
  return (
    <>
      <ExternalNotice delivery={delivery} />
      <Loaded state={delivery.silences}>
        {(silences) =>
          silences.length > 0 ? (
            <ul class="card rules">
              {silences.toSorted(byState).map((silence) => (
                <SilenceRow key={silence.id} silence={silence} alerts={delivery.alerts.data} />
              ))}
            </ul>
          ) : (
            <Empty title="No silences">
              A silence stops the notifications of some alerts for a time, such as during planned work.
            </Empty>
          )
        }
      </Loaded>
    </>
  );
}

function SilenceRow({ silence, alerts }: { silence: AlertmanagerSilence; alerts?: AlertmanagerAlert[] }) {
  const { id, status, matchers, comment, createdBy } = silence;
  const [start, end] = [silence.startsAt, silence.endsAt].map((time) => Date.parse(time) / 1000);
  const silenced = alerts?.filter((alert) => alert.status.silencedBy.includes(id));
  return (
    <li class="alerts-item row">
      <div class="row alert-labels">
        <span class={`badge ${STATE_TONES[status.state]}`}>{status.state}</span>
        <strong>{comment}</strong>
        {matchers.map((matcher, index) => (
          <code key={index} class="badge">
            {formatMatcher(matcher)}
          </code>
        ))}
      </div>
      <span class="muted small">
        {silenced && status.state === "active" && `${plural(silenced.length, "firing alert")}; `}
        {formatInterval({ start, end })}, by {shortName(createdBy)}
      </span>
      {status.state !== "expired" && (
        <EditButton class="small" label="Expire" title="Expire this silence?">
          {(onDone) => (
            <ActionForm label="Expire" action={() => expireSilence(id)} onDone={onDone}>
              <p>
                “{comment}” ends now. {status.state === "active" && silenced && describeMatches(silenced)}
              </p>
              <p class="muted">
                Receivers get the firing alerts of which they have not heard. One that they got before the silence comes
                again only with its next reminder.
              </p>
            </ActionForm>
          )}
        </EditButton>
      )}
    </li>
  );
}
