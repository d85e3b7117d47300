// Which applications are hosts, and the address of their dashboard.

import type { Params } from "../api/params";
import { prometheus } from "../api/query";
import type { Labels } from "../api/types";
import { useData } from "../api/useData";
import { type TimeRange, useTimeRange } from "../shell/timeRange";

/** One series for each host, or for each of its disks. */
export const HOST_SERIES = '{__name__=~"node_memory_MemTotal_bytes|node_filesystem_size_bytes"}';

/** All tiles share one request. Each refresh and each change of the tenant makes a new range. */
const requests = new WeakMap<TimeRange, Promise<Labels[]>>();

export function useHosts(isNeeded: boolean): Labels[] {
  const range = useTimeRange();
  const state = useData(async () => {
    if (!isNeeded) return [];
    if (!requests.has(range)) requests.set(range, prometheus.series(HOST_SERIES, range));
    return requests.get(range);
  }, [range, isNeeded]);
  return state.data ?? [];
}

/** The hosts of a job are one application. The dashboard opens with the one that `reason` names. */
export function hostDashboard(hosts: Labels[], application: string, reason?: string | null): Params | undefined {
  const own = hosts.filter((labels) => namesOf(labels).includes(application));
  if (own.length === 0) return undefined;
  const words = reason?.split(/[:;,]?\s/) ?? [];
  const named = own.find(({ node, instance }) => words.includes(node ?? instance));
  return { id: "host", "var-host": (named ?? own[0]).instance };
}

function namesOf({ service_name, app, application, service, job, instance }: Labels) {
  return service_name ? [service_name] : [app, application, service, job, job?.split("/").at(-1), instance];
}
