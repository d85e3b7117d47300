//! Keeps expired lines for an exact count that lags. It needs those that it has not counted or subtracted, and their
//! earlier copies.

use control::catalog::Catalog;
use control::catalog::counts::{COUNTED_SIGNAL, MAX_COMPACTOR_WAIT};
use model::duration::saturating_millis;
use model::{Signal, TenantId};

pub struct UncountedLines {
    oldest: Option<i64>,
}

impl UncountedLines {
    pub fn of_tenant(catalog: &Catalog, tenant: &TenantId) -> UncountedLines {
        let requests = catalog.deletes().tenant_requests(tenant).iter();
        let deleted = requests.filter(|request| catalog.waits_for_counts(tenant, request)).map(|request| request.start);
        UncountedLines { oldest: deleted.chain(catalog.oldest_uncounted_line(tenant)).min() }
    }

    /// Takes the oldest time within a retention, and returns the oldest that must not be destroyed.
    pub fn oldest_kept(&self, signal: Signal, unexpired: i64) -> i64 {
        let max_wait = saturating_millis(MAX_COMPACTOR_WAIT) * signal.units_per_milli();
        match self.oldest {
            Some(oldest) if signal == COUNTED_SIGNAL => oldest.clamp(unexpired.saturating_sub(max_wait), unexpired),
            _ => unexpired,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::due_deletes::DueDeletes;
    use crate::retention::expired_objects;
    use crate::settings::CompactorSettings;
    use crate::test_catalogs::{catalog_with, count_segments, segment_entry, tenant_entry, test_planner};
    use control::catalog::CatalogCommand;
    use control::deletes::DeleteCommand;
    use std::sync::Arc;
    use std::time::Duration;
    use tenancy::RetentionSettings;

    fn four_segments(counted: i64) -> Catalog {
        count_segments(catalog_with((0..4).map(|after| segment_entry(Signal::Logs, 0, after, 0))), counted)
    }

    #[test]
    fn expired_lines_wait_for_a_count_but_not_for_ever() {
        let retention = |_: &TenantId| RetentionSettings::default().with_period(Signal::Logs, Duration::from_secs(1));
        let overdue_ms = 2000 + saturating_millis(MAX_COMPACTOR_WAIT);
        for (counted, now_ms, is_kept) in [(4, 2000, false), (3, 2000, true), (3, overdue_ms, false)] {
            let catalog = four_segments(counted);
            assert_eq!(expired_objects(&catalog, now_ms, retention).is_empty(), is_kept);
            let due = DueDeletes::default().with_retention(&catalog, now_ms, retention);
            assert_eq!(due.oldest_kept(&tenant_entry("a").tenant, Signal::Logs) <= 0, is_kept);
        }
    }

    #[test]
    fn deleted_lines_do_not_expire_before_they_are_subtracted() {
        let mut catalog = four_segments(4);
        let tenant = tenant_entry("a").tenant;
        let query = r#"{a="b"}"#.into();
        let command = DeleteCommand::Request {
            tenant: tenant.clone(),
            signal: Signal::Logs,
            query,
            start: 1,
            end: 5,
            created: 0,
        };
        catalog.apply(&CatalogCommand::Delete { command, epoch: None }.encode());
        assert_eq!(UncountedLines::of_tenant(&catalog, &tenant).oldest_kept(Signal::Logs, 9), 1);
    }

    #[test]
    fn a_count_that_lags_stops_no_merge() {
        let settings = CompactorSettings { segment_age: Duration::ZERO, fan_in: 2, ..CompactorSettings::default() };
        for (counted, merged) in [(0, 4), (1, 3), (2, 2), (4, 4)] {
            let job = test_planner(&four_segments(counted), &settings, 1000, &Arc::default()).next_job();
            assert_eq!(job.map(|job| job.names().len()), Some(merged), "{counted} are counted");
        }
    }
}
