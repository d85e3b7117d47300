// The address of a search over "the last hour" also has the hour that is shown, so that its recipient sees the same.

import { useLayoutEffect } from "preact/hooks";
import { setParams, useParams } from "../shell/router";
import { rangeParams, useTimeRange } from "../shell/timeRange";

const SHOWN_RANGE = /^(\d{1,11})-(\d{1,11})$/;

/** Only the first address of a visit is somebody's link. A reload, or going back, moves the range to the present. */
let isFromLink = (performance.getEntriesByType("navigation")[0] as PerformanceNavigationTiming)?.type === "navigate";

export function useSharedRange(): void {
  const params = useParams();
  const range = useTimeRange();

  useLayoutEffect(() => {
    const shared = isFromLink ? SHOWN_RANGE.exec(params.get("shown") ?? "") : null;
    isFromLink = false;
    // The router never keeps the parameter, so that the links of the page do not have it.
    if (params.has("shown")) {
      const fixed = shared && rangeParams({ start: Number(shared[1]), end: Number(shared[2]) });
      return setParams({ shown: null, ...fixed }, { replace: true });
    }

    const followsClock = params.has("live") || (params.get("refresh") ?? "off") !== "off";
    // A bookmark of the plain page keeps showing the present.
    const isPlain = [...params.keys()].every((name) => name === "tenant");
    if (isPlain || followsClock || !range.to.startsWith("now")) return;
    const url = new URL(location.href);
    url.searchParams.set("shown", `${Math.floor(range.start)}-${Math.ceil(range.end)}`);
    history.replaceState(null, "", url);
  }, [params, range]);
}
