// The prices, and how days are combined.

import type { UsagePrices } from "../api/types";

export function PriceNote({ prices, isPublic }: { prices: UsagePrices; isPublic?: boolean }) {
  const byUnit = {
    "GB of logs sent": prices.log_gb,
    "million samples": prices.million_samples,
    "GB of spans sent": prices.span_gb ?? 0,
    "thousand series and month": prices.thousand_series_month,
    "stored GB and month": prices.stored_gb_month,
  };
  const parts = Object.entries(byUnit).flatMap(([unit, price]) => (price > 0 ? [`${price} per ${unit}`] : []));
  return (
    <p class="muted small">
      {parts.length > 0 && `Prices in ${prices.currency}: ${parts.join(", ")}. `}
      {parts.length === 0 && !isPublic && "To see costs, set web.prices. "}
      Days are in UTC. Over several days, series are those of the day with the most, and stored bytes those of the last
      day.
    </p>
  );
}
