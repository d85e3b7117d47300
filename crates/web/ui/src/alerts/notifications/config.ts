// The tenant's own Alertmanager configuration. Changes keep every field that they do not concern.

import { ApiError, request, requestJson } from "../../api/http";
import type {
  AlertmanagerReceiver,
  ConfigChange,
  ConfigWarnings,
  IntegrationOutcome,
  ReceiverConfig,
  ReceiverTest,
  RouteConfig,
  StoredConfig,
  TenantConfig,
} from "../../api/types";
import { fetchList } from "../alertmanager";

export type ConfigFields = Record<string, unknown>;

/** The kinds that the form can edit. The server has more. */
export const DESTINATION_KINDS = [
  "slack",
  "discord",
  "telegram",
  "msteamsv2",
  "mattermost",
  "email",
  "webhook",
  "pagerduty",
  "opsgenie",
  "pushover",
] as const;

/** What Alertmanager calls an integration. */
export interface Destination {
  kind: (typeof DESTINATION_KINDS)[number];
  fields: ConfigFields;
}

/** An alert with this label goes to the receiver that it names. */
export const RECEIVER_LABEL = "notify";
export const REWRITE_WARNING =
  "Saving rewrites the YAML of this tenant's notifications. Its settings stay, but its comments and anchors do not.";
const NOBODY = "nobody";
const PATH = "api/v1/alerts/config";

export async function readConfig(signal?: AbortSignal): Promise<StoredConfig> {
  return (await request(PATH, { signal })).json();
}

/** Returns the server's warnings. Fails if someone else has saved since `version` was read. */
export async function writeConfig(body: ConfigChange) {
  const response = await request(PATH, { method: "PUT", body }).catch((error: unknown) => {
    if (!(error instanceof ApiError) || error.status !== 409) throw error;
    throw new Error("Someone else has changed the notifications. Copy your changes, then open this form again.");
  });
  return response.status === 204 ? [] : ((await response.json()) as ConfigWarnings).warnings;
}

/** Applies a change to the newest configuration. */
export async function updateConfig(change: (config: TenantConfig | null) => TenantConfig): Promise<void> {
  const { version, text, config } = await readConfig();
  if (text !== null && !config) throw new Error("This configuration can only be edited as YAML.");
  const changed = change(config);
  if (changed !== config) await writeConfig({ version, config: changed });
}

/** Needs the right `manage` only if the route is missing. */
export async function routeByLabel(name: string): Promise<void> {
  const receivers = await fetchList("receivers", new AbortController().signal).catch(() => []);
  if (receivers.some((receiver) => receiver.name === name && receiver.isSelectable)) return;

  await updateConfig((config) => {
    if (!config || !findReceiver(config, name)) throw new Error(`The receiver ${name} no longer exists.`);
    return withLabelRoute(config, name);
  });
}

export const sendTest = (body: ReceiverTest) =>
  requestJson<IntegrationOutcome[]>("api/v1/alerts/test", {
    method: "POST",
    body,
  });

