// Warns if an edit takes an alert out of a silence.

import { useData } from "../../api/useData";
import { Warnings } from "../../components/Status";
import { fetchList } from "../alertmanager";
import { RECEIVER_LABEL } from "../notifications/config";
import { stopsMatching } from "../silences/matchers";
import { type AlertDraft, serviceOf } from "./draft";

const labelsOf = (draft: AlertDraft) => ({
  alertname: draft.name.trim(),
  severity: draft.severity,
  [RECEIVER_LABEL]: draft.receiver,
  ...(serviceOf(draft) && { service_name: serviceOf(draft) }),
});

export function SilenceWarning({ saved, edited }: { saved: AlertDraft; edited: AlertDraft }) {
  const { data: silences = [] } = useData((signal) => fetchList("silences", signal), []);
  const left = silences.filter(
    ({ status, matchers }) => status.state !== "expired" && stopsMatching(matchers, labelsOf(saved), labelsOf(edited)),
  );
  return <Warnings warnings={left.map(({ comment }) => `The silence “${comment}” will no longer match this alert.`)} />;
}
