//! Keeps expired lines for an exact count that lags. It needs those that it has not counted, and their earlier copies.

use control::catalog::Catalog;
use control::catalog::counts::MAX_COMPACTOR_WAIT;
use model::duration::saturating_millis;
use model::{Signal, TenantId};

pub struct UncountedLines {
    oldest: Option<i64>,
}

impl UncountedLines {
    pub fn of_tenant(catalog: &Catalog, tenant: &TenantId) -> UncountedLines {
        UncountedLines { oldest: catalog.oldest_uncounted_line(tenant) }
    }

    /// Takes the oldest time within a retention, and returns the oldest that must not be destroyed.
    pub fn oldest_kept(&self, signal: Signal, unexpired: i64) -> i64 {
        let max_wait = saturating_millis(MAX_COMPACTOR_WAIT) * signal.units_per_milli();
        match self.oldest {
            Some(oldest) if signal == Signal::Logs => oldest.clamp(unexpired.saturating_sub(max_wait), unexpired),
            _ => unexpired,
        }
    }
}
