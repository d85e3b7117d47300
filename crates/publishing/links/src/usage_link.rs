//! Public links that show the use and cost of some tenants.
//!
//! They are stored and described like links of dashboards, with the further field `usage` and without panels.

use crate::error::PublicLinkError;
use crate::public_dashboard::{MAX_DAYS, PublicDashboard};
use bytes::Bytes;
use documents::was_deleted_since;
use integrity::usage_reports::{format_day, today};
use model::TenantId;
use model::clock::unix_millis;
use objects::{ObjectStorage, ObjectStorageError};
use querier::UnflushedUsage;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::to_raw_value;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use usage::{UsagePrices, UsageViewer, read_current_rows};

/// The projection needs the whole of this month.
const MIN_DAYS: u64 = 31;
/// Tenants times days. It bounds the answer to about 4 MB.
const MAX_ROWS: u64 = 20_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UsageLinkRequest {
    title: String,
    pub tenants: BTreeSet<TenantId>,
    days: u64,
    expires: u64,
}

#[derive(Serialize, Deserialize)]
pub struct PublicUsage {
    pub tenants: BTreeSet<TenantId>,
    /// Ending with today.
    days: u32,
    created_ms: i64,
}

impl UsageLinkRequest {
    /// `keeper` is the tenant that gets the link.
    pub fn into_link(self, keeper: &TenantId) -> Result<(PublicDashboard, PublicUsage), PublicLinkError> {
        let UsageLinkRequest { title, tenants, days, expires } = self;
        if !(MIN_DAYS..=MAX_DAYS).contains(&days) {
            return Err(PublicLinkError::Invalid(format!("days must be between {MIN_DAYS} and {MAX_DAYS}")));
        }
        let max_tenants = MAX_ROWS / days;
        if !(1..=max_tenants).contains(&(tenants.len() as u64)) {
            return Err(PublicLinkError::Invalid(format!(
                "a link for {days} days can show 1 to {max_tenants} tenants"
            )));
        }
        // A tenant's managers must be able to see and revoke what is published about it.
        if *keeper != TenantId::ouro() && tenants.iter().any(|tenant| tenant != keeper) {
            let text = format!("a link of {keeper} can show only {keeper}; several need the tenant ouro");
            return Err(PublicLinkError::Invalid(text));
        }

        let dashboard = to_raw_value(&json!({"panels": []}))?;
        let shown = PublicDashboard { title, dashboard, queries: Vec::new(), range_seconds: days * 86_400, expires };
        Ok((shown, PublicUsage { tenants, days: days as u32, created_ms: unix_millis() }))
    }
}

impl PublicUsage {
    pub(crate) fn days(&self) -> RangeInclusive<i64> {
        let last = today();
        last + 1 - i64::from(self.days)..=last
    }

    /// Returns what visitors see, as JSON.
    pub(crate) async fn render(
        &self,
        unflushed: &UnflushedUsage,
        store: &ObjectStorage,
        prices: &UsagePrices,
    ) -> Result<Bytes, ObjectStorageError> {
        let catalog = &*unflushed.catalog;
        let (first, last) = self.days().into_inner();
        let is_shown =
            |tenant: &TenantId| self.tenants.contains(tenant) && !was_deleted_since(catalog, tenant, self.created_ms);
        let rows = read_current_rows(unflushed, store, prices, first..=last, UsageViewer::Team, is_shown).await?;
        let report = json!({ "from": format_day(first), "to": format_day(last), "prices": prices, "rows": rows });
        Ok(report.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_link(tenant_count: usize, days: u64) -> Result<(PublicDashboard, PublicUsage), PublicLinkError> {
        let tenants = (0..tenant_count).map(|index| TenantId::new(&format!("t{index}")).expect("a name")).collect();
        UsageLinkRequest { title: "Use".into(), tenants, days, expires: 1 }.into_link(&TenantId::ouro())
    }

    #[test]
    fn the_size_of_the_answer_is_bounded() {
        for (tenants, days, is_valid) in
            [(500, 31, true), (54, 366, true), (55, 366, false), (0, 31, false), (1, 0, false), (1, u64::MAX, false)]
        {
            assert_eq!(new_link(tenants, days).is_ok(), is_valid, "{tenants} tenants, {days} days");
        }
    }
}
