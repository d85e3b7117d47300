//! Keeps the exact rules in the catalog equal to those of files and of the API.
//!
//! The ring alone assigns tenants to rulers. If two overlap briefly, the next check corrects an outdated report.

use super::report_plan::{LoadedGroups, ReportPlanner};
use crate::error::RulerError;
use crate::ruler::Ruler;
use crate::sources::RuleSet;
use crate::sources::saved::SavedAlerting;
use control::alerting_store::DocumentKey;
use control::catalog::counts::CountDefinitions;
use model::{TenantId, lock};
use node::ProcessNode;
use scheduler::{JobPolicy, NextTurn, PeriodicJob, start_job};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

const RULES_PATH: &str = "/counts/rules";
const DEFINE_PATH: &str = "/counts/define";
/// The catalog can be restored, and the ring can change, without a change of any rule.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Many changes of rules in a row cause few checks.
const MIN_CHECK_DISTANCE: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const FAILURES_BEFORE_WARNING: u32 = 30;

struct RuleReporter {
    ruler: Ruler,
    rule_changes: tokio::sync::Mutex<watch::Receiver<Arc<RuleSet>>>,
    last_fetched: Mutex<Arc<DefinedRules>>,
}

/// The exact rules in the catalog.
struct DefinedRules {
    requested_at: Instant,
    tenants: BTreeMap<TenantId, CountDefinitions>,
}

#[derive(Default)]
struct ReportedTenant {
    planner: ReportPlanner,
    /// The end of the last attempt to report. Rules that were requested before it may be outdated.
    attempted_at: Option<Instant>,
}

pub fn start_reporting(ruler: &Ruler, node: &ProcessNode) {
    let policy = JobPolicy {
        first_retry_pause: RETRY_INTERVAL,
        max_retry_pause: RETRY_INTERVAL,
        failures_before_warning: FAILURES_BEFORE_WARNING,
        ..JobPolicy::new("exact_rules", CHECK_INTERVAL)
    };
    let reporter = RuleReporter {
        ruler: ruler.clone(),
        rule_changes: tokio::sync::Mutex::new(ruler.inner.sources.watch()),
        last_fetched: Mutex::new(Arc::new(DefinedRules { requested_at: Instant::now(), tenants: BTreeMap::new() })),
    };
    start_job(node, ruler.inner.backend.mesh(), policy, reporter);
}

impl PeriodicJob for RuleReporter {
    type Subject = TenantId;
    type State = ReportedTenant;
    type Error = RulerError;

    fn owner_key(tenant: &TenantId) -> Option<&str> {
        Some(tenant.as_str())
    }

    async fn list_subjects(&self) -> Result<Vec<TenantId>, RulerError> {
        let fetched = self.fetch_defined().await;

        let rules = self.ruler.inner.sources.current();
        let mut tenants = Vec::from_iter(lock(&self.last_fetched).tenants.keys().cloned());
        tenants.extend(rules.groups.values().filter(|group| group.is_exact).map(|group| group.tenant.clone()));
        // Without exact rules, a failure needs neither quick retries nor a warning.
        if !tenants.is_empty() {
            fetched?;
        }
        Ok(tenants)
    }

    async fn wait_for_change(&self) {
        let mut rules = self.rule_changes.lock().await;
        // The channel stays open as long as the ruler exists.
        let _ = rules.changed().await;
        tokio::time::sleep(MIN_CHECK_DISTANCE).await;
        rules.mark_unchanged();
    }

    async fn run_turn(&self, tenant: &TenantId, state: &mut ReportedTenant) -> Result<NextTurn, RulerError> {
        let mut all = lock(&self.last_fetched).clone();
        if state.attempted_at.is_some_and(|time| all.requested_at <= time) {
            all = self.fetch_defined().await?;
        }
        let defined = all.tenants.get(tenant).cloned().unwrap_or_default();

        let Some(saved) = self.ruler.inner.documents.last_parsed(tenant) else { return Ok(NextTurn::AfterListing) };
        if self.plan(tenant, &mut state.planner, &saved, &defined) != defined {
            let result = self.report(tenant, &mut state.planner, &defined).await;
            state.attempted_at = Some(Instant::now());
            result?;
        }
        Ok(NextTurn::AfterListing)
    }
}

impl RuleReporter {
    async fn fetch_defined(&self) -> Result<Arc<DefinedRules>, RulerError> {
        let requested_at = Instant::now();
        let tenants = self.ruler.inner.backend.fetch_json(RULES_PATH, &TenantId::ouro(), REQUEST_TIMEOUT).await?;
        let fetched = Arc::new(DefinedRules { requested_at, tenants });
        *lock(&self.last_fetched) = fetched.clone();
        Ok(fetched)
    }

    async fn report(
        &self,
        tenant: &TenantId,
        planner: &mut ReportPlanner,
        defined: &CountDefinitions,
    ) -> Result<(), RulerError> {
        // The copy may be older than what another ruler has reported.
        let saved = self.ruler.inner.documents.fetch(tenant).await?;
        let wanted = self.plan(tenant, planner, &saved, defined);
        if wanted != *defined {
            let body = serde_json::to_vec(&wanted).map_err(RulerError::invalid)?;
            let backend = &self.ruler.inner.backend;
            backend.post(DEFINE_PATH, "application/json", tenant.as_str(), body, REQUEST_TIMEOUT).await?;
        }
        Ok(())
    }

    fn plan(
        &self,
        tenant: &TenantId,
        planner: &mut ReportPlanner,
        saved: &SavedAlerting,
        defined: &CountDefinitions,
    ) -> CountDefinitions {
        let files = self.ruler.inner.sources.current_files();
        let in_files = files.groups_of(tenant).map(|(_, group)| group);
        let groups = in_files.chain(saved.groups.values().map(|saved| &saved.group));
        let loaded = LoadedGroups {
            groups: groups.filter(|group| group.is_exact).cloned().collect(),
            has_file_faults: !files.folder_faults.is_empty()
                || files.file_faults.iter().any(|(owner, _)| owner == tenant),
            has_saved_faults: saved.faults.keys().any(|key| matches!(key, DocumentKey::RuleGroup { .. })),
        };
        planner.plan(&loaded, defined, self.ruler.settings().reload)
    }
}
