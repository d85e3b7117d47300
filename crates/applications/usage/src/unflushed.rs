//! Adds the rows that are still in heads to today's usage, and takes off the copies that no compactor has found yet.

use control::catalog::usage::DayUsage;
use integrity::usage_reports::today;
use querier::{Querier, QueryError, UnflushedUsage, UsageTenants};
use std::ops::RangeInclusive;

/// Returns the newest catalog, and what it lacks. `accepts_partial` is the client's `partial_response`.
pub async fn read_unflushed(
    querier: &Querier,
    days: &RangeInclusive<i64>,
    accepts_partial: Option<bool>,
    tenants: &UsageTenants,
) -> Result<UnflushedUsage, QueryError> {
    querier.read_unflushed_usage(days.clone(), today(), accepts_partial, tenants).await
}

/// The saved report can be newer than the catalog, and have some of the heads' rows. So it only rises to the totals of
/// the catalog and the heads. The same holds for the copies that it leaves out.
pub fn add_unflushed(report: &mut DayUsage, unflushed: &UnflushedUsage, day: i64) {
    for ((tenant, signal), rows) in unflushed.days.get(&day).into_iter().flatten() {
        if rows.sent.rows > 0 {
            report.entry(tenant.clone()).or_default().raise_sent(*signal, rows.sent, rows.duplicates);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::catalog::usage::{DuplicateUsage, SignalUsage};
    use model::{Signal, TenantId};
    use querier::SentRows;

    #[test]
    fn copies_are_taken_off_once_whoever_has_found_them() {
        let tenant = TenantId::anonymous();
        let sent = |rows| SignalUsage { rows, raw_bytes: 10 * rows, ..SignalUsage::default() };
        let copies = |rows| DuplicateUsage { rows, raw_bytes: 10 * rows };
        let rows = SentRows { sent: sent(20), duplicates: copies(5) };
        let days = [(7, [((tenant.clone(), Signal::Logs), rows)].into())].into();
        let unflushed = UnflushedUsage { days, ..UnflushedUsage::default() };

        for (saved_lines, saved_copies, want) in [(0, 0, 15), (18, 0, 15), (18, 5, 15), (30, 7, 23)] {
            let mut report = DayUsage::new();
            report.entry(tenant.clone()).or_default().raise_sent(Signal::Logs, sent(saved_lines), copies(saved_copies));
            add_unflushed(&mut report, &unflushed, 7);
            assert_eq!(report[&tenant].get(Signal::Logs), sent(want), "{saved_lines} {saved_copies}");
        }
    }
}
