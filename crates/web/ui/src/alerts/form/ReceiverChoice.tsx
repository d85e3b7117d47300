// Chooses who is told of an alert, and adds a receiver without leaving the alert's form.

import { useData } from "../../api/useData";
import { Warnings } from "../../components/Status";
import { useSession } from "../../shell/session";
import { fetchList } from "../alertmanager";
import {
  hasLabelRoute,
  kindsOf,
  needsRoutes,
  readConfig,
  REWRITE_WARNING,
  rewriteLoses,
} from "../notifications/config";
import { canNotify } from "../notifications/delivery";
import { AddReceiverButton } from "../notifications/ReceiverForm";

export function ReceiverChoice({ value, onChange }: { value: string; onChange: (receiver: string) => void }) {
  const { alertmanager_url, canManage } = useSession();
  const { data, error, reload } = useData(
    (signal) => Promise.all([canManage ? readConfig(signal) : undefined, fetchList("receivers", signal)]),
    [],
  );
  const [stored, reachable] = data ?? [];
  const config = stored?.config;
  const own = config?.receivers.filter((receiver) => kindsOf(receiver).length > 0).map(({ name }) => name) ?? [];
  const notifying = reachable?.filter(canNotify).map(({ name }) => name) ?? [];
  // Only those who manage the tenant can add the route that a receiver lacks.
  const routed = reachable?.filter((one) => one.isSelectable && canNotify(one)).map(({ name }) => name) ?? [];
  const advice = canManage ? "Add or choose a receiver." : "Ask someone who manages this tenant to add a receiver.";

  let fallback = "As the routes decide";
  const hasOthers = notifying.some((name) => name !== "external" && !own.includes(name));
  if (config && !needsRoutes(config) && !hasOthers)
    fallback = own.includes(config.route.receiver) ? `The default (${config.route.receiver})` : "Nobody";
  else if (reachable && notifying.length === 0) fallback = "Nobody";

  const warnings = [];
  if (error) warnings.push(`Cannot list the receivers: ${error.message}`);
  if (!value && fallback === "Nobody" && !alertmanager_url && !notifying.includes("external"))
    warnings.push(`Nobody is told of this alert: it only shows in Ouro. ${advice}`);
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
