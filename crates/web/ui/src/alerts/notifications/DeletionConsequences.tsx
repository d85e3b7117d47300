// Says whose messages go elsewhere once a receiver is deleted.

import { getJson } from "../../api/http";
import type { TenantConfig } from "../../api/types";
import { useData } from "../../api/useData";
import { Loaded, Warnings } from "../../components/Status";
import { plural } from "../../format/number";
import { fetchList } from "../alertmanager";
import { fetchSubscriptions } from "../subscriptions/subscriptions";
import { findDefault, RECEIVER_LABEL, withoutReceiver } from "./config";

async function loadConsequences(name: string, config: TenantConfig, signal: AbortSignal): Promise<string[]> {
  const [rules, receivers, { subscriptions }] = await Promise.all([
    getJson("prometheus/api/v1/rules", { signal }),
    fetchList("receivers", signal),
    fetchSubscriptions(signal),
  ]);
  const others = receivers.filter((receiver) => receiver.name !== name);
  const heir = findDefault(withoutReceiver(config, name), others);
  const target = heir === undefined ? "go where the routes decide" : heir ? `go to ${heir}` : "reach nobody";

  const all = rules.data.groups.flatMap((group) => group.rules);
  const telling = all.filter(({ labels }) => labels?.[RECEIVER_LABEL] === name).map((rule) => `“${rule.name}”`);
  const subscribed = subscriptions.filter((one) => one.kind === "receiver" && one.target === name);

  const sentences = [];
  if (config.route.receiver === name) sentences.push(`It is the default. Alerts that name no receiver will ${target}.`);
  if (telling.length > 0) sentences.push(`The alerts of ${telling.join(", ")} will ${target}.`);
  if (subscribed.length > 0) sentences.push(`${plural(subscribed.length, "subscription")} to it will tell nobody.`);
  return sentences;
}

export function DeletionConsequences({ name, config }: { name: string; config: TenantConfig }) {
  return (
    <Loaded state={useData((signal) => loadConsequences(name, config, signal), [])}>
      {(sentences) =>
        sentences.length > 0 ? <Warnings warnings={sentences} /> : <p>No rule or subscription uses it.</p>
      }
    </Loaded>
  );
}
