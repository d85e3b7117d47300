// What depends on a service, for the dialogs that rename and delete it.

import type { TitledSubscription } from "../alerts/subscriptions/subscriptions";
import { getOuro } from "../api/ouro";
import type { ListedService } from "../api/types";
import { useData } from "../api/useData";
import { Loaded } from "../components/Status";
import { useSession } from "../shell/session";
import { listPages, loadPage } from "../status/api";
import { listSubscribers } from "./api";

const describeSubscriber = ({ title, is_own, owner }: TitledSubscription) => (is_own ? title : `${title} of ${owner}`);

export function RenameNotice({ name }: { name: string }) {
  return (
    <p class="notice">
      Its entries on status pages, its history, its objective and its subscriptions follow it. Silences and past outages
      keep the name {name}.
    </p>
  );
}

/** `names` are all that the service has had. */
async function listPagesShowing(tenant: string, names: string[], signal: AbortSignal): Promise<string[]> {
  const uses = [];
  for (const { id, title, is_foreign } of await listPages(signal)) {
    if (is_foreign) {
      uses.push(`perhaps the status page “${title}”, which you cannot open`);
      continue;
    }
    const { applications = [] } = (await loadPage(id, signal)).definition;
    if (applications.some((entry) => entry.tenant === tenant && names.includes(entry.application)))
      uses.push(`the status page “${title}”`);
  }
  return uses;
}

export function DeletionNotice({ service: { name, former_names = [] } }: { service: ListedService }) {
  const { tenant } = useSession();
  const state = useData(async (signal) => {
    const [pages, { objectives }, subscribers] = await Promise.all([
      listPagesShowing(tenant, [name, ...former_names], signal),
      getOuro("objectives", { signal }),
      listSubscribers(name, signal),
    ]);
    const objective = Object.hasOwn(objectives, name) ? [`its objective of ${objectives[name].percent}%`] : [];
    return [...pages, ...objective, ...subscribers.map((one) => `the subscription ${describeSubscriber(one)}`)];
  }, []);

  return (
    <Loaded state={state}>
      {(uses) => (
        <>
          <p>Its source keeps its history.{uses.length === 0 && " No status page or objective uses it."}</p>
          {uses.length > 0 && (
            <p class="notice warning">
              This affects {uses.join(", ")}. They fall back on the undeclared service of that name, or else show
              nothing.
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}
