//! What a request learns from its reads while they run.

use crate::log_plan::scan_plan::{ScanUnit, UnitScope, UnitSource};
use crate::read_control::read_counters::ReadCounters;
use eval::source::{PageIter, RowProducer, SourceError};
use model::{LogPage, TenantId, lock};
use serde::Serialize;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

/// The fraction of a search's rows that is searched or ruled out, once it is known.
pub type SearchedFraction = Arc<Mutex<Option<f64>>>;

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct ReadObservers {
    pub counters: Arc<ReadCounters>,
    pub searched: Option<SearchedFraction>,
    /// Set for an explanation.
    pub units: Option<Arc<UnitSummary>>,
    /// Where units run that are not sent to another member.
    pub place: UnitPlace,
}

/// Adds up the units that a request has started.
#[derive(Default)]
pub struct UnitSummary(Mutex<BTreeMap<UnitDescription, u64>>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct UnitDescription {
    pub tenant: TenantId,
    pub source: SourceKind,
    pub runs_on: UnitPlace,
    pub hides_rows: bool,
    pub added_labels: Vec<&'static str>,
}

/// What is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceKind {
    Heads,
    Objects,
    RowGroups,
    CachedRowGroups,
    SummedObjects,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum UnitPlace {
    #[default]
    Querier,
    Leader,
    Peer,
    /// This querier, in place of a peer that failed or was late.
    Hedge,
}

impl UnitSummary {
    /// Returns each kind of unit, with its number of heads, objects or row groups.
    pub fn totals(&self) -> Vec<(UnitDescription, u64)> {
        lock(&self.0).clone().into_iter().collect()
    }
}

impl ReadObservers {
    pub fn record_unit(&self, unit: &ScanUnit, runs_on: UnitPlace) {
        let (source, count) = match &unit.source {
            UnitSource::Objects(set) => (SourceKind::Objects, set.objects.len()),
            UnitSource::RowGroups(scan) => (SourceKind::RowGroups, scan.groups.groups().len()),
            UnitSource::HeadLines(lines) => (SourceKind::Heads, lines.head_count),
            UnitSource::HeadResults(results) => (SourceKind::Heads, results.len()),
            UnitSource::RollupSums(runs) => {
                (SourceKind::SummedObjects, runs.iter().map(|(run, _)| run.names().len()).sum())
            }
            UnitSource::CachedResult { group_count, .. } => (SourceKind::CachedRowGroups, *group_count),
        };
        self.record(&unit.scope, source, count, runs_on);
    }

    pub fn record(&self, scope: &UnitScope, source: SourceKind, count: usize, runs_on: UnitPlace) {
        let Some(summary) = &self.units else { return };
        let description = UnitDescription {
            tenant: scope.tenant.rows.tenant.clone(),
            source,
            runs_on,
            hides_rows: scope.hidden.is_some(),
            added_labels: scope.tenant.labeler.added().names(),
        };
        *lock(&summary.0).entry(description).or_default() += count as u64;
    }

    /// Turns stored pages into those of the engine: without hidden rows, labelled, and counted.
    pub fn present_pages(&self, scope: &UnitScope, pages: PageIter<'static>) -> PageIter<'static> {
        let scope = scope.clone();
        let counters = self.counters.clone();
        Box::new(pages.filter_map(move |page| page.and_then(|page| present_page(&scope, &counters, page)).transpose()))
    }

    /// Like [`Self::present_pages`], for batches whose hidden rows are left out already.
    pub fn present_rows(&self, scope: &UnitScope, rows: RowProducer<'static>) -> RowProducer<'static> {
        let tenant = scope.tenant.clone();
        let counters = self.counters.clone();
        Box::new(move |sink| {
            let mut checked = Ok(());
            rows(&mut |batch| {
                checked = tenant.rows.budget.check();
                if checked.is_err() {
                    return ControlFlow::Break(());
                }
                counters.count_rows(&batch);
                tenant.labeler.pass_labelled(batch, sink)
            })?;
            Ok(checked?)
        })
    }
}

fn present_page(scope: &UnitScope, counters: &ReadCounters, mut page: LogPage) -> Result<Option<LogPage>, SourceError> {
    scope.tenant.rows.budget.check()?;
    if let Some(hidden) = &scope.hidden {
        page = hidden.remove_hidden(page);
    }
    if page.is_empty() {
        return Ok(None);
    }
    Ok(scope.tenant.labeler.label_page(page).inspect(|page| counters.count_lines(page)))
}