export const rewriteLoses = ({ text }: StoredConfig) => /(^|\s)(#|&\w)/.test(text ?? "");

export const findReceiver = (config: TenantConfig | null, name: string) =>
  config?.receivers.find((receiver) => receiver.name === name);

export const destinationsOf = (receiver: ReceiverConfig): Destination[] =>
  DESTINATION_KINDS.flatMap((kind) =>
    ((receiver[`${kind}_configs`] ?? []) as ConfigFields[]).map((fields) => ({ kind, fields })),
  );

/** The kinds of all its integrations, also of those that the form cannot edit. */
export const kindsOf = (receiver: ReceiverConfig): string[] =>
  Object.entries(receiver)
    .filter(([key, list]) => key.endsWith("_configs") && Array.isArray(list) && list.length > 0)
    .map(([key]) => key.slice(0, -"_configs".length));

/** Replaces what `destinationsOf` returns, and keeps the rest. */
export function withDestinations(before: ReceiverConfig, destinations: Destination[]): ReceiverConfig {
  const receiver = { ...before };
  for (const kind of DESTINATION_KINDS) delete receiver[`${kind}_configs`];
  for (const { kind, fields } of destinations) ((receiver[`${kind}_configs`] ??= []) as ConfigFields[]).push(fields);
  return receiver;
}

const labelMatcher = (name: string) => `${RECEIVER_LABEL}=${JSON.stringify(name)}`;

const isLabelRoute = ({ receiver, matchers }: RouteConfig) =>
  matchers?.length === 1 && matchers[0] === labelMatcher(receiver ?? "");

export const hasLabelRoute = ({ route }: TenantConfig, name: string) =>
  Boolean(route.routes?.some((child) => child.receiver === name && isLabelRoute(child)));

/** Whether an alert that names no receiver can reach another than the default. */
const needsRoutes = ({ route }: TenantConfig) => Boolean(route.routes?.some((child) => !isLabelRoute(child)));

/**
 * Returns who gets the alerts that name no receiver: its name, `null` for nobody, or `undefined` if routes decide.
 * `reachable` also has the receivers of the installation. Only those who manage the tenant know `config`.
 */
export function findDefault(config: TenantConfig | null | undefined, reachable: AlertmanagerReceiver[]) {
  const notifying = reachable.filter(({ integrations }) => integrations.length > 0);
  if (!config) return notifying.length > 0 ? undefined : null;
  if (needsRoutes(config) || notifying.some(({ name }) => !findReceiver(config, name))) return undefined;
  const receiver = findReceiver(config, config.route.receiver);
  return receiver && kindsOf(receiver).length > 0 ? receiver.name : null;
}

/** The route comes first, because the first route that matches ends the search. */
function withLabelRoute(config: TenantConfig, name: string): TenantConfig {
  if (hasLabelRoute(config, name)) return config;
  const routes = [{ receiver: name, matchers: [labelMatcher(name)] }, ...(config.route.routes ?? [])];
  return { ...config, route: { ...config.route, routes } };
}

/** The root route needs a receiver, so "no default" is one without destinations. */
function withoutDefault(config: TenantConfig, leaving: string): TenantConfig {
  const silent = config.receivers.find((other) => other.name !== leaving && kindsOf(other).length === 0);
  let name = NOBODY;
  while (findReceiver(config, name)) name += "_";
  const receivers = silent ? config.receivers : [...config.receivers, { name }];
  return { ...config, receivers, route: { ...config.route, receiver: silent?.name ?? name } };
}

/** Adds or replaces a receiver. The default one gets the alerts that no route takes. */
export function withReceiver(before: TenantConfig | null, receiver: ReceiverConfig, isDefault: boolean): TenantConfig {
  const { name } = receiver;
  let config = before ?? { route: { receiver: name, group_by: ["alertname"] }, receivers: [] };
  const receivers = findReceiver(config, name)
    ? config.receivers.map((other) => (other.name === name ? receiver : other))
    : [...config.receivers, receiver];
  config = withLabelRoute({ ...config, receivers }, name);

  const former = findReceiver(config, config.route.receiver)!;
  if (!isDefault) return former.name === name ? withoutDefault(config, name) : config;
  // A receiver that no route names would vanish from the list.
  if (kindsOf(former).length > 0) config = withLabelRoute(config, former.name);
  return { ...config, route: { ...config.route, receiver: name } };
}

export function withoutReceiver(before: TenantConfig, name: string): TenantConfig {
  const config = before.route.receiver === name ? withoutDefault(before, name) : before;
  const routes = config.route.routes?.filter((child) => child.receiver !== name || !isLabelRoute(child));
  const usesIt = (route: RouteConfig): boolean => route.receiver === name || Boolean(route.routes?.some(usesIt));
  if (routes?.some(usesIt)) throw new Error(`A route sends alerts to ${name}. Change it under “Edit as YAML” first.`);
  const receivers = config.receivers.filter((receiver) => receiver.name !== name);
  return { ...config, receivers, route: { ...config.route, routes } };
}
