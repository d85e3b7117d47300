//! Reads the latest minutes of services from their rows. They are not flushed yet, so no figure has them.

use crate::ServiceDirectory;
use crate::declaration::ServiceDeclarations;
use crate::error::ServiceError;
use crate::figures::group_by_tenant;
use model::{TenantId, TimeRange};
use requests::{LINE_SOURCE, MAX_SAMPLE_GAP_MS, MeasuredSources, MeasuringPlan, PROBE_SOURCE, RecentMinutes};
use requests::{SourceSelection, choose_recent_source, recent_range, select_minutes};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::timeout;

/// A site often breaks together with the bucket. After this time, the rows of heads must do.
const OBJECT_TIMEOUT: Duration = Duration::from_secs(6);

impl ServiceDirectory {
    /// Returns the last `minutes` of each of the declared services.
    pub async fn read_service_minutes(
        &self,
        declarations: &ServiceDeclarations,
        minutes: usize,
        now_ms: i64,
    ) -> Result<BTreeMap<String, RecentMinutes>, ServiceError> {
        let range = recent_range(now_ms, minutes);
        let mut all = BTreeMap::from_iter(declarations.keys().map(|name| (name.clone(), RecentMinutes::default())));
        for (tenant, wanted) in group_by_tenant(declarations) {
            let selections = Vec::from_iter(wanted.iter().map(|(_, selection)| selection));
            let measured = self.measure(tenant, plan_selections(&selections, range)).await?;
            for (name, selection) in wanted {
                let Some(own) = all.get_mut(name) else { continue };
                if selection.source == PROBE_SOURCE {
                    own.probes = select_minutes(&measured, &selection, range);
                } else if declarations[name].requests.as_ref().is_some_and(|requests| requests.shows_availability()) {
                    own.requests = select_minutes(&measured, &selection, range);
                }
            }
        }
        Ok(all)
    }

    /// Returns the last `minutes` of each of some applications, from the sources that their figures would choose.
    pub async fn read_application_minutes(
        &self,
        tenant: &TenantId,
        names: BTreeSet<String>,
        minutes: usize,
        now_ms: i64,
    ) -> Result<BTreeMap<String, RecentMinutes>, ServiceError> {
        let mut all = BTreeMap::new();
        if names.is_empty() {
            return Ok(all);
        }
        let range = recent_range(now_ms, minutes);
        let line_applications = Some(names.clone());
        let counter_lookback_ms = Some(MAX_SAMPLE_GAP_MS);
        let plan = MeasuringPlan { samples: range, counter_lookback_ms, lines: range, line_applications };
        let measured = self.measure(tenant, plan).await?;

        for name in names {
            let probe = SourceSelection {
                source: PROBE_SOURCE.to_owned(),
                applications: vec![name.clone()],
                sites: Vec::new(),
            };
            let mut own = RecentMinutes { requests: Vec::new(), probes: select_minutes(&measured, &probe, range) };
            if let Some(selection) = choose_recent_source(&measured, &name) {
                own.requests = select_minutes(&measured, &selection, range);
            }
            all.insert(name, own);
        }
        Ok(all)
    }

    async fn measure(&self, tenant: &TenantId, plan: MeasuringPlan) -> Result<MeasuredSources, ServiceError> {
        let admitted = self.admit(tenant)?.for_own_reads();
        let querier = &self.counts.querier;
        let read =
            match timeout(OBJECT_TIMEOUT, requests::measure_sources(querier, &admitted, plan.clone(), false)).await {
                Ok(Ok(read)) => Ok(read),
                _ => requests::measure_sources(querier, &admitted, plan, true).await,
            };
        Ok(read.map_err(|error| ServiceError::of_source(tenant, &error))?.0)
    }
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
