// The switch "Tell me when something here breaks". That of the tenant loads the subscriptions for those of the tiles.

import "./subscriptions.css";
import { useLayoutEffect, useState } from "preact/hooks";
import { ApiError } from "../../api/http";
import { useData } from "../../api/useData";
import { isRepeatedClick } from "../../components/doubleClick";
import { ErrorNotice } from "../../components/Status";
import { pageUrl } from "../../shell/router";
import { useSession } from "../../shell/session";
import { Store, useStore } from "../../shell/store";
import { useTimeRange } from "../../shell/timeRange";
import {
  fetchSubscriptions,
  isSwitchedOn,
  NEEDS_EDIT,
  NOT_JUDGING,
  switchSubscription,
  switchTitle,
  type TitledSubscriptions,
} from "./subscriptions";

interface LoadedSubscriptions {
  list: TitledSubscriptions;
  reload: () => void;
}

const loaded = new Store<LoadedSubscriptions | undefined>(undefined);

export function TenantSwitch() {
  const { canEdit, hasSeveralTenants, tenant } = useSession();
  if (hasSeveralTenants) return null;
  return canEdit ? <TenantSwitchRow key={tenant} /> : <p class="muted small">{NEEDS_EDIT}</p>;
}

/** Needs a `TenantSwitch` on its page. */
export function ApplicationSwitch({ name }: { name: string }) {
  const current = useStore(loaded);
  return current?.list.is_judging ? <SubscriptionSwitch {...current} application={name} /> : null;
}

function TenantSwitchRow() {
  const { data: list, error, reload } = useData(fetchSubscriptions, [useTimeRange()]);
  useLayoutEffect(() => {
    loaded.set(list && { list, reload });
    return () => loaded.set(undefined);
  }, [list]);

  // Home itself says so if the server cannot be reached.
  const isOffline = error instanceof ApiError && error.status === 0;
  if (error && !isOffline) return <p class="muted small">Cannot load your subscriptions: {error.message}</p>;
  if (!list) return <div class="subscription-row" />;
  if (!list.is_judging) return <p class="muted small">{NOT_JUDGING}</p>;

  const own = list.subscriptions.filter(({ is_own }) => is_own);
  return (
    <div class="row subscription-row">
      <SubscriptionSwitch list={list} reload={reload} />
      {own.length > 0 && (
        <a class="small truncate" href={pageUrl("alerts", { view: "notifications" })}>
          {own.map(({ title }) => title).join(", ")}
        </a>
      )}
      {own.some(({ is_confirmed }) => !is_confirmed) && <span class="badge warning">not confirmed</span>}
      {own.some(({ last_error }) => last_error) && <span class="badge error">messages do not arrive</span>}
    </div>
  );
}

function SubscriptionSwitch({ list, reload, application }: LoadedSubscriptions & { application?: string }) {
  const [error, setError] = useState<Error>();
  const usable = list.subscriptions.filter(({ is_own, is_confirmed }) => is_own && is_confirmed);
  const active = usable.filter((subscription) => isSwitchedOn(subscription, application));
  const isInherited = active.length === 0 && usable.some(({ is_for_tenant }) => is_for_tenant);

  async function toggle() {
    setError(undefined);
    if (usable.length === 0) return (await import("./SubscriptionForm")).openSubscriptionForm(list, application);

    const turnsOn = active.length === 0;
    const changed = turnsOn ? usable : active;
    // On an open server, some of them are other people's.
    const question = `Turn it ${turnsOn ? "on" : "off"} for ${changed.map(({ title }) => title).join(" and ")}?`;
    if (changed.length > 1 && !confirm(question)) return;
    for (const subscription of changed) await switchSubscription(subscription, turnsOn, application);
    reload();
  }

  return (
    <>
      <button
        type="button"
        role="switch"
        class={application === undefined ? "subscription-switch" : "subscription-switch small"}
        aria-checked={isInherited || active.length > 0}
        disabled={isInherited}
        title={isInherited ? "It is on for all services here" : undefined}
        onClick={(event) => isRepeatedClick(event) || toggle().catch(setError)}
      >
        {switchTitle(application && "this")}
      </button>
      {error && <ErrorNotice error={error} />}
    </>
  );
}
