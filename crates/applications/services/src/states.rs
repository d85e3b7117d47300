//! Reads the minutes of services from their rows. Tiles, pages and budgets all take them from here.

use crate::declaration::{ServiceDeclaration, ServiceDeclarations};
use crate::directory::ServiceDirectory;
use crate::error::ServiceError;
use crate::figures::group_by_tenant;
use model::{TenantId, TimeRange};
use querier::{QueryContext, QueryError};
use requests::{LINE_SOURCE, MAX_SAMPLE_GAP_MS, MeasuredSources, MeasuringPlan, PROBE_SOURCE, RecentMinutes};
use requests::{SiteNames, SourceSelection, recent_range, select_default_minutes, select_minutes, without_provider};
use requests::{measure_named, measure_sources};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

/// A site often breaks together with the bucket. After this time, the rows of heads must do.
const OBJECT_TIMEOUT: Duration = Duration::from_secs(6);

/// What a read of minutes may rest on.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum MinuteRows {
    /// For sums over the whole time. The read fails if the bucket does.
    All,
    /// For states, which the last minutes can show. Earlier ones are empty if the bucket cannot be read.
    AtLeastHeads,
}

#[derive(Default)]
pub struct ServiceMinutes {
    pub minutes: RecentMinutes,
    /// The applications and sites that are its sources, with their tenants.
    pub feeders: BTreeSet<(TenantId, String)>,
}

impl ServiceMinutes {
    /// Has no minutes, and the feeders that the declaration names.
    pub fn unread(declaration: &ServiceDeclaration) -> ServiceMinutes {
        let mut service = ServiceMinutes::default();
        for (tenant, selection) in declaration.list_selections() {
            for feeder in list_feeders(&MeasuredSources::new(), &SiteNames::default(), &selection) {
                service.feeders.insert((tenant.clone(), feeder.to_owned()));
            }
        }
        service
    }
}

impl ServiceDirectory {
    /// Returns the last `minutes` of each of the named services. One without a declaration has the default choice.
    pub async fn read_minutes(
        &self,
        tenant: &TenantId,
        declarations: &ServiceDeclarations,
        mut names: BTreeSet<String>,
        minutes: usize,
        now_ms: i64,
        rows: MinuteRows,
    ) -> Result<BTreeMap<String, RecentMinutes>, ServiceError> {
        let mut declared = declarations.clone();
        declared.retain(|name, _| names.remove(name));

        let mut all = self.read_application_minutes(tenant, names, minutes, now_ms, rows).await?;
        for (name, service) in self.read_service_minutes(&declared, minutes, now_ms, rows).await? {
            all.insert(name, service.minutes);
        }
        Ok(all)
    }

    /// Returns the last `minutes` of each of the declared services.
    pub async fn read_service_minutes(
        &self,
        declarations: &ServiceDeclarations,
        minutes: usize,
        now_ms: i64,
        rows: MinuteRows,
    ) -> Result<BTreeMap<String, ServiceMinutes>, ServiceError> {
        let range = recent_range(now_ms, minutes);
        let mut all = BTreeMap::from_iter(declarations.keys().map(|name| (name.clone(), ServiceMinutes::default())));
        for (tenant, wanted) in group_by_tenant(declarations) {
            let selections = Vec::from_iter(wanted.iter().map(|(_, selection)| selection));
            let plan = plan_selections(&selections, range);
            let measured = self.measure(tenant, rows, move |context| plan.measure(context)).await?;
            let mut sites = SiteNames::default();
            sites.add_routes(&measured);
            for (name, selection) in wanted {
                let Some(ServiceMinutes { minutes: own, feeders }) = all.get_mut(name) else { continue };
                for feeder in list_feeders(&measured, &sites, &selection) {
                    feeders.insert((tenant.clone(), feeder.to_owned()));
                }
                if selection.source == PROBE_SOURCE {
                    own.probes = select_minutes(&measured, &selection, range);
                } else if declarations[name].requests.as_ref().is_some_and(|requests| requests.shows_availability()) {
                    own.requests = select_minutes(&measured, &selection, range);
                }
            }
        }
        Ok(all)
    }

    /// Returns the last `minutes` of each of some applications or sites, from the sources that their figures would choose.
    pub async fn read_application_minutes(
        &self,
        tenant: &TenantId,
        names: BTreeSet<String>,
        minutes: usize,
        now_ms: i64,
        rows: MinuteRows,
    ) -> Result<BTreeMap<String, RecentMinutes>, ServiceError> {
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        let range = recent_range(now_ms, minutes);
        let wanted = names.clone();
        let measured = self.measure(tenant, rows, move |context| measure_named(context, &wanted, range)).await?;
        Ok(node::run_blocking(|| select_default_minutes(&measured, &names, range)))
    }

    async fn measure(
        &self,
        tenant: &TenantId,
        rows: MinuteRows,
        work: impl Fn(&QueryContext) -> Result<MeasuredSources, QueryError> + Clone + Send + Sync + 'static,
    ) -> Result<MeasuredSources, ServiceError> {
        let admitted = self.admit(tenant)?.for_own_reads();
        let querier = &self.counts.querier;
        let read_all = measure_sources(querier, &admitted, work.clone(), false);
        let read = match rows {
            MinuteRows::All => read_all.await,
            MinuteRows::AtLeastHeads => match timeout(OBJECT_TIMEOUT, read_all).await {
                Ok(Ok(read)) => Ok(read),
                _ => measure_sources(querier, &admitted, work, true).await,
            },
        };
        Ok(read.map_err(|error| ServiceError::of_source(tenant, &error))?.0)
    }
}

/// A name without rows counts too, since its application may be silent.
fn list_feeders<'a>(all: &'a MeasuredSources, sites: &'a SiteNames, selection: &'a SourceSelection) -> Vec<&'a str> {
    if selection.sites.is_empty() {
        return selection.applications.iter().map(String::as_str).collect();
    }
    let selected = all.keys().filter(|key| selection.matches(key));
    if selection.source == PROBE_SOURCE {
        // One application can stand for all targets of a prober.
        let has_other_target = |name: &str| {
            all.keys().any(|other| other.is_probe() && other.application == name && !selection.matches(other))
        };
        return selected.map(|key| key.application.as_str()).filter(|name| !has_other_target(name)).collect();
    }

    let mut feeders = Vec::from_iter(selection.sites.iter().map(|site| without_provider(site)));
    for key in selected {
        feeders.push(sites.site_of(key));
        // An agent can name the lines of a proxy after their sites.
        if key.application == key.backend {
            feeders.push(&key.application);
        }
    }
    feeders
}

fn plan_selections(selections: &[&SourceSelection], range: TimeRange) -> MeasuringPlan {
    let (of_lines, others): (Vec<&SourceSelection>, Vec<_>) =
        selections.iter().partition(|own| own.source == LINE_SOURCE);
    let mut line_applications = None;
    if of_lines.iter().all(|selection| !selection.applications.is_empty()) {
        line_applications = Some(of_lines.iter().flat_map(|selection| selection.applications.clone()).collect());
    }
    let samples = if others.is_empty() { TimeRange::EMPTY } else { range };
    let needs_counters = others.iter().any(|selection| selection.source != PROBE_SOURCE);
    MeasuringPlan {
        samples,
        counter_lookback_ms: needs_counters.then_some(MAX_SAMPLE_GAP_MS),
        lines: range,
        line_applications,
    }
}
