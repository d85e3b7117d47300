// The prices, and how days are combined.

import type { HostingPrices, UsagePrices } from "../api/types";
import { pageUrl } from "../shell/router";

interface PriceNoteProps {
  prices: UsagePrices;
  hostingPrices?: HostingPrices;
  isPublic?: boolean;
}

export function PriceNote({ prices, hostingPrices, isPublic }: PriceNoteProps) {
  const text = listPrices({
    "GB of logs sent": prices.log_gb,
    "million samples": prices.million_samples,
    "GB of spans sent": prices.span_gb ?? 0,
    "thousand series and month": prices.thousand_series_month,
    "stored GB and month": prices.stored_gb_month,
  });
  return (
    <>
      <p class="muted small">
        {text && `Prices in ${prices.currency}: ${text}. `}
        {!text && !isPublic && "To see costs, set web.prices. "}
        Days are in UTC. Over several days, series are those of the day with the most, and stored bytes those of the
        last day.
      </p>
      {hostingPrices && <HostingNote prices={hostingPrices} currency={prices.currency} />}
    </>
  );
}

function HostingNote({ prices, currency }: { prices: HostingPrices; currency: string }) {
  const text = listPrices({
    "core hour": prices.core_hour,
    "GiB hour of memory": prices.memory_gib_hour,
    "million requests": prices.million_requests,
    "GB delivered": prices.delivered_gb,
  });
  return (
    <p class="muted small">
      Hosting is no part of these costs. <a href={pageUrl("reports")}>Reports</a> state its market value
      {text ? `, in ${currency}: ${text}.` : " if you set web.hosting_prices."}
    </p>
  );
}

/** Leaves out what is free. */
function listPrices(byUnit: Record<string, number>): string {
  const parts = Object.entries(byUnit).flatMap(([unit, price]) => (price > 0 ? [`${price} per ${unit}`] : []));
  return parts.join(", ");
}
