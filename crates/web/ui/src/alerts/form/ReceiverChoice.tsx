// Chooses who is told of an alert, and adds a receiver without leaving the alert's form.

import { useData } from "../../api/useData";
import { Warnings } from "../../components/Status";
import { useSession } from "../../shell/session";
import { fetchList } from "../alertmanager";
import {
  findDefault,
  hasLabelRoute,
  kindsOf,
  readConfig,
  REWRITE_WARNING,
  rewriteLoses,
} from "../notifications/config";
import { canNotify, isExternal } from "../notifications/delivery";
import { AddReceiverButton } from "../notifications/ReceiverForm";

export function ReceiverChoice({ value, onChange }: { value: string; onChange: (receiver: string) => void }) {
  const { alertmanager_url, canManage } = useSession();
  const { data, error, isLoading, reload } = useData(
    (signal) => Promise.all([canManage ? readConfig(signal) : undefined, fetchList("receivers", signal)]),
    [],
  );
  const [stored, reachable] = data ?? [];
  const config = stored?.config;
  const own = config?.receivers.filter((receiver) => kindsOf(receiver).length > 0).map(({ name }) => name) ?? [];
  // Only those who manage the tenant can add the route that a receiver lacks.
  const routed = reachable?.filter((one) => one.isSelectable && canNotify(one)).map(({ name }) => name) ?? [];
  const advice = canManage ? "Add or choose a receiver." : "Ask someone who manages this tenant to add a receiver.";

  // An external Alertmanager gets every alert, beside the receiver that is chosen here.
  const defaultName =
    reachable &&
    findDefault(
      config,
      reachable.filter((one) => !isExternal(one)),
    );
  const hasExternal = Boolean(alertmanager_url) || reachable?.some(isExternal);
  let fallback = "As the routes decide";
  if (defaultName) fallback = `The default (${defaultName})`;
  else if (defaultName === null && !hasExternal) fallback = "Nobody";

  const warnings = [];
  if (error) warnings.push(`Cannot list the receivers: ${error.message}`);
  if (!value && fallback === "Nobody") warnings.push(`Nobody is told of this alert: it only shows in Ouro. ${advice}`);
  if (value && data && !isLoading && ![...own, ...routed].includes(value))
    warnings.push(`The receiver ${value} no longer exists. ${advice}`);
  if (value && stored && config && !hasLabelRoute(config, value) && rewriteLoses(stored))
    warnings.push(REWRITE_WARNING);

  function choose(receiver: string) {
    onChange(receiver);
    reload();
  }

  return (
    <>
      <label class="field">
        Who is told
        <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
          <option value="">{fallback}</option>
          {[...new Set([...own, ...routed, value])].filter(Boolean).map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </label>
      <AddReceiverButton onSaved={choose} />
      <Warnings warnings={warnings} />
    </>
  );
}
