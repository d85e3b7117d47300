//! Public links that show the use and cost of some tenants.
//!
//! They are stored like links of dashboards, with the further field `usage`. A querier of an older release ignores that
//! field, and shows a dashboard with one text and no queries.

use super::{MAX_DAYS, PublicDashboard, store_link};
use crate::api::documents::decode;
use crate::api::error::WebError;
use crate::api::request::{WebBackends, WebRequest};
use crate::api::usage::read_rows;
use axum::Json;
use axum::body::Bytes;
use control::catalog::object_name::LINK_FOLDER;
use integrity::usage_reports::{format_day, today};
use model::TenantId;
use model::clock::unix_millis;
use serde::{Deserialize, Serialize};
use serde_json::value::to_raw_value;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tenancy::TenantRight;

/// The projection needs the whole of this month.
const MIN_DAYS: u64 = 31;
/// Tenants times days. It bounds the answer to about 4 MB.
const MAX_ROWS: u64 = 20_000;
const OLDER_RELEASE_TEXT: &str = "This server is being upgraded, and cannot show use and cost yet. Try again later.";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UsageLinkRequest {
    title: String,
    tenants: BTreeSet<TenantId>,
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

pub async fn create_usage_link(request: WebRequest, json: Bytes) -> Result<Json<Value>, WebError> {
    let wanted: UsageLinkRequest = decode(&json)?;
    for tenant in &wanted.tenants {
        request.caller.recheck(tenant, TenantRight::Manage)?;
        request.caller.recheck(tenant, TenantRight::Read)?;
    }
    let (shown, usage) = wanted.into_link()?;
    // A tenant's managers must be able to see and revoke what is published about it.
    let keeper = request.managed_documents(LINK_FOLDER)?.tenant;
    if keeper != TenantId::ouro() && usage.tenants.iter().any(|tenant| *tenant != keeper) {
        return Err(WebError::Invalid(format!(
            "a link of {keeper} can show only {keeper}; several need the tenant ouro"
        )));
    }
    store_link(&request, shown, Some(usage)).await
}

impl UsageLinkRequest {
    fn into_link(self) -> Result<(PublicDashboard, PublicUsage), WebError> {
        let UsageLinkRequest { title, tenants, days, expires } = self;
        if !(MIN_DAYS..=MAX_DAYS).contains(&days) {
            return Err(WebError::Invalid(format!("days must be between {MIN_DAYS} and {MAX_DAYS}")));
        }
        let max_tenants = MAX_ROWS / days;
        if !(1..=max_tenants).contains(&(tenants.len() as u64)) {
            return Err(WebError::Invalid(format!("a link for {days} days can show 1 to {max_tenants} tenants")));
        }
        let dashboard =
            to_raw_value(&json!({"panels": [{"type": "text", "options": {"content": OLDER_RELEASE_TEXT}}]}))?;
        let shown = PublicDashboard { title, dashboard, queries: Vec::new(), range_seconds: days * 86_400, expires };
        Ok((shown, PublicUsage { tenants, days: days as u32, created_ms: unix_millis() }))
    }
}

impl PublicUsage {
    /// Returns what visitors see, as JSON.
    pub async fn render(&self, backends: &WebBackends) -> Result<Bytes, WebError> {
        let catalog = backends.querier.newest_catalog().await?;
        // Another team may get the name of a deleted tenant.
        let was_deleted = |tenant: &TenantId| {
            let mut requests = catalog.deletes().tenant_requests(tenant).iter();
            requests.any(|request| request.is_whole_tenant() && request.created >= self.created_ms)
        };
        let last = today();
        let first = last + 1 - i64::from(self.days);
        let is_shown = |tenant: &TenantId| self.tenants.contains(tenant) && !was_deleted(tenant);
        let rows = read_rows(backends, first..=last, is_shown).await?;
        let prices = &backends.settings.prices;
        let report = json!({ "from": format_day(first), "to": format_day(last), "prices": prices, "rows": rows });
        Ok(serde_json::to_vec(&report)?.into())
    }
}

#[cfg(test)]
mod tests {
    use super::super::StoredLink;
    use super::*;

    fn new_link(tenant_count: usize, days: u64) -> Result<(PublicDashboard, PublicUsage), WebError> {
        let tenants = (0..tenant_count).map(|index| TenantId::new(&format!("t{index}")).expect("a name")).collect();
        UsageLinkRequest { title: "Use".into(), tenants, days, expires: 1 }.into_link()
    }

    #[test]
    fn the_size_of_the_answer_is_bounded() {
        for (tenants, days, is_valid) in
            [(500, 31, true), (54, 366, true), (55, 366, false), (0, 31, false), (1, 0, false), (1, u64::MAX, false)]
        {
            assert_eq!(new_link(tenants, days).is_ok(), is_valid, "{tenants} tenants, {days} days");
        }
    }

    #[test]
    fn an_older_release_reads_a_dashboard_without_queries() {
        #[derive(Deserialize)]
        struct ReleasedLink {
            shown: PublicDashboard,
        }
        let (shown, usage) = new_link(1, 31).expect("a link");
        let json = serde_json::to_vec(&StoredLink { shown, usage: Some(usage), created_by: None, creators: None })
            .expect("JSON");
        let released: ReleasedLink = decode(&json).expect("a link");
        assert!(released.shown.queries.is_empty() && released.shown.dashboard.get().contains(OLDER_RELEASE_TEXT));
    }
}
