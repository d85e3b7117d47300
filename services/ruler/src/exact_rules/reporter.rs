//! Keeps the exact rules in the catalog equal to those of files and of the API.
//!
//! The ring alone assigns tenants to rulers. If two overlap briefly, the next check corrects an outdated report.

use super::report_plan::{LoadedGroups, ReportPlanner};
use crate::dispatcher::tenant_slot;
use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::sources::RuleSet;
use crate::sources::saved::SavedAlerting;
use control::alerting_store::DocumentKey;
use control::catalog::counts::CountDefinitions;
use control::state::FeatureVersion;
use model::TenantId;
use std::collections::BTreeMap;
use std::time::Duration;

const RULES_PATH: &str = "/counts/rules";
const DEFINE_PATH: &str = "/counts/define";
/// The catalog can be restored, and the ring can change, without a change of any rule.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Many changes of rules in a row cause few checks.
const MIN_CHECK_DISTANCE: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const FAILURES_BEFORE_WARNING: u64 = 30;

struct RuleReporter {
    ruler: Ruler,
    planners: BTreeMap<TenantId, ReportPlanner>,
}

/// Never returns.
pub async fn report_exact_rules(ruler: Ruler) {
    let mut rules = ruler.inner.sources.watch();
    let mut reporter = RuleReporter { ruler, planners: BTreeMap::new() };
    let mut failures_in_a_row = 0;
    loop {
        let current = rules.borrow_and_update().clone();
        match reporter.check_tenants(&current).await {
            Err(error) if current.groups.values().any(|group| group.is_exact) || !reporter.planners.is_empty() => {
                failures_in_a_row += 1;
                if failures_in_a_row == FAILURES_BEFORE_WARNING {
                    tracing::warn!(%error, "failed to report the exact rules; will retry");
                }
            }
            _ => failures_in_a_row = 0,
        }

        let pause = if failures_in_a_row > 0 { RETRY_INTERVAL } else { CHECK_INTERVAL };
        tokio::select! {
            Ok(()) = rules.changed() => tokio::time::sleep(MIN_CHECK_DISTANCE).await,
            () = node::sleep_aligned(pause) => {}
        }
    }
}

impl RuleReporter {
    /// The failure of one tenant does not keep the others from being checked.
    async fn check_tenants(&mut self, rules: &RuleSet) -> Result<(), RulerError> {
        let backend = &self.ruler.inner.backend;
        if !backend.is_supported_by_all(FeatureVersion::EXACT_COUNTS) {
            return Ok(());
        }

        let mut tenants: BTreeMap<TenantId, CountDefinitions> =
            backend.fetch_json(RULES_PATH, &TenantId::ouro(), REQUEST_TIMEOUT).await?;
        for group in rules.groups.values().filter(|group| group.is_exact) {
            tenants.entry(group.tenant.clone()).or_default();
        }
        let slots = backend.assigned_slots();
        tenants.retain(|tenant, _| slots.contains(&tenant_slot(tenant)));
        self.planners.retain(|tenant, _| tenants.contains_key(tenant));

        let mut outcome = Ok(());
        for (tenant, defined) in &tenants {
            if let Err(error) = self.check_tenant(tenant, defined).await {
                outcome = Err(error);
            }
        }
        outcome
    }

    async fn check_tenant(&mut self, tenant: &TenantId, defined: &CountDefinitions) -> Result<(), RulerError> {
        let Some(saved) = self.ruler.inner.documents.last_parsed(tenant) else { return Ok(()) };
        if self.plan(tenant, &saved, defined) == *defined {
            return Ok(());
        }

        // The copy may be older than what another ruler has reported.
        let saved = self.ruler.inner.documents.fetch(tenant).await?;
        let wanted = self.plan(tenant, &saved, defined);
        if wanted != *defined {
            let body = serde_json::to_vec(&wanted).map_err(RulerError::invalid)?;
            let backend = &self.ruler.inner.backend;
            // An older querier would drop the field, and recount.
            if wanted.values().any(|rule| rule.applies_from_now)
                && !backend.is_supported_by_all(FeatureVersion::RECOUNTS)
            {
                return Err(RulerError::Unavailable("the field `recount` needs all members upgraded".into()));
            }
            backend.post(DEFINE_PATH, "application/json", tenant.as_str(), body, REQUEST_TIMEOUT).await?;
        }
        Ok(())
    }

    fn plan(&mut self, tenant: &TenantId, saved: &SavedAlerting, defined: &CountDefinitions) -> CountDefinitions {
        let files = self.ruler.inner.sources.current_files();
        let in_files = files.groups_of(tenant).map(|(_, group)| group);
        let groups = in_files.chain(saved.groups.values().map(|saved| &saved.group));
        let loaded = LoadedGroups {
            groups: groups.filter(|group| group.is_exact).cloned().collect(),
            has_file_faults: !files.folder_faults.is_empty()
                || files.file_faults.iter().any(|(owner, _)| owner == tenant),
            has_saved_faults: saved.faults.keys().any(|key| matches!(key, DocumentKey::RuleGroup { .. })),
        };
        self.planners.entry(tenant.clone()).or_default().plan(&loaded, defined, self.ruler.settings().reload)
    }
}
