// Use and cost behind a public link. Its state is not in the address, whose fragment has the secret.

import "./usage.css";
import { useState } from "preact/hooks";
import type { PublicUsageReport } from "../api/types";
import { Empty } from "../components/Status";
import { MonthSummary } from "./MonthSummary";
import { PriceNote } from "./PriceNote";
import { groupRows, listDays, rankParts } from "./totals";
import { chooseMeasure, UsageChart } from "./UsageChart";
import { UsageTable } from "./UsageTable";

export function PublicUsage({ title, report }: { title: string; report: PublicUsageReport }) {
  const { from, to, prices, rows } = report;
  const [name, setName] = useState<string | null>(null);
  const measure = chooseMeasure(prices, name);
  const tenants = groupRows(rows, ({ tenant }) => tenant);
  const view = { parts: rankParts(tenants, measure), prices, measure };

  return (
    <>
      <div class="row">
        <h1>{title}</h1>
        <p class="muted">
          {from} to {to}
        </p>
      </div>
      {rows.length === 0 ? (
        <Empty title="Nothing was stored on these days" />
      ) : (
        <>
          <MonthSummary rows={rows} prices={prices} today={to} />
          <UsageChart {...view} days={listDays(from, to)} onMeasure={setName} />
          <UsageTable {...view} by="tenant" />
          <PriceNote prices={prices} isPublic />
        </>
      )}
    </>
  );
}
