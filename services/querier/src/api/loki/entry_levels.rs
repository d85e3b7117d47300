//! Gives every line of a response its `detected_level`, whether or not the query names that label.

use crate::log_reader::PlannedLogs;
use crate::log_rows::detected_levels;
use eval::tenant_label::TENANT_LABEL;
use logql::{LogqlExpr, LogqlOptions, StreamEntries};
use model::TenantId;
use std::sync::Arc;
use tenancy::TenantLimits;

/// The tenants whose lines get their levels after the query. Without any, `add_to` does nothing.
#[derive(Clone, Default)]
pub struct EntryLevels(Vec<(TenantId, Arc<TenantLimits>)>);

impl EntryLevels {
    /// If the query may change lines or labels, it must add the levels itself; `options` then tell it to.
    pub fn plan(expr: &LogqlExpr, lines: &PlannedLogs, options: &mut LogqlOptions) -> EntryLevels {
        if !detected_levels::can_add_after_query(expr) {
            options.needs_levels = true;
            return EntryLevels::default();
        }
        EntryLevels(lines.tenants.iter().map(|rows| (rows.tenant.clone(), rows.limits.clone())).collect())
    }

    /// Each stream gets them by the settings of its own tenant.
    pub fn add_to(&self, found: &mut [StreamEntries]) {
        for stream in found {
            let name = stream.labels.value(TENANT_LABEL);
            if let Some((_, limits)) = self.0.iter().find(|(tenant, _)| self.0.len() == 1 || tenant.as_str() == name) {
                detected_levels::add_to_entries(stream, &limits.discover);
            }
        }
    }
}
